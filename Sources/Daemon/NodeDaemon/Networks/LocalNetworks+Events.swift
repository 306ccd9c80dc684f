import ClusterModel
import EngineAPI
import LinuxSystem

/// Network events. Tools that generate proxy or DNS configurations follow them.
extension LocalNetworks {
    /// - Parameter container: the container that the event concerns, if any.
    func publish(_ action: String, _ network: NetworkDefinition, of container: TaskID? = nil) {
        var attributes = ["name": network.name, "type": network.kind.rawValue]
        if let container { attributes["container"] = table.members[container]?.id }
        events.publish(
            NodeEvent(
                kind: "network", action: action, id: network.id, attributes: attributes, time: Clock.wallTime))
    }

    /// - Parameter network: the network's id or name.
    func publish(_ action: String, _ network: String, of container: TaskID) {
        // A removed network has already published its `destroy` event.
        guard let network = try? table.network(network) else { return }
        publish(action, network, of: container)
    }

    func publish(_ action: String, networksOf container: TaskID) {
        for endpoint in table.members[container]?.endpoints ?? [] { publish(action, endpoint.network, of: container) }
    }
}
