import ClusterModel
import ClusterState

extension ServiceChanges {
    /// Keeps a `container_name` through the deployments of Docker's client, which ignores the key. Its alias yields to
    /// another service that has the name by now.
    ///
    /// - Parameter isWhole: the request declares that its spec omits nothing that its client knows.
    /// - Returns: a warning if the alias was kept.
    static func keepContainerName(
        of current: Service, in spec: inout ServiceSpec, isWhole: Bool, _ tables: ClusterTables
    ) -> [String] {
        let label = ServiceSpec.containerNameLabel
        guard !isWhole, let name = current.spec.labels[label], spec.labels[label] == nil else { return [] }
        spec.labels[label] = name
        let asked = spec.task.networks
        for (index, place) in spec.task.networks.enumerated() where !place.aliases.contains(name) {
            let holders = tables.services.sorted.filter { service in
                service.spec.task.networks.contains { $0.network == place.network && $0.aliases.contains(name) }
            }
            guard holders.map(\.id) == [current.id] else { continue }
            spec.task.networks[index].aliases.append(name)
        }
        guard spec.task.networks != asked else { return [] }
        return [
            "service \(spec.name) keeps its container_name \(name); to end that, remove its label \(label) and deploy again"
        ]
    }
}
