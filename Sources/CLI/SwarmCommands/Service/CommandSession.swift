import ClusterModel
import ContainerCommands
import DockerSchema
import Operations
import StackClient
import SwarmClient

/// The client's side of a ``CommandLease``: it keeps the job alive, attaches to its container, and removes the job.
struct CommandSession: Sendable {
    /// Ends a session whose terminal no longer reacts. The usual keys would hold back ctrl-p, with which consoles go back.
    private static let escapeKeys = "ctrl-],ctrl-]"

    let engine: EngineClient
    /// The job's id.
    let job: String
    let hasTerminal: Bool
    let hasInput: Bool
    /// The limit on the wait for the container; nil for none.
    let timeout: Duration?
    let isQuiet: Bool

    /// - Returns: the command's exit code.
    func run() async throws -> Int32 {
        let renewals = Task {
            while true {
                try await Task.sleep(for: CommandLease.renewalInterval)
                // A renewal fails during an election, after which the new leader waits a whole timeout.
                _ = try? await engine.answer(
                    "POST", ["services", job, "renew"], within: CommandLimits.commandRequestSeconds)
            }
        }
        let result: Result<Int32, any Error>
        do { result = .success(try await attend()) } catch { result = .failure(error) }
        renewals.cancel()
        await remove()
        return try result.get()
    }

    private func remove() async {
        var direct = engine
        direct.restart = nil
        do {
            _ = try await direct.answer("DELETE", ["services", job], within: CommandLimits.commandRequestSeconds)
        } catch {
            if (error as? CommandFailure)?.httpStatus == 404 { return }
            Console.error("WARNING: the managers will remove the command's container by themselves: \(error)")
        }
    }

    private func attend() async throws -> Int32 {
        let name = try await engine.get(["services", job], as: Docker.Service.self).Spec.Name ?? job
        let slot = ContainerName(name + ".0")
        var target = SignalForwarder.Target(
            engine: engine, resizing: slot.path("resize"), signalling: slot.path("kill"))
        target.abandon = { await remove() }
        let signals = SignalForwarder(target, hasTerminal: hasTerminal && LocalTerminal.isInput)
        defer { withExtendedLifetime(signals) {} }
        let container = try await awaitContainer()
        target.resizing = container.path("resize")
        if hasTerminal { await SignalForwarder.resize(target) }
        let query = [
            ("stream", "1"), ("stdout", "1"), ("stderr", "1"), ("stdin", hasInput ? "1" : "0"),
            ("detachKeys", Self.escapeKeys),
        ]
        let copying = ClientStreams(
            hasFrames: !hasTerminal, input: hasInput, output: true,
            detachKeys: hasTerminal ? try DetachKeys(option: Self.escapeKeys) : nil, exitsWhenUnread: false)
        let code = try await engine.hijack("POST", container.path("attach"), query) { connection -> Int32 in
            let waiting = try await engine.waiting(for: container, "not-running")
            guard try await copying.copy(&connection) == .ended else {
                throw CommandFailure("detached, which stops the command")
            }
            return try await engine.end(waiting)
        }
        return try await verdict(on: code)
    }

    /// The job's newest task; nil before it has one.
    private func newestTask() async throws -> Docker.Task? {
        do {
            let filters = try EngineClient.filters([("service", job)])
            let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
            return tasks.max { $0.CreatedAt < $1.CreatedAt }
        } catch var failure as CommandFailure where failure.httpStatus == 404 {
            failure.missingServices = []
            failure.message =
                "the command was stopped: its job or service was removed, or the managers did not hear from this client"
            throw failure
        }
    }

    private func awaitContainer() async throws -> ContainerName {
        let start = ContinuousClock.now
        var (reason, shown) = ("", "")
        while true {
            if let task = try await newestTask() {
                let status = task.Status
                if status.State == "starting", let id = status.ContainerStatus?.ContainerID { return ContainerName(id) }
                reason = status.reason
                if task.hasEnded { throw CommandFailure("the command did not start: \(reason)") }
            }
            let waited = ContinuousClock.now - start
            if let timeout, waited >= timeout {
                throw CommandFailure("the command did not start within --timeout: \(reason)")
            }
            if !isQuiet, reason != shown, waited >= CommandLimits.commandNoticeDelay {
                Console.error("Waiting for the container: \(reason)")
                shown = reason
            }
            try await Task.sleep(for: CommandLimits.commandPollInterval)
        }
    }

    /// Asks the managers why the program has ended. One that the cluster stopped may have exited with 0.
    private func verdict(on code: Int32) async throws -> Int32 {
        let deadline = ContinuousClock.now + CommandLimits.commandReportTimeout
        while ContinuousClock.now < deadline {
            let task: Docker.Task?
            do { task = try await newestTask() } catch let failure as CommandFailure where failure.httpStatus != 404 {
                // Without a leader, the node's word is all that there is.
                return code
            }
            if let found = task?.Status, task?.hasEnded == true {
                if found.State == "complete" || found.cause == .nonZeroExit { return code }
                guard code != 0 else { throw CommandFailure("the command was interrupted: \(found.reason)") }
                Console.error("swarmctl: \(found.reason)")
                return code
            }
            try await Task.sleep(for: CommandLimits.commandPollInterval)
        }
        return code
    }
}

extension Docker.TaskStatus {
    fileprivate var reason: String { [Err, Message].compactMap { $0 }.first { !$0.isEmpty } ?? State }
}
