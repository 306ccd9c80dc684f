import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Finds hosts and ports that would conflict once a stack is deployed.
enum RouteConflict {
    /// Asks for the front door's ports only if a route and a published port could conflict.
    static func doorPorts(for plan: StackPlan, _ objects: StackObjects, _ engine: EngineClient) async throws -> [UInt16]
    {
        let specs = plan.services.map(\.spec) + objects.services.map { ServiceSpec(routesOf: $0.Spec) }
        guard specs.contains(where: { !$0.httpRoutes.isEmpty }), specs.contains(where: { !$0.ports.isEmpty }) else {
            return FrontDoor.ports
        }
        return try await engine.doorReport().ports
    }

    static func first(in survey: StackSurvey) -> String? {
        let specs = survey.plan.services.map(\.spec)
        let replaced = Set(specs.map(\.name) + survey.removals.compactMap(\.Spec.Name))
        let others = survey.objects.services.map { ServiceSpec(routesOf: $0.Spec) }.filter {
            !replaced.contains($0.name)
        }
        return first(among: specs, others, doorPorts: survey.objects.doorPorts)
    }

    /// - Parameter others: the services that the deployment leaves as they are.
    static func first(among specs: [ServiceSpec], _ others: [ServiceSpec], doorPorts: [UInt16]) -> String? {
        for (index, spec) in specs.enumerated() {
            let claims = spec.httpClaims
            var conflicts = claims.indices.flatMap { position in
                claims[..<position].compactMap { claims[position].conflict(with: $0, of: "this service") }
            }
            if !claims.isEmpty, let port = spec.port(ofDoor: doorPorts) {
                conflicts.append(
                    "the reverse proxy takes port \(port) for this service's host name: do not publish it as well")
            }
            conflicts += (others + specs[..<index]).compactMap { spec.httpConflict(with: $0, doorPorts: doorPorts) }
            if let conflict = conflicts.first { return "service \(spec.name): \(conflict)" }
        }
        return nil
    }
}
