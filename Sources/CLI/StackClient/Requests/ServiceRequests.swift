import ClusterModel
import Compose
package import DockerSchema
package import SwarmClient

extension EngineClient {
    package static func stackFilter(_ name: String) -> (String, String) {
        ("label", "\(StackLabels.namespace)=\(name)")
    }

    package func services(ofStack name: String) async throws -> [Docker.Service] {
        try await get(["services"], try EngineClient.filters([EngineClient.stackFilter(name)]))
    }

    /// The stack keeps its revisions, even if this was its last service.
    func removeKeepingHistory(service id: String) async throws {
        try await send("DELETE", ["services", id], [("history", "keep")])
    }

    /// Replaces the service's spec, and prints the daemon's warnings.
    ///
    /// - Parameter scales: whether the spec's replica count overrides the one that autoscaling chose.
    @discardableResult
    package func updateService(
        _ service: Docker.Service, to spec: Docker.ServiceSpec, resolvesImage: Bool = false, scales: Bool = false,
        headers: [(String, String)] = [], printsWarnings: Bool = true
    ) async throws -> Docker.Updated {
        var query = [("version", String(service.Version.Index))]
        if resolvesImage { query.append(("resolveImage", "true")) }
        if scales { query.append(("scale", "true")) }
        let answer = try await post(
            ["services", service.ID, "update"], query, spec, headers: headers, as: Docker.Updated.self)
        for warning in answer.Warnings ?? [] where printsWarnings { output.error("WARNING: \(warning)") }
        return answer
    }

    /// - Parameter attempt: computes and writes the update from the given service.
    @discardableResult
    package func changeService<Value>(
        _ service: Docker.Service, _ attempt: (Docker.Service) async throws -> Value
    ) async throws -> Value {
        var service = service
        var left = CommandLimits.writeAttempts
        while true {
            do {
                return try await attempt(service)
            } catch let failure as CommandFailure where failure.isStale && left > 1 {
                left -= 1
                service = try await get(["services", service.ID])
            }
        }
    }

    /// The services that the managers would refuse, if they were deployed in this order after removing others.
    ///
    /// - Parameter outcome: the start of the error, such as `nothing was deployed`.
    package func refusals(
        of specs: [Docker.ServiceSpec], removing removed: [Docker.Service] = [], before outcome: String
    ) async throws -> [(name: String, reason: String)] {
        if specs.isEmpty { return [] }
        let request = Docker.PlacementTrial(Services: specs, Removed: removed.map(\.ID))
        if specs.count > 1, try DockerJSON.encode(request).count > CommandLimits.trialBytes {
            let half = specs.count / 2
            let first = try await refusals(of: Array(specs[..<half]), removing: removed, before: outcome)
            return first + (try await refusals(of: Array(specs[half...]), removing: removed, before: outcome))
        }
        do {
            return try await post(
                ["services", "placement"], [("refusals", "1")], request, as: [Docker.TrialOutcome].self
            )
            .compactMap { trial in trial.Refusal.map { (trial.Name, $0) } }
        } catch var failure as CommandFailure {
            failure.message = "\(outcome): \(failure.message)"
            throw failure
        }
    }

    /// Asks the managers for a trial placement. Returns the outcomes by service name; empty if the request fails.
    func placementTrial(of specs: [ServiceSpec], removing removed: [Docker.Service] = []) async
        -> [String: Docker.TrialOutcome]
    {
        if specs.isEmpty { return [:] }
        let request = Docker.PlacementTrial(Services: specs.map(Docker.ServiceSpec.init), Removed: removed.map(\.ID))
        do {
            let outcomes: [Docker.TrialOutcome] = try await post(["services", "placement"], [], request)
            return Dictionary(outcomes.map { ($0.Name, $0) }) { first, _ in first }
        } catch {
            output.warning("cannot check whether there are nodes for the tasks: \(error)")
            return [:]
        }
    }

    /// The nodes of these tasks. If they are many, the answer has all nodes.
    package func nodes(of tasks: [Docker.Task]) async throws -> [Docker.Node] {
        let ids = Set(tasks.compactMap(\.NodeID)).sorted()
        if ids.isEmpty { return [] }
        let filters = ids.count > CommandLimits.namedNodes ? [] : try EngineClient.filters(ids.map { ("id", $0) })
        return try await get(["nodes"], filters, as: [Docker.Node].self)
    }
}
