import ClusterModel
import LinuxSystem
import NodeExchange

/// Routes around unreachable nodes. The network process detects within a second that a node does not respond. The
/// managers take longer, and may still reach that node.
extension NodeNetwork {
    /// Directs new flows away from tasks on unreachable nodes, and back to them once their node responds.
    func followUnreachableNodes() async {
        guard let nodes = threads?.process.unreachableNodes, let former = part?.unreachableNodes, nodes != former else {
            return
        }
        let beginnings = nodes.map { ($0, part?.unreachableSince[$0] ?? Clock.now) }
        part?.unreachableSince = Dictionary(uniqueKeysWithValues: beginnings)
        // A lost node may return to the overlay before the managers hear from it.
        if let silent = part?.silentNodes, !silent.isDisjoint(with: former.subtracting(nodes)) {
            part?.silentNodes = silent.subtracting(former.subtracting(nodes))
            refreshView()
        }
        await reapplyView()
        await followFrontDoor()
    }

    /// Reapplies the unchanged view after the set of reachable tasks has changed.
    func reapplyView() async {
        guard let view = virtualIPs?.view else { return }
        await translate(view)
        // Errors are ignored, because the next repair retries.
        try? await reconcile()
    }
}

extension NetworkView {
    private struct Service: Hashable {
        var network: NetworkID
        var stack: String
        var name: String

        init(of endpoint: NetworkEndpoint) {
            (network, stack, name) = (endpoint.network, endpoint.stack, endpoint.serviceName)
        }
    }

    /// The view for new flows, in which tasks on unreachable nodes do not serve. If a service has no serving task
    /// elsewhere, they keep serving, because this node may be the one that is cut off.
    func leading(past unreachable: Set<NodeID>) -> NetworkView {
        if unreachable.isEmpty { return self }
        let reached = endpoints.lazy.filter { $0.isServing && !unreachable.contains($0.node) }
        let services = Set(reached.map(Service.init(of:)))
        var view = self
        for index in endpoints.indices {
            let endpoint = endpoints[index]
            guard endpoint.isServing, unreachable.contains(endpoint.node), !endpoint.serviceName.isEmpty,
                services.contains(Service(of: endpoint))
            else { continue }
            view.endpoints[index].isServing = false
            // Keep the task in `tasks.SERVICE`: database members discover each other by that name, and a slow one must
            // not be missing when others start.
            view.endpoints[index].ownNames.append("tasks." + endpoint.serviceName)
        }
        return view
    }

    /// Messages about nodes that the managers can reach but this node cannot.
    func differences(from unreachable: Set<NodeID>) -> [String] {
        let serving = Set(endpoints.lazy.filter(\.isServing).map(\.node))
        return peers.filter { unreachable.contains($0.node) && serving.contains($0.node) }.map {
            let name = $0.hostname.isEmpty ? "" : " (\($0.hostname))"
            return
                "node \($0.node) does not answer this one at \($0.outerEndpoint)/udp\(name): clients here are led to "
                + "tasks on other nodes. If it is up, let UDP pass between the two"
        }
    }
}
