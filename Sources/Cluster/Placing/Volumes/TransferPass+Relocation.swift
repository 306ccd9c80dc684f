public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Moves a standby copy from a manager without which there is no majority to a worker. While the copy is on that
/// manager, its crash leaves nobody to renew the task's lease.
///
/// The volumes have two standby copies meanwhile: the former one is refreshed, and takes over, until the next is complete.
extension TransferPass {
    /// The second standby copy to make, without its id; nil if the present one stays.
    ///
    /// - Parameter busy: nodes that are getting other volumes of these names.
    mutating func relocation(
        of present: VolumeTransfer, _ group: VolumeGroup, from source: Node, without busy: Set<NodeID>
    ) -> VolumeTransfer? {
        guard present.sender != nil, let holder = tables.nodes[present.target], tables.isNeededForMajority(holder),
            holder.copy(for: present)?.dataTime != nil,
            hasPassed(OrchestrationLimits.relocationDelay, since: present.since)
        else { return nil }
        // Nodes become suitable in many ways, which the loop does not follow.
        _ = hasPassed(OrchestrationLimits.standbySearchInterval, since: now)
        var unsuited = busy
        var isAnySuited = false
        for node in tables.nodes.sorted {
            let isSuited =
                node.id != source.id && node.isHeard && node.renewsWithoutManagers(for: source)
                && isOfUse(node, for: group) && choice.handicap(of: node, for: group) == .healthy
                && !group.volumes.contains(where: node.hasOriginal)
                && hasPassed(OrchestrationLimits.relocationDelay, since: node.status.since)
            if isSuited { isAnySuited = true } else { unsuited.insert(node.id) }
        }
        guard isAnySuited, let target = choice.best(for: group, from: source, without: unsuited, isForStandby: true)
        else { return nil }
        return VolumeTransfer(
            id: TransferID(value: 0), volumes: present.volumes, source: source.id, target: target, phase: .standby,
            since: now, slots: present.slots, interval: present.interval)
    }

    /// Of two standby copies of the group, the one to give up; nil while both are needed.
    mutating func surplus(of former: VolumeTransfer, and next: VolumeTransfer, _ group: VolumeGroup) -> VolumeTransfer?
    {
        guard let target = tables.nodes[next.target], isOfUse(target, for: group) else { return next }
        guard let holder = tables.nodes[former.target], isOfUse(holder, for: group) else { return former }
        let canTakeOver =
            target.isHeard && target.copy(for: next)?.dataTime != nil && target.imageObstacle(to: next) == nil
        return canTakeOver ? former : nil
    }
}

extension ClusterTables {
    public func isNeededForMajority(_ node: Node) -> Bool {
        node.manager != nil && roster.managers.count - 1 <= roster.managers.count / 2
    }
}

extension Node {
    /// Whether this node could grant the source's lease while all managers are off. Two nodes behind NAT may reach each
    /// other only through a manager.
    func renewsWithoutManagers(for source: Node) -> Bool {
        manager == nil && !(contact?.isBehindNAT == true && source.contact?.isBehindNAT == true)
    }
}
