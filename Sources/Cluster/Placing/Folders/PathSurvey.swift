public import ClusterModel
public import NodeExchange
public import Primitives

/// Asks nodes for the paths of pending tasks. The answers are never stored: each task is placed by answers that were
/// given after its creation.
public struct PathSurvey: Sendable {
    /// By node and path.
    typealias Answers = [NodeID: [String: PathState]]

    private struct Request: Sendable {
        let number: UInt64
        let paths: [NodeID: Set<String>]
        let askedAt: Timestamp
        /// When the scheduler first got the final answers.
        var finishedAt: Timestamp?
    }

    private struct Key: Hashable, Sendable {
        let task: TaskID
        let isOfInventories: Bool
    }

    let isEnabled: Bool
    /// The number of the inquiries that are not sent yet.
    private var number: UInt64 = 1
    private var requests: [Key: Request] = [:]
    private var used: Set<Key> = []
    private var unsent: [UInt64: [NodeID: Set<String>]] = [:]
    private var answers: [UInt64: Answers] = [:]
    /// Whether a node has answered since the last round.
    public private(set) var hasNews = false

    /// - Parameter isEnabled: false places tasks without regard to their paths.
    public init(isEnabled: Bool = false) { self.isEnabled = isEnabled }

    /// The answers so far. They are final once all nodes have answered or the time is up, and are then renewed at
    /// intervals.
    mutating func answers(
        about paths: [NodeID: Set<String>], for task: TaskID, isOfInventories: Bool = false, now: Timestamp
    )
        -> (answers: Answers, isFinal: Bool)
    {
        let key = Key(task: task, isOfInventories: isOfInventories)
        let known = requests[key].flatMap { request -> Request? in
            let isCovered = paths.allSatisfy { $0.value.isSubset(of: request.paths[$0.key] ?? []) }
            let isFresh = request.askedAt <= now && now < (request.finishedAt ?? now) + FolderLimits.surveyInterval
            return isCovered && isFresh ? request : nil
        }
        var request = known ?? Request(number: number, paths: paths, askedAt: now)
        if known == nil { unsent[number, default: [:]].merge(paths) { $0.union($1) } }
        var found = Answers()
        for node in paths.keys { found[node] = answers[request.number]?[node] }
        let isFinal = found.count == paths.count || now >= request.askedAt + FolderLimits.surveyTimeout
        if isFinal, request.finishedAt == nil { request.finishedAt = now }
        requests[key] = request
        used.insert(key)
        // A renewal of the task's first question would abandon this one.
        if isOfInventories {
            let end = request.finishedAt ?? request.askedAt + FolderLimits.surveyTimeout
            requests[Key(task: task, isOfInventories: false)]?.finishedAt = end
        }
        return (found, isFinal)
    }

    /// Forgets the requests that the round has not used.
    ///
    /// - Returns: when the next one times out or is renewed.
    mutating func endRound() -> Timestamp? {
        let kept = exchange(&used, with: [])
        requests = requests.filter { kept.contains($0.key) }
        let numbers = Set(requests.values.map(\.number))
        answers = answers.filter { numbers.contains($0.key) }
        unsent = unsent.filter { numbers.contains($0.key) }
        hasNews = false
        return requests.values.map { request -> Timestamp in
            request.finishedAt.map { $0 + FolderLimits.surveyInterval } ?? request.askedAt + FolderLimits.surveyTimeout
        }.min()
    }

    /// The inquiries to send. Those for a node without a session stay for a later call.
    public mutating func takeInquiries<Session>(_ session: (NodeID) -> Session?) -> [(Session, PathInquiry)] {
        var inquiries: [(Session, PathInquiry)] = []
        for (number, nodes) in unsent.sorted(by: { $0.key < $1.key }) {
            for (node, paths) in nodes.sorted(by: { $0.key < $1.key }) {
                guard let session = session(node) else { continue }
                inquiries.append((session, PathInquiry(number: number, paths: paths.sorted())))
                unsent[number]?[node] = nil
            }
        }
        number += 1
        return inquiries
    }

    public mutating func onAnswer(_ answer: PathInquiry, of node: NodeID) {
        answers[answer.number, default: [:]][node] = Dictionary(answer.states.map { ($0.path, $0) }) { $1 }
        hasNews = true
    }
}

enum FolderLimits {
    /// Timeout for the nodes' answers about a task's paths.
    static let surveyTimeout = Duration.seconds(5)
    /// Interval at which they are asked again while the task waits.
    static let surveyInterval = Duration.seconds(2)
    /// Timeout for another service to write a bound file, after which a folder is created in its place.
    static let fileTimeoutSeconds = 30
    /// The records of removed services that are kept although they hold no task.
    static let idleRecords = 2_000
}
