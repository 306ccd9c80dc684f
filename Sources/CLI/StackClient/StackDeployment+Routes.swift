import ClusterModel
import Compose
import DockerSchema
import SwarmClient

extension StackDeployment {
    /// Refuses hosts and ports that would conflict once the stack is deployed, and says what the routes will cause.
    func checkRoutes(prunes: Bool) async throws {
        if let conflict = routeConflict(prunes: prunes) { throw CommandFailure("nothing was changed: \(conflict)") }
        try await engine.announceRoutes(of: plan.services.map(\.spec))
    }

    /// Asks for the front door's ports only if a route and a published port could conflict.
    func doorPorts() async throws -> [UInt16] {
        let specs = plan.services.map(\.spec) + objects.services.map { ServiceSpec(routesOf: $0.Spec) }
        guard specs.contains(where: { !$0.httpRoutes.isEmpty }), specs.contains(where: { !$0.ports.isEmpty }) else {
            return FrontDoor.ports
        }
        return try await engine.doorReport().ports
    }

    func routeConflict(prunes: Bool) -> String? {
        let specs = plan.services.map(\.spec)
        let replaced = Set(specs.map(\.name) + (prunes ? surplusServices.compactMap(\.Spec.Name) : []))
        let deployed = objects.services.map { ServiceSpec(routesOf: $0.Spec) }
        return StackDeployment.conflict(
            among: specs, deployed.filter { !replaced.contains($0.name) }, doorPorts: objects.doorPorts)
    }

    /// - Parameter others: the services that the deployment leaves as they are.
    static func conflict(among specs: [ServiceSpec], _ others: [ServiceSpec], doorPorts: [UInt16]) -> String? {
        for (index, spec) in specs.enumerated() {
            let claims = spec.httpClaims
            var conflicts = claims.indices.flatMap { position in
                claims[..<position].compactMap { claims[position].conflict(with: $0, of: "this service") }
            }
            if !claims.isEmpty, let port = spec.port(ofDoor: doorPorts) {
                conflicts.append(
                    "the front door takes port \(port) for this service's host name: do not publish it as well")
            }
            conflicts += (others + specs[..<index]).compactMap { spec.httpConflict(with: $0, doorPorts: doorPorts) }
            if let conflict = conflicts.first { return "service \(spec.name): \(conflict)" }
        }
        return nil
    }
}
