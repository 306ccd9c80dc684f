import ClusterModel

extension StackReader {
    /// Replaces the keys by which routes name this stack's services in `forward_auth` with their full names.
    mutating func resolveForwardAuth(of services: inout [ServicePlan], in root: Field) {
        for index in services.indices {
            for route in services[index].spec.httpRoutes {
                guard var auth = route.forwardAuth,
                    let target = services.first(where: { $0.key == auth.service })
                        ?? services.first(where: { $0.spec.name == auth.service })
                else { continue }
                auth.service = target.spec.name
                services[index].spec.labels[HTTPRoute.label(.forwardAuth, ofRoute: route.number)] = auth.description
                guard !target.spec.needsIngress, let field = root["services"]?[services[index].key] else { continue }
                diagnostics.warn(
                    "\(field.path): \(route.hosts[0]) will refuse all requests, because the reverse proxy cannot reach "
                        + "its forward_auth service \(target.key): give that service a route with x-http",
                    at: field.keyPlace)
            }
        }
    }
}
