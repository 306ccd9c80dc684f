import ArgumentParser
import AsyncHTTPClient
import ClusterModel
package import DockerSchema
import FoundationEssentials
import LinuxSystem
import NIOCore
import Primitives
import StackClient
package import SwarmClient

struct KitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kit", abstract: "Back up everything, for a recovery with one file",
        subcommands: [
            KitCreate.self, KitCheck.self, KitBackup.self, KitInclude.self, KitExclude.self, KitRestoreCommand.self,
            KitPassword.self, KitDisable.self,
        ])

    static let path = ["swarm", "kit"]
}

struct KitCreate: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Write a recovery kit, and begin the backups of state and data",
        discussion: """
            \(BackupChoices.saving)

            The file has the repository's address, its credentials and the keys: all that `swarmctl restore --kit` needs. The \
            storage's variables, such as AWS_ACCESS_KEY_ID, are taken from the environment. Running the command again writes \
            the same kit, with new credentials if you give some. No other file is ever replaced.

            For SFTP, the file also holds a private SSH key: that of --identity, or else that of root on the manager.

            EXAMPLES
              swarmctl kit create shop.kit --to s3:example.com/bucket
              swarmctl kit create shop.kit --to /mnt/data --state-to /mnt/state
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "File to write") var file: String
    @Option(help: "Repository: a shared folder, or a location such as s3:HOST/BUCKET") var to: String
    @OptionGroup var access: RepositoryOptions
    @Option(help: "Another repository for the state and images, which only managers use") var stateTo: String?
    @Option(help: "Read the variables of that repository from this file") var stateEnvFile: String?
    @Flag(help: "Show what would be backed up, and change nothing") var dryRun = false

    func validate() throws {
        if stateEnvFile != nil, stateTo == nil { throw ValidationError("--state-env-file needs --state-to") }
        if file == "-" { throw ValidationError("A kit is written to a file: name one") }
    }

    func run(_ engine: EngineClient) async throws {
        let draft = try draft()
        let kit = try await engine.draftKit(draft)
        try await KitCoverage.preview(engine)
        kit.warnOfLogins(to: engine.output)
        if dryRun { return Console.line("Nothing was changed.") }
        if kit != draft.Former { try write(kit, replacing: draft.Former != nil) }
        Console.line("The recovery kit is in \(file). It opens all data and secrets: keep it safe, on another machine.")
        try await engine.begin(kit)
        try await KitCoverage.backUpAll(engine, isFirst: true)
    }

    private func draft() throws -> Docker.KitDraft {
        var draft = Docker.KitDraft(Repository: try access.request(for: to, besides: stateTo))
        if let stateTo {
            var own = access
            let isAlike = StorageBackend(location: stateTo) == StorageBackend(location: to)
            own.envFile = stateEnvFile ?? (isAlike ? access.envFile : nil)
            draft.StateRepository = try own.request(for: stateTo, besides: to)
        }
        guard FileManager.default.fileExists(atPath: file) else { return draft }
        do { draft.Former = try KitFile(path: file) } catch {
            throw CommandFailure("\(file) exists, and is not a readable recovery kit: name another file")
        }
        return draft
    }

    private func write(_ kit: KitFile, replacing: Bool) throws {
        let target = try AtomicFile(path: file)
        do {
            try target.write(ByteBuffer(string: try kit.text()))
            if replacing { try target.commit() } else { try target.commitNew() }
        } catch {
            target.abandon()
            throw error
        }
    }
}

extension EngineClient {
    /// The content of a kit's file. The request changes nothing.
    package func draftKit(_ draft: Docker.KitDraft) async throws -> KitFile {
        try await post(KitCommand.path + ["draft"], [], draft)
    }

    /// Creates the kit's repositories, and begins the scheduled backups.
    package func begin(_ kit: KitFile) async throws {
        let added: Docker.RepositoryAdded = try await post(KitCommand.path, [], kit)
        if let hint = added.Hint { output.error("NOTE: " + hint) }
        let (data, state) = (kit.repository, kit.stateRepository)
        let sharesKeys = (data.environment, data.sshKey) == (state.environment, state.sshKey)
        if data.name == state.name || sharesKeys && StorageBackend(location: state.location) != .rest {
            output.error(
                "NOTE: workers that reach \(state.name) can delete its backups, unless the storage forbids that. "
                    + "Only the state has a key that they never "
                    + "get. --state-to with --state-env-file keeps state, images and shipped files out of their reach")
        }
        if [data, state].contains(where: { $0.environment["AWS_SESSION_TOKEN"] != nil }) {
            output.warning("the backups and the kit end with AWS_SESSION_TOKEN: run this again with a lasting key")
        }
    }

    package func endKit() async throws { try await send("DELETE", KitCommand.path) }
}

extension KitCommand {
    static func saveState(_ engine: EngineClient) async throws {
        let answer = try await engine.answer("POST", KitCommand.path + ["state"])
        let saved = try await BackupAnswer.follow(answer.body, of: "the cluster's state", to: engine.output)
        engine.output.line(
            "Saved the cluster's state, with \(Humanize.size(Int64(clamping: saved.Total ?? 0))) of images and shipped "
                + "files, in \(saved.Repository ?? "")")
    }
}

struct KitDisable: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "disable", abstract: "End the recovery kit's backups; those that exist stay",
        discussion: "EXAMPLE: swarmctl kit disable")

    @OptionGroup var connection: ConnectionOptions

    func run(_ engine: EngineClient) async throws {
        try await engine.endKit()
        Console.line(
            "The cluster makes no backups for a recovery kit now. A kit's file still restores the earlier ones.")
    }
}

extension KitFile {
    private static let largestBytes = 1 << 20

    init(path: String) throws {
        do {
            try self.init(text: String(decoding: try InputFile.bytes(path, limit: Self.largestBytes), as: UTF8.self))
        } catch { throw CommandFailure("cannot read \(path): \(error)") }
    }
}
