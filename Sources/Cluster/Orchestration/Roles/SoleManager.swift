public import ClusterModel
public import ClusterState
import Placing
public import Primitives

/// Restarts a cluster with a single manager, from the state of a surviving manager or a backup.
///
/// The cluster keeps its id, authority, tokens, services, tasks, networks, secrets and workers. The lost managers
/// become workers, and their raft ids are revoked. The remaining manager gets a new raft id too, so that messages from
/// former peers that come back reach no member.
public struct SoleManager: Sendable {
    public let tables: ClusterTables

    public init(_ tables: ClusterTables) {
        self.tables = tables
    }

    /// The managers other than `node`, which are lost, ordered by id.
    public func lost(besides node: NodeID?) -> [Node] {
        tables.nodes.sorted.filter { $0.id != node && ($0.manager != nil || $0.spec.role == .manager) }
    }

    /// The changes of the recovery, as one transaction.
    ///
    /// - Parameter node: the remaining manager; it is created if the state does not contain it.
    private func transaction(staying node: Node, at now: Timestamp) -> Transaction {
        var changes: [Change] = []
        if var cluster = tables.cluster, let manager = node.manager {
            // The new raft id is random, so it also serves as the new lineage.
            cluster.lineage = manager.raftID
            cluster.reopenLeases()
            if tables.nodes[node.id] == nil { cluster.awaited = tables.awaitedAfterRestore }
            changes.append(.update(.cluster(cluster), bySpec: false))
        }
        if let stored = tables.nodes[node.id] {
            var changed = stored
            changed.spec.role = .manager
            changed.manager = node.manager
            changes.append(.update(.node(changed), bySpec: true))
        } else {
            changes.append(.create(.node(node)))
        }
        for var other in lost(besides: node.id) {
            other.spec.role = .worker
            other.manager = nil
            changes.append(.update(.node(other), bySpec: true))
        }
        return Transaction(changes, time: now)
    }

    /// Marks workers as disconnected unless they are sure to find the manager, so that they keep their tasks until an
    /// operator gives them its address.
    ///
    /// Workers try the managers' last known addresses. A survivor's state has those; a backup may not, since workers
    /// forget managers that have left in the meantime.
    private func stranded(by node: Node, at now: Timestamp) -> [Change] {
        let nodes = tables.nodes.sorted
        // A manager that restores a backup is a new node.
        let isSurvivor = tables.nodes[node.id] != nil
        if isSurvivor, nodes.contains(where: { $0.manager?.address == node.manager?.address }) { return [] }
        return nodes.compactMap { worker in
            guard worker.id != node.id, worker.spec.role == .worker, worker.manager == nil, worker.status.state != .down
            else {
                return nil
            }
            var status = worker.status
            status.state = .disconnected
            status.cause = nil
            status.message =
                "it may not know this manager's address: if it does not return, \(Remedy.rejoin) on it"
            status.since = now
            return .observeNode(worker.id, status, nil)
        }
    }

    /// The state from which the cluster continues.
    ///
    /// - Parameter volumes: those on the machine, if it restores a backup.
    /// - Throws: ``Failure`` if the state refuses the changes.
    public func successor(staying node: Node, volumes: [NodeVolume] = [], at now: Timestamp) throws(Failure)
        -> ClusterTables
    {
        guard tables.cluster != nil else {
            throw Failure(.failedPrecondition, "there are no settings of a cluster in this state: nothing can be kept")
        }
        var successor = tables
        let outdated = tables.nodes[node.id] == nil ? tables.reportsOutdated(byRestoreAt: now) : []
        // There may be more workers than fit in one transaction.
        let observations = [outdated, stranded(by: node, at: now)].flatMap { changes in
            TransactionPacker.transactions(of: changes.map { [$0] }, at: now)
        }
        func apply(_ transactions: [Transaction]) throws(Failure) {
            for transaction in transactions {
                if case .failure(let refusal) = successor.apply(transaction, at: successor.index + 1) {
                    throw Failure(refusal)
                }
            }
        }
        // The node that has restored the cluster is known by the time of its creation.
        let createdAt = outdated.isEmpty ? now : tables.timeOfRestore(at: now)
        try apply([transaction(staying: node, at: createdAt)] + observations)
        let claims = successor.changes(
            claiming: volumes.bounded, for: node, lost: lost(besides: node.id).map(\.id), at: now)
        try apply(TransactionPacker.transactions(of: claims.map { [$0] }, at: now))
        return successor
    }
}
