import ClusterModel
package import Deploying
package import DockerSchema
import SwarmClient

/// A service's ``Convergence`` in one poll, with what only commands need. Pure.
package struct ServiceProgress {
    package let facts: ServiceFacts
    package var state: Convergence
    package let activities: [TaskActivity]
    /// A problem of the service that the command did not cause, and does not wait for.
    package var warning: String?

    package var verdict: Convergence.Verdict {
        get { state.verdict }
        set { state.verdict = newValue }
    }
    package var summary: String { state.summary }
    package var problems: [TaskProblem] { state.problems }

    /// - Parameters:
    ///   - tasks: all tasks of the service.
    ///   - current: IDs of the tasks created from its newest spec.
    ///   - isAsRequested: whether the service has the requested spec. A rollback that led to it is not a failure.
    ///   - expectsRun: whether the user requested a run of a job.
    package init(
        _ service: Docker.Service, tasks: [Docker.Task], current: Set<String>, isAsRequested: Bool = false,
        expectsRun: Bool = false
    ) {
        facts = ServiceFacts(service, tasks: tasks, current: current, isAsRequested: isAsRequested)
        state = Convergence(facts, expectsRun: expectsRun)
        activities = service.activities(of: tasks)
    }

    /// Keeps a command that scales waiting while a canary awaits its promotion: the replicas are the tasks beside it.
    package mutating func waitForReplicas(of service: Docker.Service, tasks: [Docker.Task]) {
        guard state.awaitsPromotion, let goal = service.Spec.Mode?.Replicated.map({ Int(clamping: $0.Replicas ?? 1) })
        else {
            return
        }
        let replicas = tasks.filter { $0.Canary != true && ["running", "ready"].contains($0.DesiredState) }
        let serving = replicas.filter(\.isRunningAndReady)
        state.summary = "\(serving.count)/\(goal) running beside the canary"
        guard serving.count != goal || replicas.count != goal else { return }
        verdict = .working
        let (all, ids) = (ServiceFacts(service, tasks: tasks, current: Set(tasks.map(\.ID))), Set(serving.map(\.ID)))
        state.problems = all.problems(besides: all.tasks.filter { ids.contains($0.id) })
    }

    /// Judges a command that only scales by the number of replicas, whatever becomes of another command's update.
    package mutating func judgeScaling(of service: Docker.Service, tasks: [Docker.Task]) {
        guard !state.isJob, !service.isTestingCanary, let update = service.UpdateStatus, update.State != "completed"
        else {
            return
        }
        var plain = service
        plain.UpdateStatus = nil
        // A slot has two tasks while one replaces the other. The one that serves counts.
        let slots = Dictionary(grouping: tasks.filter(\.isWanted), by: ServiceProgress.placeKey)
        let own = slots.values.compactMap { $0.first(where: \.isRunningAndReady) ?? $0.first }
        let ended = tasks.filter { task in
            !task.isWanted && slots[ServiceProgress.placeKey(task)]?.contains { $0.Spec == task.Spec } == true
        }
        self = ServiceProgress(plain, tasks: own + ended, current: Set((own + ended).map(\.ID)))
        if service.isPaused { warning = update.Message }
    }

    /// Ends the wait for a finished update if only replicas without a node are missing: the update has not stopped a
    /// task for them. Such a replica may still have its old task, on a node that is down.
    package mutating func excuseWaitingReplicas(of service: Docker.Service, tasks: [Docker.Task], current: Set<String>)
    {
        guard verdict == .working, !state.isJob, !state.running.isEmpty,
            ["completed", "rollback_completed"].contains(service.UpdateStatus?.State)
        else { return }
        let serving = Set(state.running.map(\.id))
        let missing = tasks.filter { $0.isWanted && !serving.contains($0.ID) }
        let failed = tasks.filter { current.contains($0.ID) && ["failed", "rejected"].contains($0.Status.State) }
        let failing = Set(failed.map(ServiceProgress.placeKey))
        let waiting = missing.filter { task in
            current.contains(task.ID) && task.Status.State == "pending" && task.Status.Err?.isEmpty == false
                && !failing.contains(ServiceProgress.placeKey(task))
        }
        let places = Set(waiting.map(ServiceProgress.placeKey))
        guard !places.isEmpty, places.isSuperset(of: missing.map(ServiceProgress.placeKey)) else { return }
        verdict = .converged
        state.outcome += ", \(places.count) without a node"
        warning = problems.grouped.joined(separator: "; ")
    }

    /// - Parameter leaving: the number of tasks that should stop but have not yet.
    package mutating func waitForEnds(of leaving: Int) {
        guard leaving > 0 else { return }
        verdict = .working
        state.summary += ", \(leaving) stopping"
    }

    static func placeKey(_ task: Docker.Task) -> String { task.paddedSlot ?? task.NodeID ?? "" }
}

extension Convergence {
    /// The commands that end a canary which awaits its promotion; otherwise nil.
    package func promotionHint(for name: String) -> String? {
        guard awaitsPromotion else { return nil }
        return "\(name): the canary serves. `swarmctl service promote \(name)` updates all tasks, "
            + "`swarmctl service rollback \(name)` takes it back"
    }

    /// One row per running task, with its node.
    ///
    /// - Parameter nodes: their names by id.
    package func places(of name: String, on nodes: [String: String]) -> [[String]] {
        running.map { task in
            let place = task.slot.map { "\(name).\($0)" } ?? name
            return ["  " + place + (task.isCanary ? " (canary)" : ""), task.node.map { nodes[$0] ?? $0 } ?? ""]
        }
    }
}

extension Docker.Task {
    /// Whether the task should run, now or after its predecessor or a restart delay. Tasks of jobs should complete.
    package var isWanted: Bool { ["ready", "running", "complete"].contains(DesiredState) }

    package var hasEnded: Bool {
        ["complete", "shutdown", "failed", "rejected", "remove", "orphaned"].contains(Status.State)
    }

    /// The suffix that marks a canary in tables; empty for other tasks.
    package var canaryMark: String { Canary == true ? " (canary)" : "" }

    /// The slot padded with zeros, so that string order matches numeric order.
    package var paddedSlot: String? {
        Slot.map { slot in
            let digits = String(slot)
            return String(repeating: "0", count: max(0, 12 - digits.count)) + digits
        }
    }

    /// Whether the task is running and passes its readiness probe, if it has one.
    package var isRunningAndReady: Bool { Status.State == "running" && Status.ContainerStatus?.Ready != false }
}

extension [Docker.Task] {
    /// By slot, or by node in a global service.
    var sortedByPlace: [Docker.Task] { sorted(byKey: ServiceProgress.placeKey) { $0.ID < $1.ID } }
}
