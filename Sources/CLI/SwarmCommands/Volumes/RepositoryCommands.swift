import ArgumentParser
import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import LinuxSystem
import Primitives
import StackClient
import SwarmClient

struct RepositoryCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "repository", abstract: "Manage the repositories that hold backups",
        subcommands: [RepositoryAdd.self, RepositoryCheckCommand.self, RepositoryList.self, RepositoryRemove.self])
}

struct RepositoryAdd: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Open or create a restic repository, and store its credentials",
        discussion: """
            The storage's variables, such as AWS_ACCESS_KEY_ID, and RESTIC_PASSWORD are taken from the environment. Without a \
            password, a new repository gets a generated one, which is printed once. Running the command again replaces the \
            credentials. A folder must be mounted on the managers and on the volumes' nodes.

            EXAMPLES
              swarmctl volume repository add /mnt/backup
              swarmctl volume repository add --env-file s3.env s3:example.com/bucket
              swarmctl volume repository add --identity key sftp:me@store:/backup
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "A folder, or a location that begins with s3:, sftp:, rest:, b2:, azure:, gs: or swift:")
    var location: String
    @OptionGroup var access: RepositoryOptions

    func run(_ engine: EngineClient) async throws {
        try await BackupRepositories.add(try access.request(for: location), engine)
    }
}

/// The credentials of a repository.
struct RepositoryOptions: ParsableArguments {
    @Option(help: "Read the storage's variables from this file") var envFile: String?
    @Option(help: "Read the repository's password from this file") var passwordFile: String?
    @Option(help: "Private SSH key without a passphrase (default: root's on each node)") var identity: String?
    @Option(help: "File with the SSH server's host keys (default: each node's)") var knownHosts: String?
    @Option(help: "Trust the certificates in this PEM file") var cacert: String?
    @Flag(help: "Use each node's cloud role instead of credentials") var machineRole = false

    static let locationVariable = "RESTIC_REPOSITORY"

    /// Also reads the files for a shell that users of restic have, with `export` and quotation marks.
    static func variables(in path: String) throws -> [String: String] {
        let here = Surroundings.current
        let text = try here.contents(path)
        var found: [String: String]
        if text.split(whereSeparator: \.isNewline).contains(where: { $0.contains(/^\s*export\s/) }) {
            do throws(ComposeError) {
                let read = try ComposeLoader.variables(inEnvironmentFiles: [
                    ComposeFile(name: path, bytes: Array(text.utf8))
                ])
                for warning in read.warnings { Console.warning("\(warning)") }
                found = read.variables
            } catch { throw CommandFailure(error.description) }
        } else {
            found = try FlagValue.pairs(
                FlagValue.environment(try EnvironmentFile.lines(of: text, at: path), own: here.environment))
        }
        if let file = found.removeValue(forKey: "RESTIC_PASSWORD_FILE") {
            found[BackupRepositories.passwordVariable] = try password(in: file)
        }
        return found
    }

    /// restic strips white space from a password file too.
    static func password(in path: String) throws -> String {
        let password = String(try Surroundings.current.contents(path).stripped)
        if password.isEmpty { throw CommandFailure("the password file \(path) is empty") }
        return password
    }

    /// - Parameter other: a second location of the command, which takes the options that fit only its storage.
    func request(for location: String, besides other: String? = nil) throws -> Docker.RepositoryCreate {
        func isMeant(_ fits: (StorageBackend) -> Bool) -> Bool {
            StorageBackend(location: location).map(fits) == true
                || other.flatMap(StorageBackend.init(location:)).map(fits) != true
        }
        let here = Surroundings.current
        var request = BackupRepositories.request(for: location, environment: machineRole ? [:] : here.environment)
        request.Password = here.environment[BackupRepositories.passwordVariable]
        if let envFile {
            var given = try Self.variables(in: envFile)
            given[Self.locationVariable] = nil
            request.Password = given.removeValue(forKey: BackupRepositories.passwordVariable) ?? request.Password
            // The file is complete: a session token from the environment would not fit its key.
            request.Env = given
        }
        if let passwordFile { request.Password = try Self.password(in: passwordFile) }
        if isMeant({ $0 == .sftp }) {
            request.SSHKey = try identity.map(here.contents)
            request.KnownHosts = try knownHosts.map(here.contents)
        }
        if isMeant({ $0 != .sftp && $0 != .local }) { request.CACert = try cacert.map(here.contents) }
        request.MachineRole = machineRole && isMeant { !$0.credentials.isEmpty }
        return request
    }
}

struct RepositoryList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List repositories", discussion: "EXAMPLE: swarmctl volume repository ls")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    func run(_ engine: EngineClient) async throws {
        let rows = try await BackupRepositories.all(engine).map {
            [
                "Name": $0.Name, "Added": Humanize.ago($0.AddedAt, now: Clock.wallTime),
                "Services": $0.Services.joined(separator: ", "),
                "Checked": $0.CheckedAt.map { Humanize.ago($0, now: Clock.wallTime) } ?? "",
                "Problem": BackupText.printable($0.Problem ?? ""),
            ]
        }
        let columns = [
            ("REPOSITORY", "Name"), ("ADDED", "Added"), ("SERVICES", "Services"), ("CHECKED", "Checked"),
            ("PROBLEM", "Problem"),
        ]
        try Listing(columns: columns, rows: rows, key: "Name").print(output)
    }
}

struct RepositoryRemove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Forget a repository and its password; the backups in it stay",
        discussion: "EXAMPLE: swarmctl volume repository rm /mnt/backup")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Location of the repository") var location: String
    @Flag(name: [.short, .long, .customShort("y"), .customLong("yes")], help: "Do not ask for confirmation")
    var force = false

    func run(_ engine: EngineClient) async throws {
        let name = BackupRepository.name(of: location)
        let isRemovable = try await BackupRepositories.all(engine).contains { $0.Name == name && $0.Services.isEmpty }
        let question =
            "WARNING! The cluster will forget the password of \(name). Without your copy of it, the backups there are lost."
            + "\nAre you sure you want to continue? [y/N] "
        guard try force || !isRemovable || Console.agrees(question) else { return }
        try await engine.send("DELETE", BackupRepositories.path, [("repository", name)])
        Console.line("Removed \(name) and forgot its password. The backups in it are unchanged.")
    }
}
