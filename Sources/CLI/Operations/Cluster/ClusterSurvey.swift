package import DockerSchema
import LinuxSystem
import Primitives
import StackClient
package import SwarmClient

/// One look at the whole cluster, for the dashboard's overview.
package struct ClusterSurvey: Sendable {
    package var nodes: [Docker.Node] = []
    package var services: [Docker.Service] = []
    /// The number of completed tasks by service ID.
    package var ended: [String: Int] = [:]
    package var usage = ClusterUsage()
    var problems: [Docker.ClusterProblem] = []
    /// Without the dismissed.
    package var advice: [Docker.ClusterAdvice] = []
    package var stacksInMaintenance: [String] = []

    /// Failures first.
    package var troubles: [ClusterTrouble] {
        let fullDisks: [ClusterTrouble] = nodes.compactMap { node in
            if node.Status.Conditions?.contains(where: \.isOfRoom) == true { return nil }
            guard let disk = usage.disk(of: node.ID), let reason = NodeDisks.trouble(of: disk) else { return nil }
            return ClusterTrouble(
                kind: .node, id: node.ID, name: node.Description?.Hostname ?? node.ID, reasons: [reason])
        }
        let found: [ClusterTrouble] = problems.map { ClusterTrouble($0) } + fullDisks.sorted { $0.name < $1.name }
        return found.filter(\.isFailure) + found.filter { !$0.isFailure }
    }

    /// The node's row of `node ls`, with the use of its disk.
    package func row(of node: Docker.Node) -> [String: String] {
        var row = NodeListing.row(node, own: "", tls: nil, forQuiet: true)
        let disk = usage.disk(of: node.ID)
        row["DiskPerc"] = disk.map { "\(NodeDisks.usedPercent(of: $0))%" }
        if let trouble = NodeListing.trouble(of: node, among: nodes, disk: disk.flatMap(NodeDisks.trouble)) {
            row["StatusText", default: ""] += " (\(trouble))"
        }
        return row
    }
}

extension ClusterSurvey {
    /// - Parameter previous: the figures of the last survey, from which rates are computed.
    package init(_ engine: EngineClient, usage previous: ClusterUsage) async throws {
        async let listed = engine.get(["services"], [("status", "true")], as: [Docker.Service].self)
        let nodes = try await engine.get(["nodes"], as: [Docker.Node].self)
        var usage = previous
        usage.update(nodes, only: nil)
        let asked = usage.next(limit: CommandLimits.nodesAtOnce)
        // Never wait for a second sample, not even the first time: the next survey provides it.
        let answers = await asked.concurrentMap { await engine.usage(of: $0, [("one-shot", "1")]) }
        for (node, answer) in zip(asked, answers) { usage.note(answer, of: node) }
        let services = try await listed
        let ended = try await engine.endedTasks(of: services)
        let status = try await engine.problems()
        self.init(
            nodes: nodes, services: services, ended: ended, usage: usage, problems: status.Problems,
            advice: (status.Advice ?? []).filter { !$0.Dismissed })
        stacksInMaintenance = (status.Maintenance ?? []).map(\.Stack)
    }
}

/// All tasks of a service.
package struct TasksOfService {
    package var tasks: [Docker.Task]
    /// The IDs of those that were created from its newest spec.
    package var current: Set<String>

    package init(tasks: [Docker.Task], current: Set<String>) { (self.tasks, self.current) = (tasks, current) }
}

extension EngineClient {
    /// - Returns: the tasks by service ID.
    package func tasks(ofServices ids: [String]) async throws -> [String: TasksOfService] {
        guard !ids.isEmpty else { return [:] }
        let filters = ids.map { ("service", $0) }
        let tasks = try await get(["tasks"], try EngineClient.filters(filters), as: [Docker.Task].self)
        let current = try await upToDateTasks(filters)
        let byService = Dictionary(grouping: tasks) { $0.ServiceID ?? "" }
        return Dictionary(ids.map { ($0, .init(tasks: byService[$0] ?? [], current: current)) }) { first, _ in first
        }
    }

    /// Counts the completed tasks of each service that does not restart them.
    fileprivate func endedTasks(of services: [Docker.Service]) async throws -> [String: Int] {
        let asked = services.filter { $0.isShortOfTasks && $0.isDoneOnce }
        guard !asked.isEmpty else { return [:] }
        // Tasks from before the last update do not count.
        let filters = try EngineClient.filters(asked.map { ("service", $0.ID) } + [("_up-to-date", "true")])
        let tasks = try await get(["tasks"], filters, as: [Docker.Task].self)
        return Dictionary(grouping: tasks.filter { $0.Status.State == "complete" }) { $0.ServiceID ?? "" }
            .mapValues(\.count)
    }
}

extension Docker.Service {
    private var missingTasks: Int {
        Int(clamping: ServiceStatus?.DesiredTasks ?? 0) - Int(clamping: ServiceStatus?.RunningTasks ?? 0)
    }

    fileprivate var isShortOfTasks: Bool { JobStatus == nil && missingTasks > 0 }

    /// The API reports a job that failed permanently as a paused update.
    ///
    /// - Parameter ended: the number of its completed tasks.
    package func lacksTasks(ended: Int) -> Bool { JobStatus == nil ? missingTasks > ended : isPaused }
}

extension EngineClient {
    package func problems() async throws -> Docker.ProblemList { try await get(["swarm", "problems"]) }
}
