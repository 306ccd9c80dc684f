import ClusterModel
import ClusterState
import Primitives

/// Checks replicas that have volumes of their own, and no `x-sticky`. Each keeps its data, except in the cases of "A volume
/// for each replica" in docs/data/volumes.md. ``DataChecker`` follows sticky replicas.
struct ReplicaChecker {
    /// The data that a replica last ran on at one mount.
    struct Home {
        var node: NodeID
        let volume: String
        var content: WriteHistory
        /// When the task that ran on it was placed.
        var placedAt: Microseconds
        /// The raft index from which the data has been on the node; nil after the restore of an earlier backup.
        var since: UInt64?
        /// A task was sent elsewhere for a reason, so the replica's next start is there, even if another task makes it.
        var isLeft = false
    }

    private struct Placement {
        let time: Microseconds
        /// The origins of the data that the managers had no reason to leave.
        var kept: Set<WriteHistory.Write> = []
    }

    private struct Attempt: Hashable {
        let service: ServiceID
        let version: UInt64
        let node: NodeID
    }

    /// The failures of a version after which the manual lets it leave a node. One refusal is enough too.
    private static let mostFailures = 5

    private(set) var homes: [String: Home] = [:]
    private var placements: [TaskID: Placement] = [:]
    private var failures: [Attempt: Int] = [:]
    private var index: UInt64 = 0

    mutating func note(_ changes: [StateChange], _ tables: ClusterTables) {
        index = tables.index
        for change in changes {
            switch (change.before, change.after) {
            case (.task(let old), .task(let task)) where old.status.state != task.status.state:
                guard task.spec.isLooseReplica, let node = task.nodeID else { continue }
                let count = [.failed: 1, .rejected: Self.mostFailures][task.status.state] ?? 0
                failures[Attempt(service: task.serviceID, version: task.serviceVersion, node: node), default: 0] +=
                    count
            case (.cluster(let old), .cluster(let cluster)):
                for transfer in cluster.transfers
                where transfer.phase.isHandedOver
                    && old.transfers.contains(where: { $0.id == transfer.id && !$0.phase.isHandedOver })
                {
                    for (database, home) in homes
                    where home.node == transfer.source && transfer.volumes.contains(home.volume) {
                        homes[database]?.node = transfer.target
                        homes[database]?.since = index
                    }
                }
            default: break
            }
        }
    }

    mutating func noteRestore(of backup: ClusterTables) {
        for (database, home) in homes where !NodeHistory.isLongAgo(home.since, backup) { homes[database]?.since = nil }
    }

    mutating func noteWrite(of writer: DataChecker.Writer) {
        guard let home = homes[writer.database], home.node == writer.node, writer.content.contains(home.content) else {
            return
        }
        homes[writer.database]?.content = writer.content
    }

    /// Two tasks of a replica may overlap, each on an anonymous volume of its own. The one that runs on has its data.
    ///
    /// - Parameter volume: the name of the survivor's volume; nil if it is on another node, which may be a lost one.
    mutating func noteEnd(of ended: DataChecker.Writer, outlivedBy survivor: DataChecker.Writer, on volume: String?) {
        guard let home = homes[ended.database], home.content.origin == ended.content.origin,
            survivor.content.origin != ended.content.origin
        else { return }
        homes[ended.database] = volume.map {
            Home(node: survivor.node, volume: $0, content: survivor.content, placedAt: home.placedAt, since: home.since)
        }
    }

    /// - Parameter tables: the state in which the leader gives the task its node.
    mutating func notePlacement(of task: ClusterTask, in tables: ClusterTables, at now: Microseconds) {
        var placement = Placement(time: now)
        let own = task.dataMounts.compactMap { homes[$0.database] }
        // No task can reach volumes on two nodes.
        if Set(own.map(\.node)).count == 1 {
            placement.kept = Set(own.filter { !mayLeave($0, task, tables) }.map(\.content.origin))
        }
        placements[task.id] = placement
        for mount in task.dataMounts {
            guard let home = homes[mount.database], home.node != task.nodeID,
                !placement.kept.contains(home.content.origin)
            else { continue }
            homes[mount.database]?.isLeft = true
        }
    }

    /// A program that first writes when it stops does so after its successor was placed. That task must get the data if
    /// its node has reported it, and is ready. The exceptions are a slot with other data from a task on a lost node,
    /// and one of several replicas that changes nodes.
    ///
    /// - Parameter tables: the state in which the leader lets the prepared task start.
    mutating func noteRelease(of task: ClusterTask, in tables: ClusterTables) {
        for home in task.dataMounts.compactMap({ homes[$0.database] }) {
            guard let node = tables.nodes[home.node], node.status.state == .ready,
                node.description?.volumes?.named(home.volume) != nil,
                task.volumeBindings.allSatisfy({ $0.volume == home.volume }),
                home.node == task.nodeID || tables.services[task.serviceID]?.spec.mode == .replicated(1)
            else { continue }
            placements[task.id]?.kept.insert(home.content.origin)
        }
    }

    private func mayLeave(_ home: Home, _ task: ClusterTask, _ tables: ClusterTables) -> Bool {
        guard home.since != nil, !home.isLeft, let node = tables.nodes[home.node],
            node.description?.volumes?.named(home.volume) != nil,
            task.volumeBindings.allSatisfy({ $0.choice == nil })
        else { return true }
        let attempt = Attempt(service: task.serviceID, version: task.serviceVersion, node: node.id)
        if failures[attempt, default: 0] >= Self.mostFailures { return true }
        if node.status.state == .down, node.status.cause != .shutDown { return true }
        // Several replicas with only anonymous volumes do not wait for them, and a rebalance leaves them behind.
        let isUnnamed = task.spec.volumeName == nil && tables.services[task.serviceID]?.spec.mode != .replicated(1)
        if isUnnamed, task.preferredNode != nil, task.preferredNode != node.id { return true }
        if node.status.state == .ready, node.spec.availability == .active { return false }
        if isUnnamed { return true }
        // No run lasts for the ten minutes after which the wait ends.
        return !tables.tasks(of: task.serviceID).contains { other in
            guard other.slot != task.slot, other.desiredState <= .running,
                let node = other.nodeID.flatMap({ tables.nodes[$0] })
            else { return false }
            return node.status.state == .ready && node.spec.availability == .active
        }
    }

    /// - Parameters:
    ///   - volume: the name on the node.
    ///   - isIntact: whether the home's disk still has the data under its name.
    mutating func checkStart(
        of writer: DataChecker.Writer, on volume: String, isIntact: (Home) -> Bool, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard let placement = placements[writer.task] else { throw .safety("no leader has placed task \(writer.task)") }
        var since: UInt64? = index
        if let home = homes[writer.database] {
            // A lost node starts a task that has been replaced since.
            if placement.time < home.placedAt { return }
            if writer.content.contains(home.content) {
                coverage.note(.replicaKeptData)
                if home.node == writer.node { since = home.since ?? index }
            } else if placement.kept.contains(home.content.origin), !home.content.writes.isEmpty, isIntact(home) {
                throw .safety(
                    "the replica \(writer.database) leaves \(home.content) on node \(home.node) without a reason: task "
                        + "\(writer.task) starts on node \(writer.node) with \(writer.content)")
            } else {
                coverage.note(.replicaLeftData)
            }
        }
        homes[writer.database] = Home(
            node: writer.node, volume: volume, content: writer.content, placedAt: placement.time, since: since)
    }
}
