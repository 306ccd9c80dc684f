public import ClusterModel
import Primitives

/// Decides whether a replica keeps crashing. Deployments, updates, probations and `status` all ask this value.
///
/// A run is a crash if it ends by its own fault within a window, and a replica keeps crashing after a number of them.
/// So a task that fails after a minute counts for ``loop(_:)``, and not for a deployment that watches it for 5 s.
public struct CrashRule: Sendable {
    /// A task that has ended.
    public struct Run: Sendable {
        let state: TaskState
        let cause: TaskCause?
        let length: Duration
    }

    /// The crashes of one replica that are no accident.
    public static let repeatedCrashes: Int = 3
    /// An image on probation is allowed fewer, because its predecessor had none for an hour.
    public static let probationCrashes: Int = 2
    /// A task that ran so long is no part of a loop.
    public static let loopWindow: Duration = .seconds(300)
    /// A new version has worked once one of its tasks has run so long.
    public static let provingTime: Duration = .seconds(120)
    /// An exit with 0 after a longer run is no part of a loop.
    private static let loopExitWindow: Duration = .seconds(10)
    private static let unlimited: Duration = .seconds(Int64.max)

    /// How many crashes of one replica fail it.
    public let limit: Int
    /// A failure counts after a shorter run; nil if none does.
    private var failureWindow: Duration?
    /// An exit with 0 counts after a run of at most this length; nil if none does.
    private var exitWindow: Duration?
    /// Whether a task that its node did not start counts.
    private var countsRejections: Bool = false
    /// The causes that never count, besides the loss of the machine.
    private var excuses: [TaskCause] = []

    // MARK: The judgement

    public func isCrash(_ run: Run) -> Bool {
        if let cause = run.cause, cause.isMachineLoss || excuses.contains(cause) { return false }
        switch run.state {
        case .failed: return failureWindow.map { run.length < $0 } ?? false
        case .complete: return exitWindow.map { run.length <= $0 } ?? false
        case .rejected: return countsRejections
        default: return false
        }
    }

    /// For a watch that counts crashes as it sees them, since the managers keep only the last few tasks.
    public func keepsCrashing(after crashes: Int) -> Bool { crashes >= limit }

    /// Whether the last runs of a replica are all crashes, and enough of them.
    ///
    /// - Parameter runs: oldest first.
    func keepsCrashing(_ runs: [Run]) -> Bool { keepsCrashing(after: runs.reversed().prefix(while: isCrash).count) }

    /// The latest crashes in a row; empty unless the replica keeps crashing.
    ///
    /// - Parameter ended: newest first, like the result.
    public func series(in ended: [ClusterTask]) -> [ClusterTask] {
        let crashes: [ClusterTask] = Array(ended.prefix { isCrash(Run($0)) })
        return keepsCrashing(after: crashes.count) ? crashes : []
    }

    // MARK: Who asks

    /// For a service's first version, which may crash until its database is up.
    ///
    /// - Parameter window: nil if a failure counts however late it comes.
    static func firstStart(within window: Duration? = nil) -> CrashRule {
        CrashRule(limit: repeatedCrashes, failureWindow: window ?? unlimited)
    }

    /// For a program that is meant to run once. One that runs longer than the settling time does work, and is meant to
    /// be restarted. A run's length includes its restart delay here.
    static func briefRuns(_ restart: RestartPolicy) -> CrashRule {
        let window: Duration = restart.delay + WaitLimits.settleTime
        return CrashRule(limit: repeatedCrashes, exitWindow: restart.condition == .any ? window : nil)
    }

    /// For the new version in an update, which has a former version to go back to.
    public static func update(_ restart: RestartPolicy) -> CrashRule {
        var rule: CrashRule = everyEnd(restart, limit: 1)
        rule.countsRejections = true
        return rule
    }

    /// For the new version after its update has completed. A worker that exits with 0 has done its work.
    public static var newVersion: CrashRule {
        var rule = CrashRule(limit: repeatedCrashes, failureWindow: provingTime)
        rule.excuses = [.stopped, .networkEnded, .volumeMissing]
        return rule
    }

    /// For a new image after its deployment.
    public static func probation(_ restart: RestartPolicy) -> CrashRule {
        var rule: CrashRule = everyEnd(restart, limit: probationCrashes)
        rule.excuses = [.stopped, .networkEnded]
        return rule
    }

    /// For the problem `crash-loop`. A longer restart delay than the default declares a program that runs periodically.
    public static func loop(_ restart: RestartPolicy) -> CrashRule {
        let isServer: Bool = restart.condition == .any && restart.delay <= RestartPolicy().delay
        var rule = CrashRule(limit: repeatedCrashes, failureWindow: loopWindow)
        rule.exitWindow = isServer ? loopExitWindow : nil
        rule.excuses = [.volumeMissing]
        return rule
    }

    /// A program that is always restarted is not meant to exit, not even with 0.
    private static func everyEnd(_ restart: RestartPolicy, limit: Int) -> CrashRule {
        CrashRule(limit: limit, failureWindow: unlimited, exitWindow: restart.condition == .any ? unlimited : nil)
    }
}

extension CrashRule.Run {
    public init(_ task: ClusterTask) {
        self.init(state: task.status.state, cause: task.status.cause, length: task.status.timestamp - task.dueAt)
    }

    /// - Parameter length: as the watch has seen it. By default the time since the task's creation, if that is known.
    init(_ task: TaskFacts, length: Duration? = nil) {
        var age: Duration = .seconds(Int32.max)
        if let start = task.createdAt, let end = task.since { age = end - start }
        self.init(state: task.state, cause: task.knownCause, length: length ?? age)
    }
}

extension Service {
    /// Whether the task's end counts against its version in an update or a rollback.
    public func hasCrashedInUpdate(_ task: ClusterTask) -> Bool {
        CrashRule.update(spec.task.restart).isCrash(CrashRule.Run(task))
    }
}
