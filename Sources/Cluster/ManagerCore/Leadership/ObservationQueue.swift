import ClusterModel
import ClusterState
import DequeModule
import Primitives

/// Agent reports that are not in the log yet: the newest per task and node, in order of first arrival.
///
/// Reports that a task is being prepared are delayed briefly: nothing acts on them, and most tasks have started by
/// then. Errors are not delayed, nor is the `ready` report that lets a task's predecessor stop.
///
/// Progress reports, such as the bytes of a pull, are rate-limited: the more tasks send them, the less often each is
/// written.
struct ObservationQueue {
    private enum Subject: Hashable {
        case task(TaskID)
        case node(NodeID)
    }

    private var order: Deque<Subject> = []
    private var newest: [Subject: Change] = [:]
    /// Subjects of the batch in flight.
    private var underWay: Set<Subject> = []
    /// Subjects whose report is delayed: in `newest` but not in `order`.
    private var resting: Set<Subject> = []
    /// Subjects delayed in the current turn and in the previous one. A turn lasts `preparationReportDelay`.
    private var restingSince: (thisTurn: [Subject], lastTurn: [Subject]) = ([], [])
    private var nextTurn = Instant(nanoseconds: 0)
    /// Subjects whose only pending report is progress: in `newest`, but not in `order` or `resting`.
    private var progressing: Set<Subject> = []
    /// The same in order of arrival. Entries that have left `progressing` are skipped.
    private var progressOrder: Deque<Subject> = []
    private var nextProgressTurn = Instant(nanoseconds: 0)
    /// Reduced after a batch that was too large.
    private var batchLimit = StateLimits.changesPerTransaction

    /// Whether there is nothing to write now.
    var isEmpty: Bool { order.isEmpty }
    var count: Int { order.count }

    /// - Parameter isAwaited: whether the task's predecessor keeps running until the task is `ready`.
    mutating func add(_ changes: [Change], isAwaited: (TaskID) -> Bool = { _ in false }) {
        for change in changes {
            guard let subject = Self.subject(of: change) else { continue }
            let older = newest[subject]
            let newer = older.map { Self.merged($0, change) } ?? change
            newest[subject] = newer
            if Self.isProgress(newer) {
                if older == nil, progressing.insert(subject).inserted { progressOrder.append(subject) }
                continue
            }
            let isUnqueued = older == nil || progressing.remove(subject) != nil
            if !Self.isOfPreparation(newer, isAwaited: isAwaited) {
                if isUnqueued || resting.remove(subject) != nil { order.append(subject) }
            } else if isUnqueued {
                resting.insert(subject)
                restingSince.thisTurn.append(subject)
            }
        }
    }

    /// Queues the reports that have been delayed for a whole turn.
    mutating func turn(at now: Instant) {
        releaseProgress(at: now)
        guard now >= nextTurn else { return }
        nextTurn = now + LeaderLimits.preparationReportDelay
        for subject in restingSince.lastTurn where resting.remove(subject) != nil { order.append(subject) }
        restingSince = ([], restingSince.thisTurn)
    }

    private mutating func releaseProgress(at now: Instant) {
        guard now >= nextProgressTurn, !progressOrder.isEmpty else { return }
        nextProgressTurn = now + LeaderLimits.progressReportInterval
        let limit = order.count + LeaderLimits.progressReportsPerInterval
        while order.count < limit, let subject = progressOrder.popFirst() {
            if progressing.remove(subject) != nil { order.append(subject) }
        }
    }

    /// Whether a change must be written; false for a report that is already stored, unless another is pending.
    /// Agents begin a session by reporting their node and all its tasks, so a new leader receives everything at once.
    func isNews(_ change: Change, _ tables: ClusterTables) -> Bool {
        let isStored =
            switch change {
            case .observeTask(let id, let status): tables.tasks[id]?.status == status
            case .observeNode(let id, let status, let description):
                tables.nodes[id].map { $0.status == status && $0.description == description } ?? false
            case .create, .update, .delete: false
            }
        guard isStored, let subject = Self.subject(of: change) else { return true }
        // A different report may be queued or in flight.
        return newest[subject] != nil || underWay.contains(subject)
    }

    /// Removes and returns the next batch. Call ``putBack(_:)`` if it is not written.
    mutating func takeBatch() -> [Change] { takeBatch { _ in true } }

    /// Removes and returns a batch that may be written in any order with those in flight; empty if there is none.
    ///
    /// A node's report keeps its place, because its volumes must be known before the tasks that use them.
    mutating func takeFurtherBatch() -> [Change] {
        let isTask = { (subject: Subject) in if case .task = subject { true } else { false } }
        guard batchLimit == StateLimits.changesPerTransaction, underWay.allSatisfy(isTask) else { return [] }
        return takeBatch(while: isTask)
    }

    private mutating func takeBatch(while isTaken: (Subject) -> Bool) -> [Change] {
        var packer = TransactionPacker()
        while let subject = order.first, isTaken(subject), packer.count < batchLimit, let change = newest[subject],
            packer.add([change])
        {
            order.removeFirst()
            newest[subject] = nil
            underWay.insert(subject)
        }
        return packer.take()
    }

    /// Requeues a batch. Reports received in the meantime for the same tasks and nodes take precedence.
    mutating func putBack(_ batch: [Change]) {
        underWay = []
        for change in batch.reversed() {
            guard let subject = Self.subject(of: change) else { continue }
            if let newer = newest[subject] {
                newest[subject] = Self.merged(change, newer)
            } else {
                newest[subject] = change
                order.prepend(subject)
            }
        }
    }

    mutating func onWritten() {
        underWay = []
        batchLimit = StateLimits.changesPerTransaction
    }

    /// Handles a batch that can never be written as it is: retries it in halves, and drops a report that fails on its
    /// own.
    ///
    /// - Returns: the dropped report, if any.
    mutating func onRefused(_ batch: [Change]) -> Change? {
        guard batch.count > 1 else {
            underWay = []
            batchLimit = StateLimits.changesPerTransaction
            return batch.first
        }
        batchLimit = min(batch.count, StateLimits.changesPerTransaction) / 2
        putBack(batch)
        return nil
    }

    private static func subject(of change: Change) -> Subject? {
        switch change {
        case .observeTask(let id, _): .task(id)
        case .observeNode(let id, _, _): .node(id)
        case .create, .update, .delete: nil
        }
    }

    /// Whether the report may be delayed: its task has not started yet, has no error, and is not an awaited `ready`.
    private static func isOfPreparation(_ change: Change, isAwaited: (TaskID) -> Bool) -> Bool {
        guard case .observeTask(let id, let status) = change else { return false }
        return status.state < .starting && status.error.isEmpty && !(status.state == .ready && isAwaited(id))
    }

    /// Whether the report describes the activity of a preparing task. Otherwise its message only names the state.
    private static func isProgress(_ change: Change) -> Bool {
        guard case .observeTask(_, let status) = change, status.state == .preparing else { return false }
        return status.error.isEmpty && !status.message.isEmpty && status.message != status.state.name
    }

    /// A task's status never goes back; a node's description stays until there is a new one.
    private static func merged(_ older: Change, _ newer: Change) -> Change {
        switch (older, newer) {
        case (.observeTask(_, let before), .observeTask(_, let after)):
            after.state >= before.state ? newer : older
        case (.observeNode(_, _, let before), .observeNode(let id, let status, let after)):
            .observeNode(id, status, after ?? before)
        default: newer
        }
    }
}
