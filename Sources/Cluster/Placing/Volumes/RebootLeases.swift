public import ClusterModel
public import ClusterState
public import Primitives

/// The leases that must last through a manager's reboot, because neither a leader nor their grantor can renew them.
extension ClusterTables {
    /// - Parameter leaving: a node that counts as shut down, although its farewell may not be stored yet.
    func needsRebootLease(from grantor: NodeID, leaving: NodeID? = nil) -> Bool {
        func hasShutDown(_ node: Node) -> Bool {
            node.id == leaving || node.status.state == .down && !node.status.isUnheard
        }
        // The managers do not know whether a grantor behind NAT reaches the holder without them.
        guard let node = nodes[grantor], hasShutDown(node) || node.contact?.isBehindNAT == true else { return false }
        let all = roster.managers
        let staying = all.count { $0.id != leaving && $0.status.state != .down }
        return staying <= all.count / 2 && all.contains(where: hasShutDown)
    }

    /// The names of the slots on other nodes that need such a lease, and have not acknowledged it yet.
    public func slotsStopped(byRebootOf manager: NodeID) -> [String] {
        var names: Set<String> = []
        for transfer in transfers where transfer.phase.isSending && transfer.source != manager {
            guard nodes[transfer.source]?.status.state == .ready else { continue }
            for slot in transfer.slots {
                guard let spec = services[slot.service]?.spec, Disconnect.stopAfter.duration(in: spec.labels) == nil,
                    let lease = leases.last(where: { $0.node == transfer.source && $0.slot == slot }),
                    needsRebootLease(from: lease.grantor ?? transfer.target, leaving: manager),
                    !lease.isAcknowledged || lease.duration < LeaseLimits.rebootDuration
                else { continue }
                names.insert("\(spec.name).\(slot.number)")
            }
        }
        return names.sorted()
    }
}
