import ClusterModel
import NodeExchange
import Primitives

/// An overlay and a local network with overlapping subnets that both have containers on this node. The node can route
/// to only one of them.
struct SubnetClash: Hashable, CustomStringConvertible {
    var overlay: NetworkID
    var local: NetworkID
    /// The message for the user.
    var description: String

    /// - Parameter used: networks that containers of this node are in.
    static func all(
        _ view: NetworkView?, _ locals: [NetworkID: LocalNetwork], used: Set<NetworkID>
    ) -> [SubnetClash] {
        let own = locals.values.filter { $0.parent == nil && used.contains($0.id) }.sorted { $0.name < $1.name }
        if own.isEmpty { return [] }
        return (view?.networks ?? []).flatMap { network -> [SubnetClash] in
            // Skip ingress: every node is in it, so rejecting a container would not avoid the overlap.
            guard network.spec.isOverlay, !network.spec.isIngress, used.contains(network.id),
                let subnet = network.allocation?.subnet
            else { return [] }
            return own.filter { $0.subnet.overlaps(subnet) }.map { local in
                SubnetClash(
                    overlay: network.id, local: local.id,
                    description: "the cluster's network \(network.spec.name) (\(subnet)) and this node's own network "
                        + "\(local.name) (\(local.subnet)) share addresses, so only one of them can have containers here: remove one, "
                        + "or make it anew with another subnet (`--subnet`)")
            }
        }
    }
}

extension NodeNetwork {
    /// - Throws: ``Failure`` if the container would join a network that overlaps another network in use.
    func checkSubnets(of local: LocalTask) throws(Failure) {
        let new = local.networks.subtracting(tasks[local.task.id]?.networks ?? [])
        // Subnets rarely overlap, which is known without looking at the other containers.
        let known = Set((part?.view?.networks ?? []).map(\.id)).union(locals.keys)
        if SubnetClash.all(part?.view, locals, used: known).isEmpty { return }
        let others = tasks.values.filter { $0.task.id != local.task.id }
        let clash = subnetClashes(others + [local]).first { new.contains($0.overlay) || new.contains($0.local) }
        if let clash { throw Failure(.failedPrecondition, "\(local.title): \(clash)") }
    }

    func subnetClashes(_ containers: some Sequence<LocalTask>) -> [SubnetClash] {
        let used = containers.reduce(into: Set<NetworkID>()) { $0.formUnion($1.networks) }
        return SubnetClash.all(part?.view, locals, used: used)
    }
}

extension DesiredState {
    /// If a local network overlaps another network and only one of them has containers, drops the unused one.
    ///
    /// - Parameter needed: segments that count as used even without a container.
    mutating func leaveOutUnused(besides needed: [LinkSegment]) {
        let (own, others) = (networks.filter { $0.local != nil }, networks.filter { $0.local == nil })
        if own.isEmpty || others.isEmpty { return }
        let used = Set(endpoints.map(\.segment) + needed)
        networks.removeAll { network in
            !used.contains(network.segment)
                && (network.local == nil ? own : others).contains { other in
                    used.contains(other.segment) && other.overlaps(network)
                }
        }
    }
}

extension DesiredNetwork {
    private var subnet: IPv4Network? {
        local?.subnet ?? addresses.first.flatMap { IPv4Network(address: $0.address, prefixLength: $0.prefixLength) }
    }

    fileprivate func overlaps(_ other: DesiredNetwork) -> Bool {
        guard let subnet, let taken = other.subnet else { return false }
        return subnet.overlaps(taken)
    }
}
