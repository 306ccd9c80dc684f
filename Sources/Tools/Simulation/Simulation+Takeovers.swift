import ClusterModel
import ClusterState
import Placing
import Primitives

/// Faults that hit a running database once its standby copy is complete, and outlast its lease. No operator steps in.
extension Simulation {
    private enum SourceLoss: CaseIterable {
        case cutOff
        /// The copy's node still renews the lease, so the leader's own count ends too early.
        case cutOffFromManagers
        /// The leader renews the lease last, so the count of the copy's node ends too early.
        case cutOffFromWorkersFirst
        case shutdown, shutdownWithoutRefresh
        /// Only the fence process renews the lease.
        case daemonAway
        /// The managers send the next task before they hear that the data is gone.
        case diskLostAtRestart
        case diskReverted, cutOffWithRevertedCopy
    }

    private static let interval: Microseconds = 2_000_000
    private static let lease = Int(LeaseLimits.duration.wholeMilliseconds) * 1000
    /// Long enough for the managers to give the node up, and for both counts of its lease to end.
    private static let outage = 3 * lease

    func planSourceLoss(after delay: Microseconds = 0) {
        scheduler.after(delay + Self.interval) { [self] in
            if isCalm { return }
            guard let tables = leader?.tables, let transfer = chance.pick(tables.transfers), transfer.phase == .standby,
                tables.nodes[transfer.target]?.copy(for: transfer)?.dataTime != nil,
                let source = agent(transfer.source),
                source.writers.contains(where: { source.isUnderLease($0.task) }),
                let loss = chance.pick(SourceLoss.allCases)
            else { return planSourceLoss() }
            trace("agent \(source.description.hostname), the source of a standby copy: \(loss)")
            inflict(loss, on: source, of: transfer)
            planSourceLoss(after: Self.outage)
        }
    }

    private func inflict(_ loss: SourceLoss, on source: SimulatedAgent, of transfer: VolumeTransfer) {
        switch loss {
        case .cutOff, .cutOffFromManagers:
            source.cutOff(until: now + Self.outage)
            source.leases.bridgedUntil = loss == .cutOff ? 0 : now + Self.outage
        case .cutOffFromWorkersFirst:
            let end = now + Self.outage
            source.leases.partedFromWorkersUntil = end
            scheduler.after(Self.lease) { [self] in if !isCalm { source.cutOff(until: end) } }
        case .daemonAway:
            source.crash(isReboot: false)
            scheduler.after(Self.outage + Self.lease) { source.start() }
        case .shutdown: source.shutDown(for: Self.outage)
        case .shutdownWithoutRefresh:
            source.leases.partedFromWorkersUntil = now + Self.outage
            scheduler.after(Self.interval) { [self] in if !isCalm { source.shutDown(for: Self.outage) } }
        case .diskReverted: revertSource(of: transfer)
        case .cutOffWithRevertedCopy: revertCopy(of: transfer, outage: Self.outage)
        case .diskLostAtRestart:
            guard source.endContainer() else { return }
            scheduler.after(chance.pick(0...300_000)) { [self] in if !isCalm { loseDataDisk(of: source) } }
        }
    }
}
