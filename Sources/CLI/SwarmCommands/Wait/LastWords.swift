import AsyncHTTPClient
import ByteStreams
import ClusterModel
import DockerSchema
import Foundation
import NIOCore

/// Fetches the last log lines of services and failed tasks.
extension EngineClient {
    /// - Parameter path: the API path of a service or task.
    func lastLines(_ path: [String], _ count: Int, isRaw: Bool = false) async throws -> [String] {
        let query = [("stdout", "1"), ("stderr", "1"), ("tail", String(count))]
        var frames = LogDemultiplexer(isRaw: isRaw)
        var bytes: [UInt8] = []
        for try await piece in try await answer("GET", path + ["logs"], query, within: CommandLimits.nodeAnswerSeconds)
            .body
        {
            for frame in frames.add(piece.readableBytesView) { bytes += frame.bytes }
        }
        return String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline).suffix(count)
            .map { TerminalText.withoutColors(String($0)) }
    }

    /// Appends the log of the task that caused a failure, because the exit code alone rarely explains it.
    ///
    /// - Parameter services: IDs of the services that have not converged.
    func explained(_ failure: CommandFailure, by services: [String]) async -> CommandFailure {
        await withTaskGroup(of: CommandFailure.self) { group in
            group.addTask { await withLastLines(failure, of: services) }
            // Give up after a timeout: the task's node may hang, and that would delay a rollback.
            group.addTask {
                try? await Task.sleep(for: .seconds(CommandLimits.nodeAnswerSeconds))
                return failure
            }
            defer { group.cancelAll() }
            return await group.next() ?? failure
        }
    }

    private func withLastLines(_ failure: CommandFailure, of services: [String]) async -> CommandFailure {
        let filters = services.map { ("service", $0) }
        guard !services.isEmpty, let query = try? EngineClient.filters(filters),
            let tasks = try? await get(["tasks"], query, as: [Docker.Task].self),
            let task = await culprit(among: tasks),
            let lines = try? await lastLines(
                ["tasks", task.ID], CommandLimits.failureLines, isRaw: task.Spec.ContainerSpec?.TTY == true),
            !lines.isEmpty
        else { return failure }
        var failure = failure
        failure.message += "\nThe last lines of \(TaskListing.place(task)):" + lines.map { "\n    " + $0 }.joined()
        return failure
    }

    private func culprit(among tasks: [Docker.Task]) async -> Docker.Task? {
        var found: [Docker.Task] = []
        for (id, own) in Dictionary(grouping: tasks, by: { $0.ServiceID ?? "" }) {
            let hasCanary = own.contains { $0.Canary == true }
            let service = hasCanary ? try? await get(["services", id], as: Docker.Service.self) : nil
            if let task = LastWords.culprit(among: own, after: service?.UpdateStatus) { found.append(task) }
        }
        return found.max { ($0.CreatedAt, $0.ID) < ($1.CreatedAt, $1.ID) }
    }
}

enum LastWords {
    /// The task whose log explains why a service has not converged: the newest failed one, unless a canary was taken
    /// back. A canary with errors or slow answers is shut down and has not failed.
    ///
    /// - Parameter tasks: all tasks of the service.
    static func culprit(among tasks: [Docker.Task], after update: Docker.UpdateStatus?) -> Docker.Task? {
        let newestFirst = tasks.sorted { $0.CreatedAt > $1.CreatedAt }
        guard let update, update.isCanaryTakenBack else { return newestFirst.first { $0.Status.State == "failed" } }
        return tasks.first { $0.ID == update.causeSubject }
            ?? newestFirst.first { $0.Canary == true }
    }
}

extension Docker.UpdateStatus {
    /// Whether the leader has taken a canary back. The message then gives the reason.
    var isCanaryTakenBack: Bool { cause == .canaryTakenBack }
}
