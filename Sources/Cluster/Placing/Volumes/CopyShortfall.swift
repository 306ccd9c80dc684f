public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Why a complete copy takes over only at a user's request.
public enum CopyShortfall: Hashable, Sendable, CustomStringConvertible {
    case tooOld
    /// The source went in an orderly way, but could not refresh the copy after its tasks had ended.
    case lastWrites
    /// The slot has continued with other data, such as a restored backup.
    case superseded
    /// The copy's node has reported a later refresh before.
    case reverted

    public var description: String {
        switch self {
        case .tooOld: "is too old to take over by itself"
        case .lastWrites: "lacks the last writes before the tasks were stopped, so they wait for their node"
        case .superseded: "is from before the volume was replaced"
        case .reverted: "has gone back in time on that node's disk"
        }
    }
}

extension ClusterTables {
    /// Nil if the transfer's copy is incomplete, or may take over by itself.
    public func shortfall(of transfer: VolumeTransfer) -> CopyShortfall? {
        guard let target = nodes[transfer.target], let copy = target.copy(for: transfer), let dataTime = copy.dataTime
        else { return nil }
        if isSuperseded(transfer, on: target) { return .superseded }
        if target.completeCopies(for: transfer).contains(where: { $0.copy?.revertedFrom != 0 }) { return .reverted }
        let asked = standbyServices(of: transfer, on: target).compactMap(\.spec.standbyInterval).min()
        let limit = (asked ?? transfer.interval) + OrchestrationLimits.standbyLag
        guard let sender = transfer.sender else {
            // Transfers that were stored before 0.5.0 lack the sender's clock.
            return nodes[transfer.source].flatMap { $0.status.since - dataTime > limit ? .tooOld : nil }
        }
        if copy.isLast(of: sender) { return nil }
        if !isMutant("STALE_TAKEOVER"), sender.hasEnded || sender.idleSince.map({ $0 > dataTime }) == true {
            return .lastWrites
        }
        return sender.overdueAt.flatMap { $0 - dataTime > limit ? .tooOld : nil }
    }

    /// Whether the source's tasks may have written after the moment of the copy that takes over. False during an
    /// upgrade, when that cannot be stored.
    func mayLackWrites(_ takeover: VolumeTransfer) -> Bool {
        guard let copy = nodes[takeover.target]?.copy(for: takeover), !copy.isLast(of: takeover.sender) else {
            return false
        }
        return isUpgraded
    }

    /// The bindings of the slots that follow the transfer.
    func bindings(following transfer: VolumeTransfer) -> [VolumeBinding] {
        transfer.slots.flatMap { slot in
            (services[slot.service]?.volumeBindings ?? []).filter { $0.slot == slot.number }
        }
    }

    /// The slots that are bound to the transfer's volumes on its source; sorted.
    func slots(boundTo transfer: VolumeTransfer) -> [VolumeTransfer.Slot] {
        let slots = services.sorted.flatMap { service in
            service.volumeBindings.filter { $0.node == transfer.source && transfer.volumes.contains($0.volume) }
                .map { VolumeTransfer.Slot(service: service.id, number: $0.slot) }
        }
        return Set(slots).sorted()
    }

    /// Whether the transfer's slots are bound to data that the node's volumes or copies do not continue.
    func isSuperseded(_ transfer: VolumeTransfer, on node: Node) -> Bool {
        let all = bindings(following: transfer)
        return transfer.volumes.contains { name in
            guard let identity = node.volumes.named(name)?.data?.identity else { return false }
            let named = all.filter { $0.volume == name }
            // The volume may have been given another name.
            let bound = named.isEmpty ? all.filter { $0.identity.lineage == identity.lineage } : named
            return bound.contains { !identity.continues($0.identity) }
        }
    }
}

extension VolumeCopy {
    /// Whether the source made this refresh after its tasks had ended for good.
    fileprivate func isLast(of sender: SenderStatus?) -> Bool {
        stage == .final || lastOfRun != 0 && lastOfRun == sender?.run
    }
}

extension VolumeTransfer {
    /// Records the report of a source that has the volumes, because it may return without them.
    func witnessing(_ source: Node) -> VolumeTransfer {
        var next = self
        if let reported = volumes.lazy.compactMap({ source.volumes.named($0)?.sender }).first {
            next.sender = reported
            // ``LeaseKeeper`` goes on counting for a source without swarmd.
            if source.status.isUnheard {
                next.sender?.overdueAt = [reported.overdueAt, sender?.overdueAt].compactMap { $0 }.max()
            }
            if source.spec.availability != .drain { next.sender?.idleSince = nil }
        } else {
            // Identities show that all nodes can hold copies, also before the source's first report as a sender.
            if sender == nil, volumes.contains(where: { source.volumes.named($0)?.data != nil }) {
                next.sender = SenderStatus(run: 0)
            }
            // swarmd has restarted, and may start tasks before it reports again.
            next.sender?.run = 0
        }
        if source.status.state == .down, !source.status.isUnheard { next.sender?.hasEnded = true }
        return next
    }
}
