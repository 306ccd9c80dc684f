import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import FoundationEssentials
import NIOCore
import Operations
import Primitives
import StackClient
import SwarmClient

struct KitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kit", abstract: "Back up everything, for a recovery with one file",
        subcommands: [
            KitCreate.self, KitCheck.self, KitBackup.self, KitInclude.self, KitExclude.self, KitRestoreCommand.self,
            KitPassword.self, KitDisable.self,
        ])
}

struct KitCreate: ClusterCommand {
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

struct KitDisable: ClusterCommand {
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
