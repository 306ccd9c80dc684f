import ClusterModel
import ClusterState
import Placing

/// Disks that go back to a snapshot of a volume, or of its standby copy.
extension Simulation {
    /// Longer than the interval of any standby copy.
    private static let snapshotAge: Microseconds = 10_000_000

    /// In half of the cases, the copy's daemon is down when the source returns.
    func revertSource(of transfer: VolumeTransfer) {
        revert(transfer.source, in: transfer) { [self] in
            guard chance.percent(50), let target = agent(transfer.target) else { return }
            target.crash(isReboot: false)
            scheduler.after(chance.pick(2_000_000...20_000_000)) { target.start() }
        }
    }

    /// The source is lost at the same moment. Only managers that hear the copy's node again can tell.
    func revertCopy(of transfer: VolumeTransfer, outage: Microseconds) {
        guard options.sparesManagers else { return }
        revert(transfer.target, in: transfer) { [self] in
            agent(transfer.source)?.cutOff(until: now + outage)
            agent(transfer.source)?.leases.bridgedUntil = 0
        }
    }

    /// Takes a snapshot, and reboots the node with it later if the managers know of a newer refresh by then.
    private func revert(_ node: NodeID, in transfer: VolumeTransfer, then follow: @escaping () -> Void) {
        let name = transfer.volumes[0]
        guard let machine = agent(node), let snapshot = machine.volumes.folders[name] else { return }
        scheduler.after(Self.snapshotAge) { [self] in
            guard !isCalm, let tables = leader?.tables, machine.session != nil,
                tables.transfers.contains(where: { $0.id == transfer.id && $0.phase == .standby }),
                tables.nodes[transfer.source]?.status.state == .ready,
                let copy = tables.nodes[transfer.target]?.copy(for: transfer), copy.refreshes > snapshot.refreshes,
                let present = machine.volumes.folders[name], present.identity == snapshot.identity
            else { return }
            trace("\(name) on \(machine.description.hostname) goes back to \(snapshot.content)")
            coverage.note(.dataDiskReverted)
            badDay.hasBegun = true
            machine.crash(isReboot: true)
            facts.lost[node, default: []].append(present)
            machine.volumes.folders[name] = snapshot
            machine.volumes.folders[name]?.isFromSnapshot = true
            scheduler.after(chance.pick(100_000...2_000_000)) { machine.start() }
            follow()
        }
    }

    func checkPromotion(of copy: SimulatedVolumes.Folder, by transfer: TransferID) {
        guard copy.isFromSnapshot, !facts.requested.contains(transfer) else { return }
        fail(Violation.safety("a copy of \(copy.volume.name) that has gone back in time takes over unasked"))
    }
}
