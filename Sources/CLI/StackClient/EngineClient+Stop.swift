import Deploying
import DockerSchema
package import SwarmClient

extension EngineClient {
    package func stop(stack name: String) async throws {
        try await send("POST", ["stacks", name, "stop"])
    }

    package func start(stack name: String) async throws {
        try await send("POST", ["stacks", name, "start"])
    }

    package func isStopped(stack name: String) async throws -> Bool {
        try await services(ofStack: name).contains(where: \.isStopped)
    }

    /// Waits until the tasks of a stopped stack have ended, except on nodes that are down.
    package func awaitStop(ofStack name: String, _ wait: Waiting) async throws {
        let start = ContinuousClock.now
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: output)
        defer { printer.end() }
        while true {
            let look = try await StackSnapshot(at: name, self)
            guard look.services.allSatisfy(\.isStopped) else {
                throw CommandFailure("another command has started stack \(name) meanwhile", status: .notReached)
            }
            let left = look.services.map { ($0.Spec.Name ?? $0.ID, look.tasks(of: $0).all.filter { !$0.hasEnded }) }
            let down = try await get(["nodes"], as: [Docker.Node].self).filter { $0.Status.State == "down" }
            let open = left.filter { $1.contains { task in !down.contains { $0.ID == task.NodeID } } }.map(\.0).sorted()
            if open.isEmpty {
                printer.end()
                for node in down where left.contains(where: { $1.contains { $0.NodeID == node.ID } }) {
                    let host = node.Description?.Hostname ?? node.ID
                    output.warning("node \(host) is down, so its tasks may run until it is back")
                }
                return
            }
            let names = open.joined(separator: ", ")
            printer.show("\(name): waiting for \(names) to stop", problems: [])
            if let limit = wait.limit, .now - start >= limit {
                throw CommandFailure(
                    "stack \(name): not stopped after \(Humanize.seconds(limit)): \(names). The cluster goes on with it: "
                        + "see `swarmctl stack ps \(name)`", status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }

    /// Judges the tasks that start, as after a restore.
    package func awaitStart(ofStack name: String, _ wait: Waiting) async throws {
        var printer = ProgressPrinter(isQuiet: wait.quiet, to: output)
        defer { printer.end() }
        var tasks = RestoreWait(self, stack: name, timeout: wait.limit, neighbours: nil, showsMistakes: !wait.quiet)
        var watch = try await tasks.poll()
        while watch.verdict == .waiting {
            let names = watch.open.map(\.name).joined(separator: ", ")
            if !names.isEmpty { printer.show("\(name): waiting for \(names)", problems: []) }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
            watch = try await tasks.poll()
        }
        if try await isStopped(stack: name) {
            throw CommandFailure("another command has stopped stack \(name) meanwhile", status: .notReached)
        }
        if watch.verdict == .converged { return }
        throw await tasks.failure("stack \(name) is started", images: nil)
    }
}
