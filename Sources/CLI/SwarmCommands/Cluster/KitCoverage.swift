import ArgumentParser
import ClusterModel
package import DockerSchema
import LinuxSystem
import Primitives
import StackClient
package import SwarmClient

struct KitCheck: EngineCommand {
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

struct KitBackup: EngineCommand {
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

/// The volumes and binds in the commands of a recovery kit.
package enum KitCoverage {
    static let path = ["swarm", "coverage"]

    /// The backups' ages and problems. With a kit, the managers also open the newest state with it.
    package static func check(_ kit: KitFile?, _ engine: EngineClient) async throws -> Docker.Coverage {
        try await engine.post(path + ["check"], kit == nil ? [] : [("kit", "1")], kit)
    }

    /// The data that a kit would back up, with sizes and pauses.
    package static func measured(_ engine: EngineClient) async throws -> Docker.Coverage {
        try await engine.get(path, [("size", "1")])
    }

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

    /// Backs up on all nodes at once, and then saves the state. A failure does not stop the other backups.
    ///
    /// - Parameter isFirst: the user has seen the sizes, so the data of removed services is included. Volumes with
    ///   `x-backup` are then left out if they have a backup.
    package static func backUpAll(_ engine: EngineClient, isFirst: Bool) async throws {
        let items = try await engine.get(path, as: Docker.Coverage.self).Items
            .filter { $0.SavedBy != nil && (isFirst ? $0.SavedAt == nil : $0.Note == nil) }
        try await backUp(items, engine)
    }

    static func backUp(_ items: [Docker.Coverage.Item], _ engine: EngineClient) async throws {
        let byNode = Dictionary(grouping: items, by: { $0.NodeID ?? "" })
        let faults = await byNode.concurrentMap { await backUp($0.value, on: $0.key, engine) }.joined()
        try await KitCommand.saveState(engine)
        guard faults.isEmpty else { throw CommandFailure(faults.sorted().joined(separator: "\n")) }
    }

    /// - Returns: the failures.
    private static func backUp(_ items: [Docker.Coverage.Item], on node: String, _ engine: EngineClient) async
        -> [String]
    {
        var (saved, faults) = (Set<String>(), [String]())
        for item in items {
            let name = BackupText.printable("\(item.Name) on \(item.Node ?? node)")
            let (route, query) =
                item.SavedBy == "kit"
                ? (path + ["backup"], [("node", node), ("name", item.Name)])
                : (["swarm", "backups"], [("volume", "\(node)/\(item.Name)")])
            do {
                if !saved.contains(item.Name) {
                    let answer = try await engine.stream("POST", route, query)
                    let result = try await BackupAnswer.follow(answer, of: name, to: engine.output)
                    saved.formUnion(result.Companions ?? [])
                }
                engine.output.line("Saved \(name)")
            } catch { faults.append("\(name) is not backed up: \(error)") }
        }
        return faults
    }

    package static func rows(of answer: Docker.Coverage, withSizes: Bool) -> [[String: String]] {
        answer.Items.map { item -> [String: String] in
            let unknown = item.SavedBy == "kit" ? "unknown" : ""
            var row = ["Kind": item.Kind, "Node": item.Node ?? "", "UsedBy": item.Services.joined(separator: ", ")]
            row["Name"] = item.Name
            row["Note"] = item.SavedBy == "x-backup" ? "has x-backup" : item.Note ?? ""
            if withSizes {
                row["Size"] = item.Size.map { Humanize.size(Int64(clamping: $0)) } ?? unknown
                row["Pause"] = item.PauseMilliseconds.map(pause) ?? unknown
            } else {
                row["LastBackup"] = item.SavedAt == nil ? "none" : Humanize.ago(item.SavedAt, now: LocalTime.now)
                row["SavedAt"] = item.SavedAt ?? ""
            }
            return row
        }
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

    private static func pause(_ milliseconds: UInt64) -> String {
        let limit = UInt64(clamping: ModelLimits.freeze.wholeMilliseconds)
        if milliseconds >= limit { return "\(limit / 1000) s, may be too short" }
        let tenths = (milliseconds + 99) / 100
        return tenths == 0 ? "none" : "about \(tenths / 10).\(tenths % 10) s"
    }
}
