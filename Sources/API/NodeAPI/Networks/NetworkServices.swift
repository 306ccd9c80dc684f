import ClusterModel
import ClusterState
import DockerSchema
import Primitives

extension ClusterTables {
    /// The services that resolve by name in a network, across all nodes, for `docker network inspect --verbose`.
    func services(in network: ClusterModel.Network) -> [String: Docker.NetworkService] {
        var found: [String: Docker.NetworkService] = [:]
        for service in services.sorted {
            let virtualIPs = service.virtualIPs.filter { $0.network == network.id }.map(\.address.description)
            let tasks = tasks(of: service.id).compactMap { task -> Docker.NetworkTask? in
                guard task.status.isServing, task.desiredState <= .running,
                    let place = task.networks.first(where: { $0.network == network.id })
                else { return nil }
                let host = task.nodeID.flatMap { nodes[$0]?.status.address } ?? ""
                return Docker.NetworkTask(
                    Name: task.name, EndpointIP: place.address.description, Info: ["Host IP": host])
            }
            if virtualIPs.isEmpty && tasks.isEmpty { continue }
            let ports = network.spec.isIngress ? service.ports.filter { $0.mode == .ingress } : []
            found[service.spec.name] = Docker.NetworkService(
                VIP: virtualIPs.joined(separator: ", "),
                Ports: ports.map { "Target: \($0.targetPort), Publish: \($0.publishedPort)" }, Tasks: tasks)
        }
        return found
    }
}
