import ClusterModel
import Compose
import DockerSchema
import Primitives

extension StackPlan {
    /// A hint for each setting that lists one of Docker's ranges, and none that reaches into its service's networks.
    ///
    /// - Parameter existing: the cluster's networks.
    func hintsOnRanges(among existing: [Docker.Network]) -> [ComposeWarning] {
        var subnets: [String: IPv4Network] = [:]
        for case .created(let spec) in networks { subnets[spec.name] = spec.subnet }
        for network in existing { subnets[network.Name] = IPv4Network(network.IPAM.Config?.first?.Subnet ?? "") }
        let ingress = existing.first(where: \.Ingress).flatMap { subnets[$0.Name] }
        return listedRanges.compactMap { setting in
            guard let service = service(named: setting.service) else { return nil }
            let names = service.networks.map(\.network).filter { PredefinedNetwork(rawValue: $0) == nil }
            let hasRoute = !service.spec.httpRoutes.isEmpty
            var own = names.compactMap { subnets[$0] }
            // A new network gets its subnet from the same pool as `ingress`.
            if let ingress, hasRoute || own.count < names.count { own.append(ingress) }
            if own.isEmpty || own.contains(where: { setting.ranges.contains(where: $0.overlaps) }) { return nil }
            var remedies = names.map { subnets[$0]?.description ?? "the subnet in `swarmctl network inspect \($0)`" }
            if hasRoute, let ingress { remedies = ["\(ingress) for the reverse proxy"] }
            return ComposeWarning(
                "\(setting.path) lists a range in Docker's \(ListedRanges.dockerPool), but none that covers the service's "
                    + "networks: if it means a proxy or other containers, add \(remedies.joined(separator: ", or "))",
                at: setting.place, cause: .hint)
        }
    }
}
