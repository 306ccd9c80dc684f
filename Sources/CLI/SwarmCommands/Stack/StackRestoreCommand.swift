import ArgumentParser
import CommandSupport
import Deploying
import DockerSchema
import LinuxSystem
import Operations
import Primitives
import StackClient
import SwarmClient

struct StackRestoreCommand: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Take a stack's volumes and binds back to their backups",
        discussion: """
            \(BackupChoices.restoring)

            Nodes download the backups while the stack runs. It then stops, and starts on the restored data. The replaced data is \
            kept aside. If one part fails, nothing is changed. The services keep their versions, and no migration runs.

            EXAMPLES
              swarmctl stack restore shop --at yesterday
              swarmctl stack restore shop --at '14:00' --without shop_uploads
              swarmctl stack restore shop --undo
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var stack: String
    @Argument(help: "With --undo: number of the restore (default: the last)") var number: UInt64?
    @Option(help: "Last backups up to yesterday, '[DATE] [TIME]' or 'DURATION ago', or those around a backup's ID")
    var at: String?
    @Option(help: "Leave this volume, folder or file as it is; repeatable") var without: [String] = []
    @Option(help: "Repository (default: all of the cluster's)") var from: String?
    @Flag(help: "Return to the data from before a restore, or cancel one") var undo = false
    @Flag(help: "Only show the plan") var dryRun = false
    @Flag(name: .shortAndLong, help: "Do not ask for confirmation at a terminal") var yes = false
    @Flag(name: .shortAndLong, help: "Like --yes; with --undo, also end a stuck restore on mixed data")
    var force = false
    @OptionGroup var wait: WaitOptions

    func validate() throws {
        if undo, at != nil || from != nil { throw ValidationError("--undo goes with neither --at nor --from") }
        if !undo, number != nil { throw ValidationError("A number needs --undo; name a time with --at") }
    }

    func run(_ engine: EngineClient) async throws {
        let query = try query()
        var report: Docker.StackRestoreReport
        var isCancelled = false
        if !dryRun, let open = try await engine.restores(ofStack: stack).last, open.State == .running {
            (report, isCancelled) = (open, undo && number ?? open.Number == open.Number)
            if isCancelled {
                try await engine.send("DELETE", ["stacks", stack, "restore"], force ? [("force", "1")] : [])
            } else {
                Console.warning("following the restore that is under way; this command's choices do not apply to it")
                try show(report)
            }
        } else {
            guard let begun = try await begin(query, engine) else { return Console.line("Nothing was changed.") }
            report = begun
        }
        let undoing = "swarmctl stack restore \(stack) --undo \(report.Number)"
        if wait.detach { return Console.line("The cluster goes on by itself. To undo the restore: \(undoing)") }
        let interruption = await CommandInterruption {
            "interrupted, but the cluster goes on by itself: `\(undoing)` cancels the restore, or undoes it"
        }
        defer { interruption.end() }
        let failing = report.Failing
        report = try await engine.awaitRestore(report.Number, ofStack: stack) { if !wait.quiet { Console.line($0) } }
        if report.State == .failed {
            if isCancelled { return Console.line(BackupAnswer.withLocalTimes(report.Status)) }
            throw CommandFailure(BackupAnswer.withLocalTimes(report.Status))
        }
        for line in report.outcome(stack: stack) { Console.line(line) }
        let warnings = try await engine.awaitServices(
            after: report, ofStack: stack, failing: failing, timeout: try wait.limit(), showsMistakes: true)
        for warning in warnings { Console.warning(warning) }
        if try await engine.isStopped(stack: stack) { return Console.line("Stack \(stack) stays stopped.") }
        Console.line(warnings.isEmpty ? "Stack \(stack) runs." : "The other services of stack \(stack) run.")
    }

    private func query() throws -> [(String, String)] {
        let query = without.map { ("without", $0) } + BackupAnswer.query(repository: from)
        if undo { return query + [("undo", number.map { "\($0)" } ?? "last")] }
        guard let at, !BackupMoment.isNewest(at) else { return query }
        return query + [try BackupMoment(at, now: Clock.wallTime, offset: BackupText.offset(at:)).query]
    }

    /// - Returns: nil after a dry run, or if the user declines.
    private func begin(_ query: [(String, String)], _ engine: EngineClient) async throws -> Docker.StackRestoreReport? {
        let asks = !force && !yes && LocalTerminal.isInput && Console.isTerminal
        let plan = try await engine.restore(stack: stack, query, isDryRun: dryRun || asks)
        try show(plan)
        guard dryRun || asks else { return plan }
        for line in plan.migrationLines { Console.line(line) }
        guard try !dryRun && Console.agrees("Stop stack \(stack) and replace this data? [y/N] ") else { return nil }
        // A backup that was made during the question must not take the place of one in the plan.
        var pinned = query.filter { $0.0 != "until" }
        if let last = plan.Data.compactMap({ Timestamp(rfc3339: $0.Time) }).max() {
            pinned.append(("until", last.rfc3339))
        }
        return try await engine.restore(stack: stack, pinned, isDryRun: false)
    }

    private func show(_ plan: Docker.StackRestoreReport) throws {
        let rows = plan.Data.map { item in
            [
                "DATA": item.Name, "NODE": item.Node, "TIME": BackupText.localTime(item.Time),
                "BACKUP": item.Backup.isEmpty ? "(kept aside)" : BackupText.short(item.Backup),
                "SIZE": item.Backup.isEmpty ? "" : Humanize.size(Int64(clamping: item.Size)),
            ].mapValues(BackupText.printable)
        }
        let columns = ["DATA", "NODE", "BACKUP", "SIZE", "TIME"].map { ($0, $0) }
        try Listing(columns: columns, rows: rows).print(try OutputOptions.parse([]))
        for warning in plan.Warnings { Console.warning(BackupAnswer.withLocalTimes(warning)) }
    }
}

extension Docker.StackRestoreReport {
    fileprivate var migrationLines: [String] {
        Migrations.map { "\(BackupAnswer.withLocalTimes($0.Purpose)):\n  \(BackupText.printable($0.Command))" }
    }

    fileprivate func outcome(stack: String) -> [String] {
        ["\(Status). The replaced data stays until you remove it:"]
            + Data.map { BackupText.printable("  \($0.KeptAs) on \($0.Node)") }
            + ["To undo this: swarmctl stack restore \(stack) --undo \(Number)"] + migrationLines
    }
}

/// The line in each command's help that says when to use which.
enum BackupChoices {
    static let saving =
        "Use `kit create` once to back up everything daily, `kit backup` to do that now, `volume backup` for one volume, "
        + "and `backup` for the state without data."
    static let restoring =
        "Use `stack restore` for one stack's data, `volume restore` for one volume, `kit restore` after losing all "
        + "machines, and `restore FILE` after losing the managers."
}
