import AgentCore
import ClusterModel
import ClusterState
import Consensus
import Primitives

/// A machine's leases. The fence process keeps `holder` while the daemon is down.
struct SimulatedLeases {
    var holder = LeaseHolder()
    var grantor = LeaseGrantor(now: Instant(nanoseconds: 0))
    /// The slots of the containers that the daemon has put under the fence.
    var covered: [TaskID: VolumeTransfer.Slot] = [:]
    /// The request whose answer is awaited.
    var askedAt: Instant?
    var hasStandIn = false
    /// The leases that the leader has called granted since the daemon is down; nil without an answer.
    var confirmed: [LeaseID]?
    var isTicking = false
    /// Other workers reach the machine until this time, although managers do not.
    var bridgedUntil: Microseconds = 0
    /// No other worker reaches the machine until this time, although managers may.
    var partedFromWorkersUntil: Microseconds = 0
}

/// The shell of ``LeaseHolder`` and ``LeaseGrantor``, as `NodeLeases` and `FenceProgram` are on real machines.
extension SimulatedAgent {
    /// Call when the daemon starts, before it restores its tasks.
    func restoreLeases() {
        leases.confirmed = nil
        leases.hasStandIn = true
        leases.grantor = LeaseGrantor(orders: leases.grantor.orders, now: now)
        leases.askedAt = nil
        tellLeases()
    }

    /// Starts renewing once the node has to do with transfers, so that other runs have no events for it.
    func followLeases() {
        guard !leases.isTicking else { return }
        let isGrantor = world.leader?.tables.cluster?.leases.contains { $0.grantor == id } == true
        guard isGrantor || daemon?.volumeOrders?.isEmpty == false else { return }
        leases.isTicking = true
        tickLeases()
    }

    /// Whether a lease limits how long the task runs, with or without the daemon.
    func isUnderLease(_ task: TaskID) -> Bool { leases.covered[task].flatMap { leases.holder.standings[$0] } != nil }

    private func tickLeases() {
        guard !isRetired else { return }
        world.scheduler.after(Int(LeaseLimits.renewalInterval.wholeMilliseconds) * 1000) { [self] in tickLeases() }
        leases.covered = leases.covered.filter { containers[$0.key] != nil }
        let expired = leases.holder.expired(at: now)
        let running = leases.covered.filter { containers[$0.key]?.state == .running }.sorted { $0.key < $1.key }
        for (task, slot) in running where expired.contains(slot) {
            world.trace("the fence of \(description.hostname) kills task \(task)")
            world.coverage.note(.leaseRanOut)
            containers[task]?.state = .exited(137)
            act { $0.onExited(task, ContainerExit(code: 137, finishedAt: wallClock), now: now, wallClock: wallClock) }
        }
        guard
            isGranting && (daemon != nil || !leases.grantor.orders.isEmpty)
                || running.contains(where: { isUnderLease($0.key) })
        else { return }
        askLeader()
        for grantor in Set(leases.holder.orders.compactMap(\.lease.grantor)).sorted() { renew(at: grantor) }
    }

    private func tellLeases() { act { $0.onLeases(leases.holder.standings, now: now, wallClock: wallClock) } }

    /// The delay of a message, in milliseconds.
    private var leaseDelay: ClosedRange<Int> { world.isCalm ? 1...2 : 1...400 }

    private func askLeader() {
        if let askedAt = leases.askedAt, now < askedAt + LeaseLimits.requestTimeout { return }
        guard cutOffUntil <= world.now else { return }
        let sentAt = now
        let request =
            daemon == nil
            ? LeaseRequest()
            : LeaseRequest(held: leases.holder.orders.map(\.lease.id), ended: leases.grantor.ended(at: now))
        for process in world.managers.compactMap(\.process) where !isParted(from: process.id) {
            guard let duties = process.duties else { continue }
            leases.askedAt = sentAt
            process.push(
                .read { [self, weak process] outcome in
                    guard case .success = outcome, let process, !duties.isOver, process.node.term == duties.term else {
                        return
                    }
                    let orders = process.tables.nodes[id] == nil ? nil : duties.leases(request, from: id)
                    later(leaseDelay) { [self] in take(orders, sentAt: sentAt) }
                })
        }
    }

    /// - Parameter orders: nil if the managers refuse the node.
    private func take(_ orders: [LeaseOrder]?, sentAt: Instant) {
        guard leases.askedAt == sentAt else { return }
        leases.askedAt = nil
        guard daemon != nil else {
            leases.confirmed = (orders ?? []).filter { $0.lease.phase == .granted }.map(\.lease.id)
            return leases.holder.onRenewal(by: orders ?? [], sentAt: sentAt)
        }
        if let orders { leases.holder.onAnswer(orders, on: id, sentAt: sentAt) }
        leases.grantor.onAnswer(orders ?? [], on: id)
        tellLeases()
    }

    var reachesWorkers: Bool {
        leases.partedFromWorkersUntil <= world.now && (cutOffUntil <= world.now || world.now < leases.bridgedUntil)
    }

    /// Without the daemon, `GrantorProgram` renews until the machine reboots.
    private var isGranting: Bool { daemon != nil || leases.hasStandIn && !isRetired }

    private func renew(at grantor: NodeID) {
        let sentAt = now
        later(leaseDelay) { [self] in
            guard let peer = world.agents.first(where: { $0.id == grantor }), peer.isGranting, reachesWorkers,
                peer.reachesWorkers
            else { return }
            let time = peer.now
            let ids = peer.leases.grantor.renew(for: id, now: time).filter {
                peer.leases.confirmed?.contains($0) != false
            }
            later(leaseDelay) { [self] in
                leases.holder.onRenewal(of: ids, by: grantor, sentAt: sentAt)
                tellLeases()
            }
        }
    }
}
