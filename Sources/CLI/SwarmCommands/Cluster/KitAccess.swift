import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

struct KitPassword: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "password", abstract: "Show the repository's password, for restic alone",
        discussion: """
            With FILE, it needs no cluster.

            EXAMPLES
              swarmctl kit password shop.kit >repository.password
              swarmctl kit password --repository /mnt/other
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Kit to read (default: ask the cluster)", completion: .file()) var file: String?
    @Option(help: "Repository (default: the kit's for data)") var repository: String?

    var commandScope: CommandScope { file == nil ? .cluster : .node }

    func run(_ engine: EngineClient) async throws {
        guard let file else {
            let found: Docker.RepositoryCreate = try await engine.post(
                BackupRepositories.path + ["password"], BackupAnswer.query(repository: repository))
            return Console.line(found.Password ?? "")
        }
        let kit = try KitFile(path: file)
        let name = repository.map(BackupRepository.name(of:)) ?? kit.repository.name
        guard let found = [kit.repository, kit.stateRepository].first(where: { $0.name == name }) else {
            throw CommandFailure("\(file) is for \(kit.repository.name), and not for \(name)")
        }
        Console.line(found.password)
    }
}

/// The options of `restore --kit` for repositories that have moved, or have other credentials.
struct KitAccessOptions: ParsableArguments {
    @Option(help: "Location of the repository, if it has moved or is a copy") var from: String?
    @Option(help: "Read the storage's variables from this file, if the kit's are outdated") var envFile: String?
    @Option(help: "Read the repository's password from this file") var passwordFile: String?
    @Option(help: "Private SSH key without a passphrase") var identity: String?
    @Option(help: "File with the SSH server's host keys") var knownHosts: String?
    @Option(help: "Trust the certificates in this PEM file") var cacert: String?
    @Option(help: "Location of the repository of `kit create --state-to`, if it has moved") var stateFrom: String?
    @Option(help: "Read the variables of that repository from this file") var stateEnvFile: String?

    var isGiven: Bool {
        [from, envFile, passwordFile, identity, knownHosts, cacert, stateFrom, stateEnvFile].contains { $0 != nil }
    }

    /// The kit with which this machine reaches the repositories.
    func applied(to file: KitFile) throws -> KitFile {
        var kit = file
        kit.Logins = nil
        kit.Repository = try changed(file.standalone(file.Repository), at: from, envFile)
        guard let state = file.StateRepository else {
            if stateFrom == nil, stateEnvFile == nil { return kit }
            throw CommandFailure("this kit has one repository for state and data: use --from and --env-file")
        }
        let isAlike =
            state.Env == file.Repository.Env
            && StorageBackend(location: stateFrom ?? state.Location)
                == StorageBackend(location: kit.Repository.Location)
        kit.StateRepository = try changed(file.standalone(state), at: stateFrom, stateEnvFile, isOfState: true)
        if stateEnvFile == nil {
            let data = kit.Repository
            if isAlike { kit.StateRepository?.Env = data.Env }
            if state.Password == file.Repository.Password { kit.StateRepository?.Password = data.Password }
        }
        return kit
    }

    private func changed(_ old: Docker.RepositoryCreate, at place: String?, _ envFile: String?, isOfState: Bool = false)
        throws -> Docker.RepositoryCreate
    {
        let here = Surroundings.current
        var given = try envFile.map(RepositoryOptions.variables(in:)) ?? [:]
        let named = given.removeValue(forKey: RepositoryOptions.locationVariable)
        let location = place ?? named ?? old.Location
        let backend = StorageBackend(location: location)
        var new = old
        if backend != StorageBackend(location: old.Location) {
            new = BackupRepositories.request(for: location, environment: envFile == nil ? here.environment : [:])
        } else if location != old.Location, location != BackupRepository.name(of: old.Location) {
            (new.Location, new.KnownHosts) = (location, old.KnownHosts.map(Self.forAnyAddress))
        }
        new.Password = given.removeValue(forKey: BackupRepositories.passwordVariable) ?? old.Password
        if let passwordFile, !isOfState { new.Password = try RepositoryOptions.password(in: passwordFile) }
        // A session's token belongs to its key.
        if given["AWS_ACCESS_KEY_ID"] != nil { new.Env?["AWS_SESSION_TOKEN"] = nil }
        new.Env = (new.Env ?? [:]).merging(given) { $1 }
        if backend == .sftp {
            new.SSHKey = try identity.map(here.contents) ?? new.SSHKey
            if let knownHosts { new.KnownHosts = try here.contents(knownHosts) + "\n" + (new.KnownHosts ?? "") }
        } else if backend != .local {
            new.CACert = try cacert.map(here.contents) ?? new.CACert
        }
        return new
    }

    /// A server keeps its host key at a new address.
    private static func forAnyAddress(_ knownHosts: String) -> String {
        knownHosts.split(whereSeparator: \.isNewline).map { line in
            var fields = line.split(whereSeparator: \.isWhitespace)
            if fields.count > 2, !line.hasPrefix("#") { fields[line.hasPrefix("@") ? 1 : 0] = "*" }
            return fields.joined(separator: " ")
        }.joined(separator: "\n")
    }
}
