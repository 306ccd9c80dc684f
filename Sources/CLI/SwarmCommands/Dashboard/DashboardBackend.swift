import DockerSchema
import Foundation
import Primitives

/// Queries the cluster through the API for the page. Concurrent requests share one result.
actor DashboardBackend {
    private let engine: EngineClient
    private var usage = ClusterUsage()
    private var underWay: Task<DashboardOverview, any Error>?

    init(_ engine: EngineClient) { self.engine = engine }

    func picture() async throws -> DashboardOverview {
        if let underWay { return try await underWay.value }
        // The task is never cancelled. It ends anyway, because requests to nodes have a timeout.
        let task = Task { try await look() }
        underWay = task
        defer { underWay = nil }
        return try await task.value
    }

    private func look() async throws -> DashboardOverview {
        async let services = engine.get(["services"], [("status", "true")], as: [Docker.Service].self)
        let nodes = try await engine.get(["nodes"], as: [Docker.Node].self)
        usage.update(nodes, only: nil)
        let asked = usage.next(limit: CommandLimits.nodesAtOnce)
        await withTaskGroup(of: (String, Result<[Docker.ContainerStats], CommandFailure>).self) { group in
            for node in asked {
                // Never wait for a second sample, not even the first time: the next poll provides it.
                group.addTask { [engine] in
                    let usage = await engine.usage(of: node, [("one-shot", "1")])
                    return (node, usage)
                }
            }
            for await (node, answer) in group { usage.note(answer, of: node) }
        }
        let found = try await services
        return try DashboardOverview(
            nodes: nodes, services: found, ended: try await endedTasks(of: found), usage: usage,
            volumes: try await troubledVolumes())
    }

    private func troubledVolumes() async throws -> [Docker.ClusterVolume] {
        do {
            return try await engine.clusterVolumes(.stored, try EngineClient.filters([("problems", "true")])).Volumes
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            // An older daemon has neither backups nor copies.
            return []
        }
    }

    /// Counts the completed tasks of each service that does not restart them.
    private func endedTasks(of services: [Docker.Service]) async throws -> [String: Int] {
        let asked = services.filter { $0.isShortOfTasks && $0.isDoneOnce }
        guard !asked.isEmpty else { return [:] }
        // Tasks from before the last update do not count.
        let filters = try EngineClient.filters(asked.map { ("service", $0.ID) } + [("_up-to-date", "true")])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        return Dictionary(grouping: tasks.filter { $0.Status.State == "complete" }) { $0.ServiceID ?? "" }
            .mapValues(\.count)
    }

    nonisolated func service(_ id: String) async throws -> DashboardService {
        let service = try await engine.get(["services", id], as: Docker.Service.self)
        let filters = [("service", service.ID)]
        let tasks = try await engine.get(["tasks"], try EngineClient.filters(filters), as: [Docker.Task].self)
        let current = try await engine.get(
            ["tasks"], try EngineClient.filters(filters + [("_up-to-date", "true")]), as: [Docker.Task].self)
        return try DashboardService(
            service, tasks: tasks, current: Set(current.map(\.ID)), nodes: try await engine.nodeNames(),
            now: Timestamp(nanoseconds: Int64(Date().timeIntervalSince1970 * 1e9)))
    }

    /// - Returns: the daemon's warnings.
    nonisolated func perform(_ change: DashboardChange) async throws -> [String] {
        switch change {
        case .scale(let id, let count):
            return try await changeService(id) { service in
                try await engine.updateService(
                    service, to: try service.Spec.scaled(to: count, named: service.Spec.Name ?? id), scales: true
                ).Warnings ?? []
            }
        case .image(let id, let image):
            return try await changeService(id) { service in
                var spec = service.Spec
                spec.setImage(image)
                return try await engine.updateService(service, to: spec, resolvesImage: true).Warnings ?? []
            }
        case .rollBack(let id):
            var known: Docker.ServiceSpec?
            return try await changeService(id) { service in
                // If the spec changed between attempts, a rollback would undo the other client's change.
                guard known == nil || known == service.Spec else {
                    throw CommandFailure(
                        "the service was just changed by another client: review it before you roll back")
                }
                known = service.Spec
                try await engine.rollBackService(service)
                return []
            }
        case .availability(let id, let wanted):
            try await NodeUpdate.change(id, engine) { $0.Availability = wanted }
        }
        return []
    }

    /// Retries after a concurrent change.
    private nonisolated func changeService(
        _ id: String, _ attempt: (Docker.Service) async throws -> [String]
    ) async throws -> [String] {
        try await engine.changeService(try await engine.get(["services", id], as: Docker.Service.self), attempt)
    }
}
