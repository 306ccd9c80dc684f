import AccessSchema
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

/// Queries the cluster through the API for the page. Concurrent requests share one result.
actor DashboardBackend {
    private let engine: EngineClient
    private var usage = ClusterUsage()
    /// The stack of each service, by the service's ID.
    private var stacks: [String: String] = [:]
    /// The ``DashboardOverview/pictured`` nodes of the last overview.
    private var pictured: [String]?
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
        async let identity = engine.identity()
        let survey = try await ClusterSurvey(engine, usage: usage)
        usage = survey.usage
        stacks = Dictionary(survey.services.map { ($0.ID, $0.stackName) }) { first, _ in first }
        var overview = try DashboardOverview(survey)
        overview.caller = try await identity
        pictured = overview.pictured
        return overview
    }

    /// The tasks that should run, in the stacks that the last overview found.
    ///
    /// - Parameter nodes: nil for those in the picture.
    func tasks(on nodes: [String]? = nil) async throws -> [DashboardTask] {
        let places = (nodes ?? pictured ?? []).map { ("node", $0) }
        let filters = try EngineClient.filters([("desired-state", "running"), ("desired-state", "ready")] + places)
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        return DashboardTask.list(tasks.filter { stacks[$0.ServiceID ?? ""] != nil }, stacks: stacks)
    }

    /// The cost of a drain, as paragraphs.
    nonisolated func costOfDraining(_ node: String) async throws -> [String] {
        let filters = try EngineClient.filters([("node", node), ("desired-state", "running")])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self).filter { !$0.hasEnded }
        let names = DashboardTask.list(tasks, stacks: [:]).map(\.name)
        let stopping = names.isEmpty ? "It runs no tasks." : "These tasks stop here: \(names.joined(separator: ", "))."
        let notice = try await DrainNotice.text(of: node, engine)
        return [stopping] + (notice ?? "").split(separator: "\n").map { String($0).capitalizedFirst }
    }

    nonisolated func service(_ id: String) async throws -> DashboardService {
        let service = try await engine.get(["services", id], EngineClient.asSent, as: Docker.Service.self)
        let inside =
            try await engine.tasks(ofServices: [service.ID])[service.ID] ?? TasksOfService(tasks: [], current: [])
        let nodes = try await engine.nodes(of: inside.tasks)
        let hasNetworks = service.Spec.TaskTemplate?.Networks?.isEmpty == false
        let networks = hasNetworks ? try await engine.get(["networks"], as: [Docker.Network].self) : []
        let names = Dictionary(networks.map { ($0.Id, $0.Name) }) { first, _ in first }
        var view = try DashboardService(service, inside, nodes: nodes.hostnames, networks: names, now: LocalTime.now)
        view.awaitsData = try await !engine.awaitingData(among: inside.tasks, on: nodes).isEmpty
        return view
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
        case .restart(let id):
            let service: Docker.Service = try await engine.get(["services", id])
            // The page shows the progress.
            try await Restart(of: [service], engine).run(engine) { _, _ in }
        case .promote(let id):
            try await engine.send("POST", ["services", id, "promote"])
        case .create(let kind, let name, let content, let stack):
            try await engine.create(kind, name: name, content: content, stack: stack)
        case .remove(let kind, let id): try await engine.remove(kind, id: id)
        case .dismiss(let id): _ = try await engine.send("POST", ["swarm", "dismissals"], [("id", id)])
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
            try await engine.changeNode(id) { $0.Availability = wanted }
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
