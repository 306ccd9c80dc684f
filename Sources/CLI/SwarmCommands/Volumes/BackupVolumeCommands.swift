import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import LinuxSystem
import Operations
import Primitives
import StackClient
import SwarmClient

struct VolumeBackupCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Back up a volume now",
        discussion: """
            \(BackupChoices.saving)

            The volume's x-backup settings apply. Without them, its containers are frozen for at most 10 seconds. Keep rules \
            never remove this backup.

            EXAMPLES
              swarmctl volume backup shop_data
              swarmctl volume backup n2/cache --to /mnt/backup
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Volume to back up: NAME or NODE/NAME") var volume: String
    @Option(help: "Repository (default: the volume's, or the cluster's only one)") var to: String?

    func run(_ engine: EngineClient) async throws {
        let query = [("volume", volume)] + BackupAnswer.query(repository: to)
        let interruption = await CommandInterruption {
            "interrupted, but the node may still complete the backup: `swarmctl volume ls --backups` then lists it"
        }
        defer { interruption.end() }
        let result = try await BackupAnswer.follow(
            try await engine.stream("POST", ["swarm", "backups"], query), of: volume)
        let live = result.Live == true ? " (live: files may have changed while they were read)" : ""
        Console.line(
            "Saved \(volume) in \(result.Repository ?? "") as \(BackupText.short(result.Snapshot ?? ""))\(live)")
        for name in result.Companions ?? [] {
            Console.error("Also saved \(BackupText.printable(name)), which its task uses too")
        }
    }
}

struct VolumeRestoreCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Restore a volume from a backup",
        discussion: """
            \(BackupChoices.restoring)

            An existing volume must be unused, and is kept under another name. If the volume's node is down, it is restored on \
            another one, where its tasks continue. NODE/NAME chooses that node.

            EXAMPLES
              swarmctl volume restore shop_data
              swarmctl volume restore shop_data --at yesterday --as shop_old
              swarmctl volume restore n3/shop_data --at '2026-03-01 14:00'
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Volume to restore: NAME or NODE/NAME; or the path of a bound folder", transform: { reference($0) })
    var volume: String
    @Option(
        help:
            "Last backup up to today, yesterday, '[DATE] [TIME]' or 'DURATION ago', or a backup's ID (default: the newest)"
    )
    var at: String?
    @Option(name: .customLong("as"), help: "Restore under this name") var newName: String?
    @Option(help: "Repository (default: all of the cluster's)") var from: String?
    @Flag(help: "Only show which backup would be restored, and where") var dryRun = false
    @Flag(help: "Also restore the task's other volumes, from the same moment") var together = false

    private static let path = ["swarm", "backups", "restore"]

    /// No volume or node has a name that begins like a path.
    private static func reference(_ text: String) -> String {
        ["", ".", ".."].contains(text.prefix { $0 != "/" }) && !text.isEmpty ? KitCoverage.absolute(text) : text
    }

    func run(_ engine: EngineClient) async throws {
        if together, newName != nil { throw CommandFailure("--as names one volume, so it cannot go with --together") }
        let first = try await firstPlan(engine)
        var steps = [(volume: volume, plan: first)]
        for other in together ? first.Companions ?? [] : [] {
            let name = "\(first.Node)/\(other.Volume)"
            let next = try await plan(of: name, [("snapshot", other.ID), ("repository", other.Repository)], engine)
            steps.append((name, next))
        }
        for step in steps { show(step.plan) }
        if together, steps.count == 1 { Console.error("WARNING: no other volume has a backup of this moment") }
        for other in together ? [] : first.Companions ?? [] {
            let name = BackupText.printable(other.Volume)
            let flag = newName == nil ? "add --together, or " : ""
            Console.error(
                "WARNING: its task also uses \(name), which should show the same moment: \(flag)run "
                    + "`swarmctl volume restore \(name) --at \(BackupText.short(other.ID))`")
        }
        if dryRun { return }
        for (index, step) in steps.enumerated() {
            try await restore(step.volume, step.plan, isLast: index == steps.count - 1, engine)
        }
    }

    private var renamed: [(String, String)] { newName.map { [("as", $0)] } ?? [] }

    private func firstPlan(_ engine: EngineClient) async throws -> Docker.RestorePlan {
        let repository = BackupAnswer.query(repository: from)
        guard let at, !BackupMoment.isNewest(at) else { return try await plan(of: volume, repository, engine) }
        let moment = try BackupMoment(at, now: Clock.wallTime, offset: BackupText.offset(at:))
        // An ID may look like the date 20260301.
        if case .until = moment, at.allSatisfy(\.isNumber),
            let found = try? await plan(of: volume, repository + [("snapshot", at)], engine)
        {
            return found
        }
        return try await plan(of: volume, repository + [moment.query], engine)
    }

    private func plan(of volume: String, _ query: [(String, String)], _ engine: EngineClient) async throws
        -> Docker.RestorePlan
    {
        do {
            return try await engine.post(Self.path, [("volume", volume), ("dry-run", "1")] + renamed + query)
        } catch var failure as CommandFailure {
            failure.message = BackupAnswer.withLocalTimes(failure.message)
            throw failure
        }
    }

    private func show(_ plan: Docker.RestorePlan) {
        let backup = plan.Backup
        Console.line(
            "\(dryRun ? "Would restore" : "Restoring") \(plan.Volume) on \(plan.Node) from the backup "
                + "\(BackupText.short(backup.ID)) of \(BackupText.localTime(backup.Time)), made on "
                + "\(BackupText.printable(backup.Node)): \(Humanize.size(Int64(clamping: plan.Size)))")
        for warning in plan.Warnings { Console.error("WARNING: \(BackupAnswer.withLocalTimes(warning))") }
    }

    private func restore(_ volume: String, _ plan: Docker.RestorePlan, isLast: Bool, _ engine: EngineClient)
        async throws
    {
        var chosen =
            [("volume", volume), ("snapshot", plan.Backup.ID), ("repository", plan.Backup.Repository)] + renamed
        if !isLast { chosen.append(("more", "1")) }
        let interruption = await CommandInterruption {
            "interrupted, but \(plan.Node) may still complete the restore. \(plan.Volume) is either restored whole or "
                + "unchanged: run the command again to be sure"
        }
        defer { interruption.end() }
        let result = try await BackupAnswer.follow(try await engine.stream("POST", Self.path, chosen), of: plan.Volume)
        Console.line("Restored \(plan.Volume) on \(plan.Node)")
        if let kept = result.KeptAs.map(BackupText.printable) {
            if kept.hasPrefix("/") { return Console.line("The former folder is now \(kept) on \(plan.Node)") }
            Console.line("The former volume is now \(kept): `swarmctl volume rm \(kept)` on \(plan.Node) removes it")
        }
    }
}

/// `volume ls --backups`.
enum BackupListing {
    /// - Throws: after printing the others, if a repository cannot be read.
    static func print(filter: [String], _ output: OutputOptions, _ engine: EngineClient) async throws {
        let list = try await engine.get(
            ["swarm", "backups"], try EngineClient.filters(parsing: filter) + [("size", "1")],
            as: Docker.VolumeBackupList.self)
        let rows = list.Backups.map { backup in
            [
                "ID": output.isWhole ? backup.ID : BackupText.short(backup.ID), "Name": backup.Volume,
                "Node": backup.Node, "Time": BackupText.localTime(backup.Time), "Repository": backup.Repository,
                "Kind": (backup.Scheduled ? "scheduled" : "manual") + (backup.Live ? ", live" : ""),
                "Size": backup.Size.map { Humanize.size(Int64(clamping: $0)) } ?? "N/A",
                "Lineage": BackupText.short(backup.Lineage ?? ""),
            ].mapValues(BackupText.printable)
        }
        let columns = [
            ("BACKUP", "ID"), ("VOLUME", "Name"), ("NODE", "Node"), ("TIME", "Time"), ("KIND", "Kind"),
            ("REPOSITORY", "Repository"), ("SIZE", "Size"), ("LINEAGE", "Lineage"),
        ]
        try Listing(columns: columns, rows: rows, needsID: true).print(output)
        if !list.Warnings.isEmpty { throw CommandFailure(list.Warnings.joined(separator: "\n")) }
    }
}
