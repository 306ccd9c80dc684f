import Deploying
import DockerSchema
package import SwarmClient

/// A snapshot of a stack's services and their tasks.
struct StackSnapshot {
    var services: [Docker.Service]
    let tasks: [Docker.Task]
    private let tasksByService: [String: [Docker.Task]]
    /// IDs of the tasks created from their service's newest spec.
    private var current: Set<String>
    private let rollsBack: Bool

    /// - Parameter stack: nil for all services.
    init(at stack: String?, _ engine: EngineClient, rollsBack: Bool = false) async throws {
        self.rollsBack = rollsBack
        let labels = stack.map { [EngineClient.stackFilter($0)] } ?? []
        services = try await engine.get(["services"], try EngineClient.filters(labels), as: [Docker.Service].self)
        // A task that only one of the two lists has does not count as done.
        async let upToDate = engine.upToDateTasks(labels)
        tasks = try await engine.get(["tasks"], try EngineClient.filters(labels), as: [Docker.Task].self)
        tasksByService = Dictionary(grouping: tasks) { $0.ServiceID ?? "" }
        current = try await upToDate
    }

    /// The current specs by service ID, for a command that has just requested them. A hook is another command's.
    var requested: [String: RequestedSpec] {
        Dictionary(services.filter { !$0.isPreDeploy }.map { ($0.ID, RequestedSpec($0)) }) { first, _ in first }
    }

    /// Adopts the specs as the managers have stored them, for the services that have not changed since.
    func confirm(_ requested: inout [String: RequestedSpec]) {
        for service in services where requested[service.ID]?.version != nil { requested[service.ID]?.note(service) }
    }

    /// The requested services.
    func facts(_ requested: [String: RequestedSpec]) -> [ServiceFacts] {
        services.filter { requested[$0.ID] != nil }.map { facts(of: $0, requested) }
    }

    func facts(ofService name: String, _ requested: [String: RequestedSpec]) -> ServiceFacts? {
        services.first { $0.Spec.Name == name }.map { facts(of: $0, requested) }
    }

    private func facts(of service: Docker.Service, _ requested: [String: RequestedSpec]) -> ServiceFacts {
        var facts = ServiceFacts(
            service, tasks: tasks(of: service).all, current: current,
            isAsRequested: requested[service.ID]?.standing(of: service) == .requested)
        facts.rollsBack = rollsBack
        return facts
    }

    /// The first download or copy that a task of these services waits for.
    func activity(_ progress: StackProgress) -> TaskActivity? {
        let id = progress.services.first { $0.facts.activity != nil }?.facts.id
        return services.first { $0.ID == id }.flatMap { $0.activities(of: tasks(of: $0).all).first }
    }

    /// - Parameter ids: the services that have not converged.
    func culprits(among ids: [String], _ requested: [String: RequestedSpec]) -> [Culprit] {
        ids.compactMap { id in
            guard let service = services.first(where: { $0.ID == id }) else { return nil }
            let version = requested[id]?.version ?? service.Version.Index
            return Culprit(of: service, tasks: tasks(of: service).all, current: current, since: version)
        }
    }

    func starts(awaited: Set<String>) -> UnfinishedStarts {
        UnfinishedStarts(services, tasks: tasks, current: current, awaited: awaited)
    }

    func tasks(of service: Docker.Service) -> (all: [Docker.Task], current: Set<String>) {
        (tasksByService[service.ID] ?? [], current)
    }
}

extension EngineClient {
    private struct TaskIdentity: Decodable {
        var id: String

        private enum CodingKeys: String, CodingKey { case id = "ID" }
    }

    /// IDs of the matching tasks that were created from their service's newest spec. Their other fields are not
    /// decoded, which would take seconds with thousands of tasks.
    package func upToDateTasks(_ filters: [(String, String)]) async throws -> Set<String> {
        let query = try EngineClient.filters(filters + [("_up-to-date", "true")])
        return Set(try await get(["tasks"], query, as: [TaskIdentity].self).map(\.id))
    }
}
