import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives

/// Handles nodes that the managers consider lost. Connections to their tasks are reset only if this node cannot reach
/// them either.
extension NodeNetwork {
    /// Probes the lost nodes that are not yet known to be silent, and resets connections to those that do not respond.
    func followLostNodes() async {
        guard !isCallingNodes, let threads else { return }
        let suspects = lostNodes.filter { part?.silentNodes.contains($0.key) == false }
        if suspects.isEmpty { return }
        isCallingNodes = true
        defer { isCallingNodes = false }
        guard let calls = try? await threads.call(suspects) else { return }
        for _ in 0..<NetworkLimits.silenceSeconds where !calls.unanswered.isEmpty {
            try? await Clock.sleep(for: .seconds(1))
        }
        // In the meantime the managers may have heard from the node, or this node may have left the cluster.
        let silent = calls.unanswered.intersection(lostNodes.keys)
        if silent.isEmpty { return }
        part?.silentNodes.formUnion(silent)
        refreshView()
        await reapplyView()
    }

    /// The lost nodes in the newest view. `virtualIPs` gets that view before ``Part/view`` does.
    private var lostNodes: [NodeID: IPv4Address] {
        guard let part, let view = virtualIPs?.view else { return [:] }
        return view.lostNodes(seenFrom: part.membership.node)
    }
}

extension NodeNetwork.Part {
    /// Forgets nodes that the managers hear from again, so that they are probed anew the next time they are lost.
    mutating func forgetHeardNodes(in view: NetworkView) {
        silentNodes.formIntersection(view.lostNodes(seenFrom: membership.node).keys)
    }

    mutating func take(_ new: NetworkView) {
        if let view {
            abandonedAddresses = new.abandonedAddresses(after: view, abandonedAddresses, seenFrom: membership.node)
        }
        view = new
    }
}

extension NodeNetwork.Threads {
    func call(_ nodes: [NodeID: IPv4Address]) async throws -> OverlayCalls {
        try await thread.run { try thread.inside(kernel.open().namespace) { OverlayCalls(nodes) } }
    }
}

/// Probes other nodes through the overlay by connecting to an unused TCP port. A live node refuses the connection.
struct OverlayCalls: Sendable {
    private let sockets: [NodeID: SharedDescriptor]

    /// Opens the sockets in the calling thread's namespace, which must be the node's.
    init(_ nodes: [NodeID: IPv4Address]) {
        // Skip a node whose socket fails locally, which says nothing about the node. Nor does a later "unreachable"
        // error, because this node's own data path answers ARP.
        sockets = nodes.compactMapValues { address in
            try? SharedDescriptor(InternetSocket.connectTCP("\(address)", port: NetworkLimits.unservedPort))
        }
    }

    /// Whether a node has refused its connection since the last call. Other errors come from this machine.
    func takeRefusal() -> Bool {
        sockets.values.contains { socket in
            var (error, size) = (Int32(0), socklen_t(MemoryLayout<Int32>.size))
            return getsockopt(socket.descriptor.number, SOL_SOCKET, SO_ERROR, &error, &size) == 0
                && error == ECONNREFUSED
        }
    }

    /// The nodes that have not responded yet. The kernel keeps retransmitting meanwhile.
    var unanswered: Set<NodeID> {
        Set(
            sockets.filter { _, socket in
                var state = pollfd(fd: socket.descriptor.number, events: Int16(POLLOUT), revents: 0)
                return poll(&state, 1, 0) == 0
            }.keys)
    }
}

extension NetworkView {
    /// The ingress addresses of lost nodes that have tasks. A node without such an address cannot be probed. Empty if
    /// `node` has none itself, because its probes would leave through the host.
    func lostNodes(seenFrom node: NodeID) -> [NodeID: IPv4Address] {
        let lost = Set(endpoints.lazy.filter(\.isLost).map(\.node))
        if lost.isEmpty { return [:] }
        let ingress = networks.first { $0.spec.isIngress }
        guard let addresses = ingress?.allocation?.nodeAddresses, addresses[node] != nil else { return [:] }
        return addresses.filter { lost.contains($0.key) }
    }

    /// The ingress addresses of tasks whose node was removed, possibly before the managers noticed that it was down.
    /// The view lists neither the node nor its tasks, so nothing else would end connections to them.
    ///
    /// - Parameters:
    ///   - former: the previous view.
    ///   - earlier: the result for the previous view.
    func abandonedAddresses(
        after former: NetworkView, _ earlier: Set<IPv4Address>, seenFrom node: NodeID
    ) -> Set<IPv4Address> {
        guard let ingress = networks.first(where: \.spec.isIngress)?.id else { return [] }
        let nodes = Set(peers.map(\.node)).union([node])
        let gone = former.endpoints.filter { $0.network == ingress && !nodes.contains($0.node) }
        // The address may have been given to another task by now.
        let used = endpoints.filter { $0.network == ingress }
        return earlier.union(gone.map(\.address)).subtracting(used.map(\.address))
    }
}

extension NetworkEndpoint {
    /// Whether the endpoint's node is dead, so that it cannot close its connections.
    ///
    /// - Parameter silent: lost nodes that do not respond to this node.
    func isGone(_ silent: Set<NodeID>) -> Bool { isLost && silent.contains(node) }
}
