import ClusterModel
import ClusterState
import LoopCore
import NodeExchange
import Placing
import Primitives

/// The first stage of an update with a ``CanaryRule``: a few slots get a new task beside the old one, and nothing is
/// stopped. So taking the canary back costs no capacity.
extension UpdatePass {
    static let takenBack = CauseText.canaryTakenBack

    /// Ends the special role of tasks whose trial is over: those of the current version become ordinary, and the others
    /// stop at once, unless they are alone in their slot.
    ///
    /// - Returns: whether it changed any.
    mutating func retireCanaries() -> Bool {
        let before = batch.count
        for slot in progress.slots
        where slot.outdated.contains(where: \.isCanary) || slot.current.contains(where: \.isCanary) {
            let hasOther = (slot.outdated + slot.current).contains { !$0.isCanary }
            for task in slot.outdated where task.isCanary && hasOther { batch.add(.update(task.dropped)) }
            for var task in slot.current where task.isCanary && !service.isTestingCanary {
                task.isCanary = false
                batch.add(.update(task))
            }
        }
        return batch.count != before
    }

    mutating func testCanary(_ trial: inout CanaryTrial, _ random: inout SeededRandom) {
        let canaries = progress.slots.filter { $0.current.contains(where: \.isCanary) }
        guard let rule = service.spec.canary else { return goOn("the service has no canary any more") }
        if canaries.isEmpty {
            if isWaking { return progress.wake(at: now + DoorTraffic.interval) }
            guard progress.slots.contains(where: \.isOutdatedServing) || trial.since != nil && progress.hasOutdated
            else {
                return goOn("no canary, because no old task serves")
            }
            if tables.handsOnVolumes(service) || service.spec.volumeTie == .firm {
                // Pause, since the user counts on a canary. Repeating the update resumes it without one.
                return write(
                    .paused,
                    "update paused: a canary cannot run, because each task hands its volume on to the next one; "
                        + "repeat the update to go on without a canary")
            }
        }
        // Also after the monitoring period, and whatever the failure action.
        if let failure = progress.failures.first?.failure {
            return rollBack(UpdatePass.reason(failure.task, failure.why), failed: failure.task.id)
        } else if let task = tables.tasks(of: service.id).filter(service.hasFailedUpdate).min(by: { $0.id < $1.id }) {
            return rollBack(UpdatePass.reason(task, task.status.error), failed: task.id)
        }
        let missing = rule.tasks(among: progress.wanted) - canaries.count
        for slot in progress.slots.filter({ $0.isUntouched && $0.isOutdatedServing }).prefix(max(0, missing)) {
            add(to: slot, desiring: .running, &random)
        }
        restoreOldTasks(beside: canaries, &random)
        let serving = canaries.count { $0.current.contains(where: \.status.isFullyServing) }
        if serving > 0 { trial.since = trial.isObserved ? min(now, trial.since ?? now) : now }
        progress.wake(at: now + DoorTraffic.interval)
        switch trial.verdict(rule, now: now) {
        case .takeBack(let cause): rollBack("due to \(cause)")
        case .promote where serving > 0 && serving == canaries.count: goOn("the canary passed (\(trial.figures))")
        case .promote, .undecided: show(&trial, rule)
        }
    }

    /// Whether the old version is still starting, as after a sleep. A task with a restart delay has failed before.
    private var isWaking: Bool {
        guard let start = service.update?.startedAt, now < start + OrchestrationLimits.canaryWakeTime,
            !progress.slots.contains(where: \.isOutdatedServing)
        else { return false }
        return progress.slots.isEmpty
            || progress.slots.flatMap(\.outdated).contains {
                $0.meta.createdAt >= start && $0.notBefore == nil && !$0.status.state.isTerminal
            }
    }

    private mutating func goOn(_ why: String) { write(.updating, "update in progress: \(why)") }

    /// Other loops do not refill a slot that has a canary when its old task's node is lost or drained.
    private mutating func restoreOldTasks(beside canaries: [UpdateProgress.Slot], _ random: inout SeededRandom) {
        for slot in canaries where slot.outdated.isEmpty {
            let canary = slot.current[0]
            let tasks = tables.tasks(in: TaskSlot(of: canary))
            guard let old = FormerVersion(of: service, tables)?.task(replacingFailed: slot.key, tasks, random: &random)
            else { continue }
            // If only the placement has changed, that task would be no older than the canary, and be stopped as its twin.
            var placed = old.spec.withAliases(of: canary.spec)
            placed.placement = canary.spec.placement
            if placed.makesSameTask(as: canary.spec) { continue }
            batch.add(
                .update(canary),
                .create(.task(TaskFactory.again(old, of: service, slot: slot.key, now: now, random: &random))))
        }
    }

    private mutating func show(_ trial: inout CanaryTrial, _ rule: CanaryRule) {
        guard let since = trial.since, trial.shownAt.past(at: now) + OrchestrationLimits.canaryStatusInterval <= now
        else { return }
        if trial.isObserved { trial.shownAt = now }
        guard trial.isObserved else {
            return write(.updating, "canary: waiting for the entry nodes' figures", isCanary: true)
        }
        let promotion = "\(Remedy.promoteCanary(service.spec.name))"
        let end =
            switch rule.promoteAfter.map({ (since + $0 - now).wholeMilliseconds }) {
            case nil: "until \(promotion)"
            case let left? where left > 0: "for \((left + 999) / 1000) s more"
            default: "until enough of them have succeeded, or \(promotion)"
            }
        write(.updating, "canary: \(rule.percent)% of the requests \(end) (\(trial.figures))", isCanary: true)
    }
}
