import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import LinuxSystem
import Operations
import Primitives
import StackClient
import SwarmClient

struct KitCheck: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Show what would be lost with all machines now",
        discussion: """
            Lists the state, images, shipped files, volumes and binds with the age of their backups. Exits with 1 if \
            a backup is missing, stale or incomplete, if data waits for `kit include` or `kit exclude`, or if FILE does \
            not open the newest backup.

            EXAMPLES
              swarmctl kit check
              swarmctl kit check shop.kit
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Argument(help: "Kit to verify against its repository", completion: .file()) var file: String?

    func run(_ engine: EngineClient) async throws {
        let kit = try file.map { try KitFile(path: $0) }
        let answer: Docker.Coverage
        do {
            answer = try await KitCoverage.check(kit, engine)
        } catch var failure as CommandFailure where failure.httpStatus == 503 {
            // The daemon advises `init`, after which the machine could no longer restore the kit.
            if (try? await engine.get(["info"], as: Docker.Info.self))?.Swarm.LocalNodeState == "inactive" {
                let command = Remedy.restoreFromKit.line(file ?? "FILE") + " --dry-run"
                failure.message =
                    "this machine is in no cluster, so it has no backups to check. To see what a kit would bring back "
                    + "here, run `\(command)`"
            }
            throw failure
        }
        try KitCoverage.print(answer, columns: [("LAST BACKUP", "LastBackup")], output)
        kit?.warnOfLogins(to: engine.output)
        if let file, let time = answer.VerifiedAt {
            let text = "\(file) opens the state of \(BackupText.localTime(time))"
            if output.isTable, !output.quiet { Console.line(text) } else { Console.error(text) }
        }
        guard answer.Problems.isEmpty else {
            throw CommandFailure(BackupAnswer.withLocalTimes(answer.Problems.joined(separator: "\n")))
        }
    }
}

struct KitBackup: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Back up everything now",
        discussion: """
            \(BackupChoices.saving)

            Saves all that the kit covers, and the volumes with x-backup.

            EXAMPLES
              swarmctl kit backup
            """)

    @OptionGroup var connection: ConnectionOptions

    func run(_ engine: EngineClient) async throws {
        try await KitCoverage.backUpAll(engine, isFirst: false)
    }
}

extension KitCoverage {
    /// Prints the sizes, and how long each backup will pause the containers.
    static func preview(_ engine: EngineClient) async throws {
        let answer = try await measured(engine)
        if answer.Items.isEmpty {
            for warning in answer.Warnings { Console.error("WARNING: \(BackupText.printable(warning))") }
            return Console.line("No volume has data yet. Future ones are backed up daily.")
        }
        try print(answer, columns: [("SIZE", "Size"), ("PAUSE", "Pause")], try OutputOptions.parse([]))
        let total = Humanize.size(Int64(clamping: answer.Items.compactMap(\.Size).reduce(0, &+)))
        Console.line(
            "\(total) to back up now, and the changes daily at 03:00 UTC. Containers pause meanwhile as shown; "
                + "`x-backup: false` leaves data out.")
    }

    static func print(_ answer: Docker.Coverage, columns: [(title: String, field: String)], _ output: OutputOptions)
        throws
    {
        let rows = rows(of: answer, withSizes: columns.contains { $0.field == "Size" })
        let first: [(title: String, field: String)] = [
            ("KIND", "Kind"), ("NAME", "Name"), ("NODE", "Node"), ("USED BY", "UsedBy"),
        ]
        try Listing(columns: first + columns + [("NOTE", "Note")], rows: rows, key: "Name", whole: "Note").print(output)
        for warning in answer.Warnings { Console.error("WARNING: \(BackupText.printable(warning))") }
    }
}
