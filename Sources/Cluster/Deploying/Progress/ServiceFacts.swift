public import ClusterModel
public import Primitives

/// A service and its tasks at one moment, as far as a wait needs them. The leader reads them from the state, and a client
/// from Docker's API, so both come to the same verdicts.
public struct ServiceFacts: Hashable, Sendable {
    public enum Mode: Hashable, Sendable {
        case replicated(Int)
        case global
        /// Nil for a global job.
        case job(completions: Int?)
    }

    /// The service's last update, or the outcome of a job.
    public struct Update: Hashable, Sendable {
        public var state: UpdateState?
        public var message: String
        public var isCanary = false
        /// The ID of the task that made the managers roll back.
        public var culprit: String?
        /// Whether the first failure of a new task pauses it, or rolls it back.
        public var stopsAtFailure = false

        public init(_ state: UpdateState?, _ message: String) { (self.state, self.message) = (state, message) }
    }

    public let id: String
    public let name: String
    public var mode: Mode
    /// Oldest first.
    public internal(set) var tasks: [TaskFacts]
    public var restart = RestartPolicy()
    public var monitor = Duration.zero
    public var update: Update?
    public var updatedAt: Timestamp?
    public var newCommand: NewCommand?
    public var canary: CanaryRule?
    public var isAsleep = false
    /// Whether its stack is stopped.
    public var isStopped = false
    public var isScheduled = false
    /// ``ContainerSpec/runsDatabaseServer``.
    public var isDatabase: Bool = false
    /// The TCP ports of its file's `expose` and `ports`.
    public var exposedPorts: Set<UInt16> = []
    /// The IDs of the failed tasks whose replicas have used up their restarts; nil if the managers do not say.
    public var exhaustedTasks: [String]?
    /// Whether the service has the spec that is waited for. A rollback that led to it is no failure.
    public var isAsRequested = false
    /// Whether the deployment that judges it rolls back a failure, which ends the pause of its update.
    public var rollsBack = false
    /// The download or copy that a task waits for, for messages.
    public var activity: String?

    public init(id: String, name: String, mode: Mode, tasks: [TaskFacts]) {
        (self.id, self.name, self.mode) = (id, name, mode)
        self.tasks = tasks.sorted { ($0.createdAt ?? .zero, $0.id) < ($1.createdAt ?? .zero, $1.id) }
    }

    /// The newest error of each replica in which none of these tasks runs: `web.3: no suitable node`.
    public func problems(besides running: [TaskFacts]) -> [TaskProblem] {
        var newest: [String: TaskFacts] = [:]
        for task in tasks where task.isCurrent && !task.error.isEmpty { newest[task.replica] = task }
        if newest.isEmpty { return [] }
        for task in running { newest[task.replica] = nil }
        return newest.sorted { $0.key < $1.key }.map { problem(of: $0.value) }
    }

    public func problem(of task: TaskFacts) -> TaskProblem {
        var problem = TaskProblem("\(name).\(task.slot.map { String($0) } ?? task.node ?? "?")", task.error, of: name)
        guard task.state == .pending else { return problem }
        // The successor of a rejected task quotes its error, after the time of the next attempt.
        let rejected = tasks.last { $0.replica == task.replica && $0.state == .rejected && !$0.error.isEmpty }
        if let rejected, task.error.hasSuffix(rejected.error) { problem.origin = self.problem(of: rejected).origin }
        return problem
    }

    /// The failures that the managers have not answered yet by a pause or a rollback, whose message will state them.
    public var unansweredFailures: [TaskProblem] {
        guard let update, update.stopsAtFailure, [.updating, .rollbackStarted].contains(update.state) else { return [] }
        return tasks.filter { $0.isCurrent && [.failed, .rejected].contains($0.state) }.map(problem)
    }

    /// Whether the service has not converged, or its tasks keep failing and run only for the moment.
    public func isFailing(at date: Timestamp) -> Bool {
        let progress = Convergence(inDeployment: self)
        if progress.verdict != .converged { return true }
        return !progress.isJob && tasks.contains { $0.isCurrent && $0.hasFailed(within: monitor, of: date) }
    }
}

/// A task of ``ServiceFacts``.
public struct TaskFacts: Hashable, Sendable {
    public let id: String
    /// `web.3`
    public let name: String
    public let slot: UInt64?
    public let node: String?
    /// Identifies its slot, or its node in a global service. The order of these texts is that of the slots.
    public let replica: String
    public var state = TaskState.new
    /// As Docker's clients see it: `complete` for a job's task.
    public var desiredState = TaskState.running
    /// Whether it has the service's newest spec, or belongs to a job's newest run.
    public var isCurrent = true
    public var isCanary = false
    /// One line each.
    public var error = ""
    public var message = ""
    public var cause: Cause?
    public var health = HealthState.none
    public var findings: TaskFindings = []
    /// Nil without a readiness probe.
    public var isReady: Bool?
    /// See ``ClusterTask/measuredPorts``.
    public var listeningPorts: [UInt16]?
    public var createdAt: Timestamp?
    /// When it entered its state.
    public var since: Timestamp?

    /// - Parameter name: with or without the ID at its end.
    public init(id: String, name: String, slot: UInt64?, node: String?) {
        (self.id, self.slot, self.node) = (id, slot, node)
        self.name = name.hasSuffix("." + id) ? String(name.dropLast(id.count + 1)) : name
        replica =
            slot.map { String($0) }.map { String(repeating: "0", count: max(0, 12 - $0.count)) + $0 } ?? node ?? ""
    }

    /// Whether the task should run, now or after its predecessor or a restart delay, or should complete.
    var isWanted: Bool { [.ready, .running, .complete].contains(desiredState) }
    var isRunningAndReady: Bool { state == .running && isReady != false }
    var knownCause: TaskCause? { cause?.kind(TaskCause.self) }

    func hasFailed(within period: Duration, of date: Timestamp) -> Bool {
        state == .failed && since.map { date - $0 < period + WaitLimits.recentFailureTime } == true
    }

    func error(or other: String) -> String { error.isEmpty ? other : error }
}

extension [TaskFacts] {
    var sortedByReplica: [TaskFacts] { sorted { ($0.replica, $0.id) < ($1.replica, $1.id) } }

    /// The tasks of each replica, in the order of the replicas.
    var replicas: [[TaskFacts]] { Dictionary(grouping: self, by: \.replica).sorted { $0.key < $1.key }.map(\.value) }
}

extension Duration {
    /// `2.5 s`, or `300 s`.
    var inSeconds: String {
        let tenths = (Swift.max(0, wholeMilliseconds) + 50) / 100
        return "\(tenths / 10)" + (tenths % 10 == 0 ? "" : ".\(tenths % 10)") + " s"
    }
}
