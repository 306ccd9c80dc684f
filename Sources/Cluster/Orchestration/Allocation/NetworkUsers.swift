public import ClusterModel
public import ClusterState
public import Primitives

extension ClusterTables {
    /// Names one service or plain container for each network in use. An ingress port counts as a use of the ingress
    /// network.
    public var networkUsers: [NetworkID: String] {
        let ingress = ingressNetwork
        var users: [NetworkID: String] = [:]
        for node in nodes.sorted {
            for attachment in node.attachments where attachment.address != nil {
                let name = attachment.names.first ?? "\(attachment.container)"
                users[attachment.network] = "container \(name) on node \(node.hostname)"
            }
        }
        for service in services.sorted where !service.isCommand {
            for attachment in service.spec.task.networks {
                users[attachment.network] = "service \(service.spec.name)"
            }
            if let ingress, service.spec.needsIngress {
                users[ingress.id] = "service \(service.spec.name)"
            }
        }
        return users
    }
}
