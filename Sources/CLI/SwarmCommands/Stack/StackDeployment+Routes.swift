import ClusterModel
import Compose
import DockerSchema

extension StackDeployment {
    /// Refuses hosts and ports that would conflict once the stack is deployed, and says what the routes will cause.
    func checkRoutes(prunes: Bool) async throws {
        let specs = plan.services.map(\.spec)
        let replaced = Set(specs.map(\.name) + (prunes ? surplusServices.compactMap(\.Spec.Name) : []))
        let deployed = objects.services.map { ServiceSpec(routesOf: $0.Spec) }
        let others = deployed.filter { !replaced.contains($0.name) }
        if let conflict = StackDeployment.conflict(among: specs, others) ?? StackDeployment.loss(by: plan, deployed) {
            throw CommandFailure("nothing was changed: \(conflict)")
        }
        try await engine.announceRoutes(of: specs)
    }

    /// Names a served host that the plan takes away only because the service's settings are not understood.
    static func loss(by plan: StackPlan, _ deployed: [ServiceSpec]) -> String? {
        let kept = Set(plan.services.flatMap(\.spec.httpClaims).map(\.description))
        for service in plan.services where !service.spec.hasRoutes {
            let claims = deployed.first { $0.name == service.spec.name }?.httpClaims ?? []
            guard let lost = claims.first(where: { !kept.contains($0.description) }),
                let reason = plan.refusedRoutes(of: service)
            else { continue }
            let sentence = reason.hasSuffix("?") ? reason : reason + "."
            return
                "\(lost) would no longer be served, because \(sentence) To give the host up, write `x-http: []` there"
        }
        return nil
    }

    /// - Parameter others: the services that the deployment leaves as they are.
    static func conflict(among specs: [ServiceSpec], _ others: [ServiceSpec]) -> String? {
        for (index, spec) in specs.enumerated() {
            let claims = spec.httpClaims
            var conflicts = claims.indices.flatMap { position in
                claims[..<position].compactMap { claims[position].conflict(with: $0, of: "this service") }
            }
            if !claims.isEmpty, let port = spec.portOfFrontDoor {
                conflicts.append(
                    "the front door takes port \(port) for this service's host name: do not publish it as well")
            }
            conflicts += (others + specs[..<index]).compactMap { spec.httpConflict(with: $0) }
            if let conflict = conflicts.first { return "service \(spec.name): \(conflict)" }
        }
        return nil
    }
}
