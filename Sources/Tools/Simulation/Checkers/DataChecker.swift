import ClusterModel
import ClusterState
import Primitives

/// Follows the content of volumes through moves and takeovers: which node has the data that counts, and what it is.
struct DataChecker {
    private struct Record {
        var owner: NodeID
        /// The writes that the owner must have.
        var writes: [VolumeWrite] = []
        /// The raft index at which the managers learned of the volume.
        var knownSince: UInt64?
        /// The last handover, with the raft index at which it was stored.
        var handover: (transfer: VolumeTransfer, index: UInt64)?
        /// The nodes that have had the volume or a copy.
        var nodes: Set<NodeID>
        /// Nodes that lost the volume while their tasks could be running.
        var unfenced: Set<NodeID> = []
    }

    private var records: [String: Record] = [:]
    /// Volumes without one true content: created twice before the managers knew of either, or removed with their node.
    private var forked: Set<String> = []
    private var removed: Set<NodeID> = []
    /// The raft index at which each task with a volume got its node.
    private var assignments: [TaskID: UInt64] = [:]
    /// The tasks that were assigned when the managers had long known of their volume.
    private var informed: Set<TaskID> = []
    /// Takeovers that operators asked for, which do not wait for the source's tasks to stop.
    var forced: Set<TransferID> = []

    /// The node whose data counts; nil if there is no such node.
    func owner(of name: String) -> NodeID? { record(of: name)?.owner }

    private func record(of name: String) -> Record? {
        forked.contains(name) ? nil : records[name].flatMap { removed.contains($0.owner) ? nil : $0 }
    }

    // MARK: The replicated state

    mutating func note(_ change: StateChange, _ tables: ClusterTables) {
        switch (change.before, change.after) {
        case (.node(let node), nil): removed.insert(node.id)
        case (_, .node(let node)):
            for volume in node.description?.volumes ?? [] {
                records[volume.name]?.nodes.insert(node.id)
                guard let record = records[volume.name], record.owner == node.id else { continue }
                records[volume.name]?.knownSince = record.knownSince ?? tables.index
            }
        case (.task(let old), .task(let new)) where old.nodeID == nil && new.nodeID != nil:
            guard let name = new.spec.container.mounts.first?.folderName else { return }
            assignments[new.id] = tables.index
            if let known = records[name]?.knownSince, NodeHistory.isLongAgo(known, tables) { informed.insert(new.id) }
        default: break
        }
    }

    /// Checks that a move loses no write, and a takeover none up to the time that it names.
    ///
    /// - Parameters:
    ///   - original: the source's writes; nil if its machine is gone.
    ///   - copy: the target's writes.
    ///   - isFenced: whether the source's tasks had the time to stop by themselves.
    mutating func checkHandover(
        of name: String, by transfer: VolumeTransfer, original: [VolumeWrite]?, copy: [VolumeWrite], isFenced: Bool,
        at index: UInt64, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard !forked.contains(name), var record = records[name] else { return }
        guard record.owner == transfer.source, !removed.contains(transfer.target) else {
            if removed.isDisjoint(with: [record.owner, transfer.target]) {
                throw .safety("\(name) is handed over by node \(transfer.source), and is on node \(record.owner)")
            }
            forked.insert(name)
            return
        }
        let writes = original ?? record.writes
        let due = transfer.dataTime.map { time in writes.prefix { $0.time <= time } } ?? writes[...]
        guard copy.starts(with: due) else {
            throw .safety(
                "\(name) is \(transfer.phase) to node \(transfer.target) with \(copy.count) of \(due.count) writes")
        }
        coverage.note(transfer.phase == .takenOver ? .standbyTookOver : .volumeMoved)
        if transfer.phase == .takenOver, !isFenced || forced.contains(transfer.id) {
            record.unfenced.insert(transfer.source)
        }
        (record.owner, record.writes, record.handover) = (transfer.target, copy, (transfer, index))
        records[name] = record
    }

    /// Checks that a takeover waits until the source's tasks have stopped by themselves.
    ///
    /// - Parameter writers: the nodes on which a task runs with the volume, although their daemons could have stopped it.
    func checkFencing(of name: String, by transfer: VolumeTransfer, writers: [NodeID]) throws(Violation) {
        guard let record = record(of: name), !record.unfenced.contains(transfer.source),
            !removed.contains(transfer.source), writers.contains(transfer.source)
        else { return }
        throw .safety("\(name) is \(transfer.phase) while a task on node \(transfer.source) writes to it")
    }

    // MARK: The nodes

    mutating func noteCreation(of name: String, on node: NodeID, by task: TaskID) {
        guard let record = records[name] else {
            records[name] = Record(owner: node, nodes: [node])
            return
        }
        if removed.contains(record.owner) || !informed.contains(task) { forked.insert(name) }
    }

    /// Checks that no task starts on an empty or older volume.
    mutating func checkStart(
        of task: TaskID, with name: String, _ writes: [VolumeWrite], on node: NodeID, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard let record = record(of: name) else {
            if !removed.contains(node) { forked.insert(name) }
            return
        }
        if node != record.owner, let (transfer, index) = record.handover, transfer.phase == .takenOver,
            assignments[task] ?? 0 < index, !writes.isEmpty || record.writes.isEmpty
        {
            // The node has not heard of the takeover yet.
            records[name]?.unfenced.insert(node)
            return
        }
        guard node == record.owner, writes.starts(with: record.writes) else {
            throw .safety(
                "task \(task) starts on node \(node) with \(writes.count) writes in \(name), "
                    + "and node \(record.owner) should have \(record.writes.count)")
        }
        if record.handover != nil { coverage.note(.startedOnHandedOverData) }
    }

    /// Checks that two nodes never write to a volume at the same time, and that a source does not write after a move.
    ///
    /// - Parameters:
    ///   - writes: the volume's content after the write.
    ///   - rivals: other nodes on which a task runs with the volume, although their daemons could have stopped it.
    mutating func checkWrite(
        to name: String, _ writes: [VolumeWrite], on node: NodeID, rivals: [NodeID], _ coverage: CoverageCounter
    ) throws(Violation) {
        guard let record = record(of: name) else { return }
        let transfer = record.handover?.transfer
        guard node == record.owner else {
            if transfer?.source != node || transfer?.phase == .takenOver { return }
            throw .safety("node \(node) writes to \(name), which has moved to node \(record.owner)")
        }
        records[name]?.writes = writes
        if let rival = rivals.first(where: { !record.unfenced.contains($0) && !removed.contains($0) }) {
            throw .safety("tasks on the nodes \(node) and \(rival) write to \(name) at the same time")
        }
        if let transfer, transfer.phase == .takenOver, !record.unfenced.contains(transfer.source) {
            coverage.note(.fencingChecked)
        }
    }

    /// Checks that complete data is deleted only while all of it exists elsewhere. This includes the writes that a
    /// takeover has left behind.
    func checkDeletion(
        of name: String, on node: NodeID, isElsewhere: Bool, _ coverage: CoverageCounter
    ) throws(Violation) {
        guard let record = records[name], record.nodes.isDisjoint(with: removed), !forked.contains(name) else { return }
        guard isElsewhere else { throw .safety("node \(node) deletes writes to \(name) that no other node has") }
        coverage.note(.completeDataDeleted)
    }
}
