import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import SourceSchema
import StackClient
import SwarmClient

struct StackUpdate: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "update", abstract: "Take services of a stack to the newest images of their tags",
        discussion: """
            As with x-auto-update, the managers back up the data that has x-backup or a recovery kit, deploy one image \
            after the other, and roll back one that fails. Nothing else changes. If you interrupt this command, the update goes on.

            Without names, it skips the services that automatic updates skip, those with `x-auto-update: false` or \
            Watchtower's opt-out label, and jobs without a schedule.

            EXAMPLE: swarmctl stack update shop web worker
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var stack: String
    @Argument(help: "Services to update (default: all that are not skipped)") var services: [String] = []

    func run(_ engine: EngineClient) async throws {
        let before = try await engine.imageCheck(ofStack: stack, asks: false).Services
        let known = try await engine.deployments(ofStack: stack).map(\.ID)
        let names = try await begin(engine)
        if names.isEmpty { return Console.row("No service is left to update.") }
        Console.row("Updating \(names.joined(separator: ", "))")
        var rows: [ImageCheck.Service] = []
        repeat {
            let awaited = rows.compactMap(\.WaitsFor).first
            try await Task.sleep(for: .milliseconds(CommandLimits.movePollMilliseconds))
            rows = try await engine.imageCheck(ofStack: stack, asks: false).Services.filter { names.contains($0.Name) }
            if let next = rows.compactMap(\.WaitsFor).first, next != awaited { Console.row("Waiting for \(next)") }
        } while rows.contains(where: \.Updating)
        // A deployment may fail and yet leave the new image.
        let failed = try await engine.deployments(ofStack: stack).filter { !known.contains($0.ID) && $0.Cause != nil }
        let left = rows.filter { $0.NewerDigest != nil || $0.Error != nil || $0.Skipped != nil }
        let changed = rows.filter { row in
            !before.contains { $0.Name == row.Name && $0.RunningDigest == row.RunningDigest }
        }
        let passed = rows.filter {
            !left.contains($0) && (failed.isEmpty || !changed.contains($0) || $0.WayBack != nil)
        }
        for row in passed { Console.row("\(row.Name) has the newest \(row.Image)") }
        if case let watched = changed.filter({ $0.WatchedUntil != nil }).map(\.Name), !watched.isEmpty {
            Console.row(
                "The managers watch \(watched.joined(separator: ", ")) for five more minutes, and roll back if tasks keep crashing."
            )
        }
        var lines = left.map { "\($0.Name) was not updated: \($0.Error ?? $0.SkippedBecause ?? "see the history")" }
        for end in failed { lines += (end.Log ?? []) + ["\(DeploymentText.state(of: end)): \(end.Message ?? "")"] }
        if lines.isEmpty { return }
        for row in rows where !failed.isEmpty && !passed.contains(row) {
            lines += await engine.lastLines(ofService: row.Name, digest: row.NewerDigest ?? row.RunningDigest)
        }
        if failed.flatMap(\.Steps).contains(where: { $0.Kind == "hook" && $0.State == "failed" }) {
            lines.append("Read the output of x-pre-deploy: swarmctl stack logs \(stack)")
        }
        lines += changed.compactMap(\.WayBack) + ["See: swarmctl status --since 1h"]
        throw CommandFailure(lines.joined(separator: "\n"), status: .notReached)
    }
}
