import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SourceSchema
import SwarmClient

/// Tells the failures that a deployment has found from those that it has caused.
extension StackDeployment {
    /// Notes the tasks before the first change. Services that are failing then are no reason for a rollback.
    mutating func noteFormerState() async throws {
        // The changes of an earlier attempt look like services that were failing before.
        guard !isContinuation, !objects.services(of: plan.name).isEmpty else { return }
        do {
            let look = try await StackSnapshot(at: plan.name, engine)
            formerFacts = look.facts(look.requested)
        } catch let failure as CommandFailure where failure.isBlockedByProxy {
            // A preview and `--detach` work through a proxy that passes no tasks.
        }
        if undoes { scope.failing = formerFailures }
    }

    private var formerFailures: Set<String> { Set(formerFacts.filter { $0.isFailing(at: LocalTime.now) }.map(\.name)) }

    /// Excuses the failing services that the plan leaves as they are, unless their own deployment has failed.
    mutating func noteUnchangedFailures() async throws {
        let failing = formerFailures
        if failing.isEmpty { return }
        scope.restarted = try planner().reruns
        let hasChanges = execution.services.contains(where: \.action.isChange) || !scope.changed.isEmpty
        let kept = execution.services.filter { step in
            let isStrict = policy.onFailure != nil || servicePlan(step.name)?.setsMonitor == true
            return [.keep, .resend].contains(step.action) && failing.contains(step.name) && (hasChanges || !isStrict)
        }
        // A commit does not wait for them at all.
        if kept.isEmpty || scope.isOfCommit || wait.detach { return }
        let unproven = try await unprovenServices(countsDetached: !hasChanges)
        scope.excused = Set(kept.map(\.name)).subtracting(unproven).subtracting(scope.changed)
        // The others are only slow.
        let crashed = formerFacts.filter { facts in facts.tasks.contains { $0.isCurrent && $0.state == .failed } }
        for name in crashed.map(\.name).sorted() where scope.excused.contains(name) {
            engine.output.warning("a task of \(name) failed before this deployment, which does not change the service")
        }
    }

    /// The names of the services that deployments have changed, and not undone, since the last successful one.
    ///
    /// - Parameter countsDetached: false takes `--detach` for a success, as its exit code was.
    private func unprovenServices(countsDetached: Bool) async throws -> [String] {
        guard let own = recorder.view?.ID else { return [] }
        let records = try await engine.get(["stacks", plan.name, "deployments"], as: [DeploymentView].self)
        let failed = records.filter { $0.ID != own }.prefix { record in
            let isAccepted = !countsDetached && record.client == .detached && record.cause != .cancelled
            return !isAccepted && (!record.isFinished || record.cause != nil)
        }
        // The record of the first failure may have expired.
        if failed.count >= DeploymentLimits.historyPerStack, countsDetached { return plan.services.map(\.spec.name) }
        return failed.filter { !$0.RolledBack }.flatMap(\.Changed)
    }
}

extension ServiceFacts {
    /// Whether a service that was never updated exits with an error, and is started again.
    var crashesInFirstVersion: Bool {
        if case .job = mode { return false }
        return update == nil && restart.condition != .none
            && tasks.contains { $0.cause?.kind(TaskCause.self) == .nonZeroExit }
    }
}
