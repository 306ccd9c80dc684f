public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// The leader's part in ``WriterLease``s: offers, renews, revokes and ends them.
///
/// It lasts for one term and uses only the monotonic clock. Earlier leaders may have renewed any lease until this one
/// first saw it, so each counts in full from then.
public struct LeaseKeeper: Sendable {
    private struct Tenant: Hashable {
        let node: NodeID
        let slot: VolumeTransfer.Slot
    }

    private struct Notes {
        var renewedAt: Instant
        var hasGrantor = false
        var isHeld = false
        /// The last renewal came from swarmd. The fence process names no leases in its requests.
        var hasDaemon = false
        /// The tasks have ended since swarmd's last renewal.
        var isIdle = false
        var hasEndedAtGrantor = false
        var nodeDownSince: Instant?
        var grantorRemovedSince: Instant?
    }

    private var notes: [LeaseID: Notes] = [:]
    private var lastRequests: [NodeID: Instant] = [:]
    private var nextReview = Instant(nanoseconds: 0)

    public init() {}

    /// Renews the node's granted leases.
    ///
    /// - Parameter tables: the state after a majority has confirmed this leader, later than the request arrived.
    /// - Returns: the leases that the node holds or grants, oldest first.
    public mutating func onRequest(
        _ request: LeaseRequest, from node: NodeID, _ tables: ClusterTables, now: Instant
    ) -> [LeaseOrder] {
        lastRequests[node] = now
        let leases = tables.leases.filter { $0.node == node || $0.grantor == node && $0.phase != .ended }
        for lease in leases {
            var note = notes[lease.id] ?? Notes(renewedAt: now)
            if lease.node == node, lease.phase == .granted {
                note.renewedAt = now
                note.hasDaemon = !request.held.isEmpty
                note.isIdle = !note.hasDaemon && (note.isIdle || request.idle.contains(lease.id))
                if request.held.contains(lease.id) { note.isHeld = true }
            }
            if lease.grantor == node, request.ended.contains(lease.id) { note.hasEndedAtGrantor = true }
            notes[lease.id] = note
        }
        return leases.map {
            let grantor = $0.grantor.flatMap { tables.nodes[$0]?.contact }
            var order = LeaseOrder(
                lease: $0, grantorAddress: grantor?.address ?? "", grantorPrivateAddress: grantor?.privateAddress ?? "")
            if grantor?.isBehindNAT == true, let holder = tables.nodes[$0.node], holder.manager == nil {
                order.holderAddress = holder.agentAddress ?? ""
            }
            return order
        }
    }

    /// The cluster with its leases advanced; nil if nothing changes.
    public mutating func review(_ tables: ClusterTables, now: Instant, random: inout SeededRandom) -> Cluster? {
        guard now >= nextReview, var cluster = tables.cluster else { return nil }
        nextReview = now + LeaseLimits.reviewInterval
        lastRequests = lastRequests.filter { now < $0.value + LeaseLimits.silence }
        let ids = Set(cluster.leases.map(\.id))
        notes = notes.filter { ids.contains($0.key) }
        let stored = Dictionary(grouping: cluster.leases) { Tenant(node: $0.node, slot: $0.slot) }
        var sending: [Tenant: [VolumeTransfer]] = [:]
        for transfer in cluster.transfers where transfer.phase.isSending {
            for slot in tables.writingSlots(of: transfer) {
                sending[Tenant(node: transfer.source, slot: slot), default: []].append(transfer)
            }
        }
        var leases: [WriterLease] = []
        for tenant in Set(stored.keys).union(sending.keys).sorted(by: { ($0.node, $0.slot) < ($1.node, $1.slot) }) {
            let transfers = sending[tenant] ?? []
            let own = (stored[tenant] ?? []).map { advanced($0, transfers, tables, now) }
            leases += replaced(own, of: tenant, transfers, tables, &random)
        }
        let transfers = cluster.transfers.map { aged($0, tables) }
        guard leases != cluster.leases || transfers != cluster.transfers
        else {
            return nil
        }
        (cluster.leases, cluster.transfers) = (leases, transfers)
        return cluster
    }

    /// Records that a copy has become too old while its source ran on without swarmd, which would have reported that.
    private func aged(_ transfer: VolumeTransfer, _ tables: ClusterTables) -> VolumeTransfer {
        guard transfer.phase.isSending, tables.nodes[transfer.source]?.status.isUnheard == true else { return transfer }
        // Of several services on the volumes, the one that has written longest counts.
        let writers = tables.leases.filter { $0.node == transfer.source && transfer.slots.contains($0.slot) }
            .compactMap { notes[$0.id] }.filter { !$0.isIdle }
        guard let note = writers.max(by: { $0.renewedAt < $1.renewedAt }), !note.hasDaemon,
            let since = note.nodeDownSince, note.renewedAt > since,
            let dataTime = tables.nodes[transfer.target]?.copy(for: transfer)?.dataTime,
            tables.shortfall(of: transfer) == nil
        else { return transfer }
        var next = transfer
        next.sender?.overdueAt = dataTime + (note.renewedAt - since)
        return tables.shortfall(of: next) == .tooOld ? next : transfer
    }

    // MARK: Phases

    private mutating func advanced(
        _ lease: WriterLease, _ transfers: [VolumeTransfer], _ tables: ClusterTables, _ now: Instant
    ) -> WriterLease {
        var note = notes[lease.id] ?? Notes(renewedAt: now)
        note.nodeDownSince = tables.nodes[lease.node]?.status.state == .down ? note.nodeDownSince ?? now : nil
        if let grantor = lease.grantor, tables.nodes[grantor] == nil, note.grantorRemovedSince == nil {
            note.grantorRemovedSince = now
        }
        // An overruled grantor may be renewing without its swarmd, until it next asks the leader.
        if note.hasGrantor, lease.grantor == nil { note.renewedAt = now + LeaseLimits.requestTimeout }
        note.hasGrantor = lease.grantor != nil
        notes[lease.id] = note
        var next = lease
        if note.isHeld { next.isAcknowledged = true }
        switch lease.phase {
        case .granted: if isForfeited(lease, note, transfers, tables, now) { next.phase = .revoked }
        case .revoked: if hasEnded(lease, note, now) { next.phase = .ended }
        case .ended: break
        }
        return next
    }

    /// Decides only about availability: revoking a lease is safe at any time.
    private func isForfeited(
        _ lease: WriterLease, _ note: Notes, _ transfers: [VolumeTransfer], _ tables: ClusterTables, _ now: Instant
    ) -> Bool {
        guard let node = tables.nodes[lease.node] else { return true }
        if node.status.state == .ready { return false }
        if !tables.handovers(of: lease).isEmpty || tables.runsElsewhere(lease.slot, than: node.id) { return true }
        if tables.isChosenAway(lease) { return true }
        guard let since = note.nodeDownSince else { return false }
        let labels = tables.services[lease.slot.service]?.spec.labels ?? [:]
        if let wait = Disconnect.replaceAfter.duration(in: labels), now - since < wait - lease.expiry { return false }
        if now >= note.renewedAt + LeaseLimits.silence || tables.isSurrendered(lease) { return true }
        // The machine is alive. Without swarmd it refreshes no copy, so a takeover would lose confirmed writes.
        let isExplicit = tables.services[lease.slot.service]?.spec.statesDisconnect == true
        if node.status.isUnheard, !note.hasDaemon, !note.isIdle, !isExplicit { return false }
        // Its tasks are killed only for a copy that can take over, and not while they shut down.
        let hasCopy = transfers.contains { transfer in
            guard let target = tables.nodes[transfer.target], target.copy(for: transfer)?.dataTime != nil else {
                return false
            }
            return target.isAvailable && tables.shortfall(of: transfer) == nil
                && target.imageObstacle(to: transfer) == nil
        }
        // After a farewell, only the refresh that follows the tasks' end leaves a copy without a shortfall.
        let isOver = node.status.isUnheard || transfers.allSatisfy { $0.sender?.hasEnded == true }
        return hasCopy && isOver && (lease.grantor == nil || now >= since + LeaseLimits.restartTime)
    }

    private func hasEnded(_ lease: WriterLease, _ note: Notes, _ now: Instant) -> Bool {
        if !isMutant("LEADER_LEASE_IGNORED"), now < note.renewedAt + lease.expiry { return false }
        if !isMutant("GRANTOR_LEASE_IGNORED"), lease.grantor != nil, !note.hasEndedAtGrantor {
            // A removed node stops granting when the managers refuse it, and cannot report that.
            return note.grantorRemovedSince.map { now >= $0 + LeaseLimits.silence + lease.expiry } ?? false
        }
        return true
    }

    // MARK: Offers

    /// The tenant's leases without those that it no longer needs, and with a new one if its terms have changed.
    private func replaced(
        _ stored: [WriterLease], of tenant: Tenant, _ transfers: [VolumeTransfer], _ tables: ClusterTables,
        _ random: inout SeededRandom
    ) -> [WriterLease] {
        // The node may use any lease from the last one that it has acknowledged on.
        let leases = Array(stored[(stored.lastIndex(where: \.isAcknowledged) ?? 0)...])
        guard tables.nodes[tenant.node]?.status.state == .ready else {
            let isGone = tables.nodes[tenant.node] == nil || tables.services[tenant.slot.service] == nil
            return isGone && transfers.isEmpty && leases.allSatisfy { $0.phase == .ended } ? [] : leases
        }
        let alive = tables.tasks(in: tenant.slot).filter { $0.nodeID == tenant.node && !$0.status.state.isTerminal }
        let hasLeft = !alive.contains(where: \.isActive) && tables.runsElsewhere(tenant.slot, than: tenant.node)
        guard !hasLeft, var wanted = terms(of: tenant, transfers, tables), tables.handovers(of: wanted).isEmpty else {
            // Tasks that have lost their volumes stay fenced until they have ended.
            let isOusted = hasLeft || leases.contains { !tables.handovers(of: $0).isEmpty }
            return isOusted && !alive.isEmpty ? leases : []
        }
        if let last = leases.last, last.phase == .granted {
            let isSame =
                (last.grantor, last.duration, last.volumes) == (wanted.grantor, wanted.duration, wanted.volumes)
            if isSame || !last.isAcknowledged { return leases }
        }
        guard lastRequests[tenant.node] != nil else { return leases }
        wanted.id = LeaseID(using: &random)
        return leases.filter { $0.isAcknowledged || $0.phase != .ended } + [wanted]
    }

    /// The lease that the tenant should have, without an id; nil if its volumes have no standby copy.
    private func terms(of tenant: Tenant, _ transfers: [VolumeTransfer], _ tables: ClusterTables) -> WriterLease? {
        let specs = transfers.flatMap(\.slots).compactMap { tables.services[$0.service]?.spec }
        let protected = specs.filter { $0.standbyInterval != nil }
        guard let stop = protected.compactMap({ $0.disconnect(.stopAfter) }).min(),
            let replace = protected.compactMap({ $0.disconnect(.replaceAfter) }).max()
        else { return nil }
        let reachable = transfers.filter { tables.nodes[$0.target].map { $0.status.state != .down } ?? false }
        let best = reachable.first { tables.nodes[$0.target]?.copy(for: $0)?.dataTime != nil } ?? reachable.first
        // An explicit `stop-after` asks for a stop without managers.
        let needsManagers = specs.contains { Disconnect.stopAfter.duration(in: $0.labels) != nil }
        let grantor = needsManagers ? nil : best?.target
        var lease = WriterLease(
            id: LeaseID(value: 0), node: tenant.node, slot: tenant.slot,
            volumes: Set(transfers.flatMap(\.volumes)).sorted(), grantor: grantor,
            duration: grantor == nil ? max(replace, stop + LeaseLimits.stopTime) : LeaseLimits.duration)
        if !needsManagers, let target = (best ?? transfers.first)?.target, tables.needsRebootLease(from: target) {
            (lease.grantor, lease.duration) = (target, LeaseLimits.rebootDuration)
        }
        return lease
    }
}

extension ClusterTables {
    /// The transfer's slots, and those whose tasks are still stopping on its volumes, as a removed service's are.
    fileprivate func writingSlots(of transfer: VolumeTransfer) -> Set<VolumeTransfer.Slot> {
        guard let source = nodes[transfer.source], !isMutant("STOPPING_TASK_UNLEASED") else {
            return Set(transfer.slots)
        }
        let stopping = tasks(on: source.id).filter { task in
            !task.isActive && !task.isGone && task.slot > 0 && !task.isOfJob
                && volumeNames(of: task, on: source).contains(where: transfer.volumes.contains)
        }
        return Set(transfer.slots + stopping.map(VolumeTransfer.Slot.init))
    }

    /// Whether a task of the slot is to run on another node.
    fileprivate func runsElsewhere(_ slot: VolumeTransfer.Slot, than node: NodeID) -> Bool {
        slot.number > 0 && tasks(in: slot).contains { $0.desiredState == .running && $0.nodeID ?? node != node }
    }
}
