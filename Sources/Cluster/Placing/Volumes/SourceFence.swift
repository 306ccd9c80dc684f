public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// Whether tasks on a node that is out of reach have certainly stopped.
public enum SourceFence: Hashable, Sendable {
    /// The node enforces no lease for some of them. Only `stop-after` stops those.
    case unleased
    /// A lease has not ended yet.
    case pending
    /// The grantor of a lease is out of reach too, and may be renewing it.
    case unreachable(NodeID)
    case stopped

    /// Why waiting does not help; nil if it does.
    public func obstacle(in tables: ClusterTables) -> String? {
        guard case .unreachable(let grantor) = self else { return nil }
        let name = tables.nodes[grantor]?.hostname ?? "\(grantor)"
        return "node \(name), which has the standby copy, is down too, and the task runs on if the two reach each other"
    }
}

extension ClusterTables {
    var leases: [WriterLease] { cluster?.leases ?? [] }

    /// The fence around the tasks of `slots` on a node, and around other leased tasks that use `volumes` there.
    public func fence(of node: NodeID, slots: [VolumeTransfer.Slot], volumes: [String] = []) -> SourceFence {
        let found = leases.filter {
            $0.node == node && (slots.contains($0.slot) || $0.volumes.contains(where: volumes.contains))
        }
        let open = found.filter(isOpen)
        if nodes[node]?.status.state != .ready, let grantor = open.compactMap(\.grantor).first(where: isOutOfReach) {
            return .unreachable(grantor)
        }
        if !open.isEmpty { return .pending }
        let enforced = found.filter(\.isAcknowledged).map(\.slot)
        return !enforced.isEmpty && slots.allSatisfy(enforced.contains) ? .stopped : .unleased
    }

    /// Whether a task must not start yet, because a lost node may still write to its data under a lease. This holds
    /// however the task got its volumes. A node that is up reports the end of its tasks instead.
    public func awaitsLease(_ task: ClusterTask) -> Bool { awaitedLease(of: task) != nil }

    /// Why a prepared task does not start; nil unless it waits for a lost node. Its own node does not know that.
    public func leaseWait(of task: ClusterTask) -> String? {
        guard task.desiredState <= .running, task.status.state == .ready else { return nil }
        guard let lease = awaitedLease(of: task) else { return lostPredecessor(of: task)?.awaited.text }
        let holder = nodes[lease.node].map { "node \($0.hostname)" } ?? "a removed node"
        let text = "waiting for the lease of \(holder) to end: the former task may still write there"
        guard let grantor = lease.grantor, isOutOfReach(grantor), let name = nodes[grantor]?.hostname else {
            return text
        }
        return text
            + ". Node \(name) may be renewing it: bring it back, or run \(Remedy.removeNode(name)) if it is gone"
    }

    private func awaitedLease(of task: ClusterTask) -> WriterLease? {
        guard task.slot > 0, task.status.state < .starting else { return nil }
        let slot = VolumeTransfer.Slot(of: task)
        return leases.first { lease in
            guard lease.node != task.nodeID, isOpen(lease),
                lease.phase == .revoked || nodes[lease.node]?.status.state != .ready
            else { return false }
            let names = task.volumeBindings.map(\.volume)
            // A service that was created after the handover is not among its slots.
            let isHeir = handovers(of: lease).contains {
                $0.slots.contains(slot) || $0.target == task.nodeID && $0.volumes.contains(where: names.contains)
            }
            if lease.slot == slot || isHeir { return true }
            // Only the names tell that a removed node ran another service on the data, such as this one before a rename.
            return nodes[lease.node] == nil && names.contains(where: lease.volumes.contains)
        }
    }

    /// Whether a task may still run under the lease. Only a revoked one is closed early, because that keeps holding
    /// successors back if its node returns before they start.
    private func isOpen(_ lease: WriterLease) -> Bool {
        lease.phase == .granted || lease.phase == .revoked && !isSurrendered(lease)
    }

    /// Whether the lease's node has gone on purpose, and has proved by its last refresh that the tasks have ended.
    func isSurrendered(_ lease: WriterLease) -> Bool {
        guard let node = nodes[lease.node], node.status.state == .down, !node.status.isUnheard,
            node.description?.restoredAt == nil,
            // The node's next swarmd may start a task that has not run yet.
            !tasks(in: lease.slot).contains(where: { $0.nodeID == node.id && $0.status.state < .running })
        else { return false }
        return transfers.contains { transfer in
            guard transfer.source == node.id, transfer.slots.contains(lease.slot), let run = transfer.sender?.run,
                run != 0, transfer.volumes.allSatisfy({ node.volumes.named($0)?.sender?.run == run })
            else { return false }
            // A takeover has `keptAs` only after that refresh, whose mark ends with the copy.
            if transfer.phase == .takenOver { return transfer.keptAs != nil }
            return transfer.phase == .standby && nodes[transfer.target]?.copy(for: transfer)?.lastOfRun == run
        }
    }

    /// The transfers that have taken the lease's volumes away from its node.
    func handovers(of lease: WriterLease) -> [VolumeTransfer] {
        transfers.filter {
            $0.source == lease.node && $0.phase.isHandedOver && $0.volumes.contains(where: lease.volumes.contains)
        }
    }

    fileprivate func isOutOfReach(_ node: NodeID) -> Bool { nodes[node].map { $0.status.state != .ready } ?? false }
}

extension Cluster {
    /// Takes a user's word that a lost node does not renew its leases at grantors that are lost too.
    ///
    /// - Parameter volumes: the volumes concerned; nil for all of the node.
    public mutating func overruleLeases(of node: NodeID, volumes: [String]? = nil, in tables: ClusterTables) {
        guard tables.nodes[node]?.status.state != .ready else { return }
        for (index, lease) in leases.enumerated() where lease.node == node && lease.phase != .ended {
            guard let grantor = lease.grantor, tables.isOutOfReach(grantor),
                volumes?.contains(where: lease.volumes.contains) ?? true
            else { continue }
            leases[index].grantor = nil
            leases[index].phase = .revoked
        }
    }
}

extension TransferPass {
    /// Whether the tasks on the transfer's lost source have certainly stopped, and their services wait for it no longer.
    ///
    /// - Parameter patience: the wait for tasks without a lease.
    mutating func hasSourceStopped(_ transfer: VolumeTransfer, patience: Duration, since: Timestamp) -> Bool {
        switch tables.fence(of: transfer.source, slots: transfer.slots, volumes: transfer.volumes) {
        case .pending, .unreachable: return false
        case .unleased: return hasPassed(patience, since: max(since.past(at: now), steadySince))
        case .stopped:
            let isExplicit = transfer.slots.contains { tables.services[$0.service]?.spec.statesDisconnect == true }
            return !isExplicit || hasPassed(patience, since: since)
        }
    }
}

extension ServiceSpec {
    public var statesDisconnect: Bool { Disconnect.allCases.contains { $0.duration(in: labels) != nil } }
}
