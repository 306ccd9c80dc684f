import ClusterModel
import LoopCore
import Primitives

/// The restart policy's decision for a task that ended by itself.
enum RestartDecision: Hashable {
    /// The slot stays as it is until a user updates the service.
    case rest
    /// A successor, not to be started before the given time.
    case restart(notBefore: Timestamp?)

    /// - Parameter slot: every task of the slot that is still known, the ended one included.
    init(for task: ClusterTask, in slot: [ClusterTask], policy: RestartPolicy, now: Timestamp) {
        if task.endedWithItsOwner {
            let earliest = task.meta.createdAt.past(at: now) + OrchestrationLimits.restartIntervalMinimum
            self = .restart(notBefore: earliest > now ? earliest : nil)
            return
        }
        if task.lackedItsData {
            // The program never ran, so the policy does not apply. The successor waits once the node has reported.
            let backoff = Backoff(
                first: OrchestrationLimits.backoffBase * 2, ceiling: OrchestrationLimits.backoffCeiling)
            self = .restart(notBefore: now + backoff.pause(after: slot.count(where: \.lackedItsData)))
            return
        }
        guard policy.covers(task), !RestartDecision.isExhausted(after: task, in: slot, policy: policy) else {
            self = .rest
            return
        }
        let delay = RestartDecision.delay(RestartDecision.ended(like: task, in: slot), policy)
        let earliest = max(now + delay, task.meta.createdAt.past(at: now) + OrchestrationLimits.restartIntervalMinimum)
        self = .restart(notBefore: earliest > now ? earliest : nil)
    }

    /// Whether the slot has used up its restarts. A task that ended with its machine needs none, and uses up none.
    static func isExhausted(after task: ClusterTask, in slot: [ClusterTask], policy: RestartPolicy) -> Bool {
        policy.maxAttempts > 0 && !task.endedWithItsMachine && !task.endedWithItsOwner && !task.lackedItsData
            && restarts(ended(like: task, in: slot), policy) >= policy.maxAttempts
    }

    private static func ended(like task: ClusterTask, in slot: [ClusterTask]) -> [ClusterTask] {
        slot.filter { $0.serviceVersion == task.serviceVersion && $0.endedOnItsOwnAccount && !$0.lackedItsData }
    }

    /// Restarts so far, within the policy's window if it has one.
    ///
    /// The window is measured in time during which a task was meant to run. Restart delays do not count, so a window
    /// shorter than the delay still limits the restarts (swarmkit issue 2936).
    private static func restarts(_ ended: [ClusterTask], _ policy: RestartPolicy) -> UInt64 {
        // Tasks come oldest first; the first one was not a restart.
        var count: UInt64 = 0
        var age = Duration.zero
        for (previous, task) in zip(ended, ended.dropFirst()).reversed() {
            age += task.runningTime
            if policy.window > .zero, age > policy.window { break }
            if !previous.endedWithItsMachine { count += 1 }
        }
        return count
    }

    /// The policy's delay, doubled for each failure beyond the first few in a row: a crash loop must not fill the log.
    private static func delay(_ ended: [ClusterTask], _ policy: RestartPolicy) -> Duration {
        let recent = failuresInARow(ended)
        let excess = recent - OrchestrationLimits.failuresBeforeBackoff
        guard excess > 0 else { return policy.delay }
        let base = max(policy.delay, OrchestrationLimits.backoffBase)
        let ceiling = max(policy.delay, OrchestrationLimits.backoffCeiling)
        return Backoff(first: base, ceiling: ceiling).pause(after: excess + 1)
    }

    /// Failures within the window, measured in time during which a task was meant to run. Restart delays do not count,
    /// or a long backoff would reset itself. A power cut or a reboot is no failure of the program.
    private static func failuresInARow(_ ended: [ClusterTask]) -> Int {
        var count = 0
        var age = Duration.zero
        for task in ended.reversed() {
            if age > OrchestrationLimits.failureWindow { break }
            if task.status.state != .complete, !task.endedWithItsMachine { count += 1 }
            age += task.runningTime
        }
        return count
    }
}

extension RestartPolicy {
    /// Whether the condition asks for a restart after this task's end.
    func covers(_ task: ClusterTask) -> Bool {
        switch condition {
        case .none: false
        case .onFailure: task.status.state != .complete
        case .any: true
        }
    }
}

extension ClusterTask {
    /// Whether the node refused to start the task on other data than that of its bindings.
    fileprivate var lackedItsData: Bool { hasFailed && status.cause == .volumeMissing }

    /// Whether a sidecar's task was stopped with its network. It follows the next one, whatever its policy.
    fileprivate var endedWithItsOwner: Bool { status.state == .shutdown && status.cause == .networkEnded }

    /// A job needs a stated cause, so that an upgrade does not repeat a run that an older version gave up.
    fileprivate var endedWithItsMachine: Bool {
        status.cause?.isMachineLoss == true && (!isOfJob || status.statedCause != nil)
    }

    /// The time from an ended task's earliest start to its end.
    fileprivate var runningTime: Duration {
        max(.zero, status.timestamp - max(meta.createdAt, notBefore ?? meta.createdAt))
    }

    /// Whether the task ended on its node, and was not stopped or given up by a manager.
    fileprivate var endedOnItsOwnAccount: Bool {
        switch status.state {
        case .complete, .failed, .rejected: true
        case .shutdown: isActive
        default: false
        }
    }
}
