public import ClusterModel
import ClusterState
import LoopCore
import Placing
public import Primitives

/// The round trips through the overlay that handovers wait for.
///
/// A node needs about 10 s to report that it is cut off. So when a serving task is about to be given up, the leader asks
/// the successor's node for a new round trip. Nothing is stored, and a new leader asks again.
public struct ReachChecks: Sendable {
    private struct Check: Sendable {
        let node: NodeID
        /// The first question that was sent after the check began. Answers to earlier ones do not count.
        let question: UInt64
        let since: Timestamp
        var neededAt: Timestamp
        var askedAt: Timestamp?
        var isAnswered = false
    }

    private let isEnabled: Bool
    private var checks: [TaskID: Check] = [:]
    private var nextQuestion: UInt64 = 1

    /// - Parameter isEnabled: whether the caller passes on questions and answers. If not, conditions alone decide.
    public init(isEnabled: Bool = false) { self.isEnabled = isEnabled }

    /// Whether the predecessor of a serving task has to run on. If so, call again in each pass.
    mutating func awaits(_ task: ClusterTask, _ tables: ClusterTables, now: Timestamp) -> Bool {
        guard isEnabled, task.status.isServing, let node = task.nodeID.flatMap({ tables.nodes[$0] }),
            !node.conditions.contains(where: \.isNetworkFault),
            let old = tables.servingPredecessor(of: task), old.nodeID != node.id
        else { return false }
        var check = checks[task.id] ?? Check(node: node.id, question: nextQuestion, since: now, neededAt: now)
        check.neededAt = now
        checks[task.id] = check
        return !check.isAnswered && now < check.since + OrchestrationLimits.reachTimeout
    }

    /// The questions to send now, sorted by node. Unanswered ones are repeated.
    public mutating func takeQuestions(now: Timestamp) -> [(node: NodeID, number: UInt64)] {
        if checks.isEmpty { return [] }
        checks = checks.filter { $1.since <= now && now < $1.neededAt + OrchestrationLimits.reachRetention }
        var nodes: Set<NodeID> = []
        for (id, check) in checks where !check.isAnswered {
            if let last = check.askedAt, now < last + OrchestrationLimits.reachQuestionInterval { continue }
            checks[id]?.askedAt = now
            nodes.insert(check.node)
        }
        let number = nextQuestion
        nextQuestion += 1
        return nodes.sorted().map { ($0, number) }
    }

    public mutating func onAnswer(_ number: UInt64, of node: NodeID) {
        for (id, check) in checks where check.node == node && check.question <= number { checks[id]?.isAnswered = true }
    }
}

/// A loop that gives up serving tasks for their successors.
protocol HandoverLoop: ControlLoop {
    /// ``LoopSchedule`` lends its checks for each run.
    var reach: ReachChecks { get set }
}
