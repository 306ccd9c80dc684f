import ClusterModel
import ClusterState
import DockerSchema

extension ServiceChanges {
    /// Keeps a `container_name` through deployments that ignore the key: those of Docker's client, and of
    /// swarmctl before 0.6.0. Its alias yields to another service that has the name by now.
    ///
    /// - Parameter isWhole: the request declares that its spec omits nothing that its client knows.
    /// - Returns: a warning if the alias was kept.
    static func keepContainerName(
        of current: Service, in spec: inout ServiceSpec, from client: SpecClient, isWhole: Bool, _ tables: ClusterTables
    ) -> [String] {
        let label = ServiceSpec.containerNameLabel
        let isOlder = if case .swarmctl(let version) = client { version < EngineVersion(0, 6, 0) } else { false }
        guard isOlder || !isWhole, let name = current.spec.labels[label], spec.labels[label] == nil else { return [] }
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
