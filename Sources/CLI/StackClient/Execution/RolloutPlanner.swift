import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SourceSchema
import SwarmClient

/// Plans the steps for a deployment's services, and warns of what they will meet.
struct RolloutPlanner {
    let deployment: PreparedDeployment
    /// They include the deployment's networks, secrets and configs.
    let objects: StackObjects
    let engine: EngineClient
    let reporter: DeploymentReporter

    private var plan: StackPlan { deployment.plan }
    private var policy: DeploymentPolicy { deployment.policy }

    func steps(_ journal: inout DeploymentJournal) async throws -> DeploymentPlan {
        let succession = VolumeSuccession(plan, objects)
        var result = try deployment.planner(objects).plan(
            pruning: deployment.survey.removals.compactMap(\.Spec.Name),
            formerWriters: Set(succession.handovers.map(\.formerName)))
        for (index, step) in result.services.enumerated() {
            let details = [step.details, deployment.former.edits.reason(for: step.name) ?? ""].filter { !$0.isEmpty }
            result.services[index].details = HiddenValues.masked(details.joined(separator: ", "))
            result.services[index].notes = step.notes.map(HiddenValues.masked)
        }
        (result.skipsConditions, result.countsAllFailures) = (policy.wait.detach, journal.scope.isOfCommit)
        result.gainedVolumes = succession.gained.sorted()
        result.sharers = deployment.review.sharers.sorted().compactMap { ServiceID($0) }
        result.startsEmpty = policy.overrides.newVolumes
        if plan.rollsBack { result.createdObjects = journal.created.compactMap(\.key) }
        if policy.prunes {
            let origins = PayloadOrigins(plan: plan, engine: engine)
            result.surplusObjects = try await origins.withoutHandmade(objects.unplanned(plan), among: objects)
                .compactMap(\.key)
        }
        let specs = result.services.compactMap(\.spec).map { Docker.ServiceSpec($0) }
        reporter.notes.upgrade(
            VolumeSuccession(of: plan.name, from: objects.services(of: plan.name), to: specs).changedImages)
        try await excuseUnchangedFailures(in: result, &journal.scope)
        await warnOfVolumes(in: result)
        return result
    }

    /// Excuses the failing services that the plan leaves as they are, unless their own deployment has failed.
    private func excuseUnchangedFailures(in execution: DeploymentPlan, _ scope: inout DeploymentScope) async throws {
        let failing = deployment.former.failures
        if failing.isEmpty { return }
        scope.restarted = try deployment.planner(objects).reruns
        let hasChanges = execution.services.contains(where: \.action.isChange) || !scope.changed.isEmpty
        let kept = execution.services.filter { step in
            let isStrict = policy.onFailure != nil || plan.service(named: step.name)?.setsMonitor == true
            return [.keep, .resend].contains(step.action) && failing.contains(step.name) && (hasChanges || !isStrict)
        }
        // A commit does not wait for them at all.
        if kept.isEmpty || scope.isOfCommit || policy.wait.detach { return }
        let unproven = try await unprovenServices(countsDetached: !hasChanges)
        scope.excused = Set(kept.map(\.name)).subtracting(unproven).subtracting(scope.changed)
        // The others are only slow.
        let crashed = deployment.former.facts.filter { facts in
            facts.tasks.contains { $0.isCurrent && $0.state == .failed }
        }
        for name in crashed.map(\.name).sorted() where scope.excused.contains(name) {
            engine.output.warning("a task of \(name) failed before this deployment, which does not change the service")
        }
    }

    /// The names of the services that deployments have changed, and not undone, since the last successful one.
    ///
    /// - Parameter countsDetached: false takes `--detach` for a success, as its exit code was.
    private func unprovenServices(countsDetached: Bool) async throws -> [String] {
        let records = try await engine.get(["stacks", plan.name, "deployments"], as: [DeploymentView].self)
        let failed = records.filter { $0.ID != reporter.recorder.id }.prefix { record in
            let isAccepted: Bool = !countsDetached && record.isAcceptedUnwatched
            return !isAccepted && (!record.isFinished || record.cause != nil)
        }
        // The record of the first failure may have expired.
        if failed.count >= DeploymentLimits.historyPerStack, countsDetached { return plan.services.map(\.spec.name) }
        return failed.filter { !$0.RolledBack }.flatMap(\.Changed)
    }

    /// Warns, before an old task is stopped, if the new one would wait for the node that has its volumes. Also explains
    /// a new standby copy, and names the problems of unchanged services' volumes.
    private func warnOfVolumes(in execution: DeploymentPlan) async {
        let specs = execution.services.compactMap(\.spec)
        for spec in specs {
            guard let notice = StandbyNotice.text(of: spec, objects.service(named: spec.name)?.Spec) else { continue }
            engine.output.error("service \(spec.name): \(notice)")
        }
        for step in execution.services where step.action == .keep {
            if let spec = plan.service(named: step.name)?.spec { await warnOfProblems(ofVolumesOf: spec) }
        }
        var tied = specs.filter { spec in
            spec.localVolumeTie == .firm && !deployment.review.renamings.contains { $0.service == spec.name }
                && (spec.volumeTie != .none || objects.service(named: spec.name) != nil)
        }
        let keepers = deployment.survey.volumeKeepers
        tied.removeAll { $0.volumeTie == .none && !keepers.contains(objects.service(named: $0.name)?.ID ?? "") }
        if tied.isEmpty { return }
        let ordered = execution.order.compactMap { execution.services[$0].spec }
        let removals = execution.services.filter { $0.action == .remove }.compactMap { objects.service(named: $0.name) }
        let outcomes = await engine.placementTrial(of: ordered, removing: removals)
        for spec in tied {
            guard let obstacles = outcomes[spec.name]?.Obstacles, !obstacles.isEmpty else { continue }
            let reasons = obstacles.map(\.Explanation).joined(separator: "; ")
            engine.output.warning("service \(spec.name) will wait for a node: \(reasons)")
        }
    }

    /// For a service that is not sent to the managers, whose answer would have these warnings.
    private func warnOfProblems(ofVolumesOf spec: ServiceSpec) async {
        guard spec.standbyInterval != nil || !spec.backupLabels.isEmpty,
            let list = try? await engine.clusterVolumes(.stored, EngineClient.filters(parsing: ["problems=true"]))
        else { return }
        for volume in list.sortedVolumes where volume.Services.contains(spec.name) {
            for problem in volume.Problems { engine.output.warning("volume \(volume.Name): \(problem)") }
        }
    }
}

extension DeploymentView {
    /// Whether its client has left without a verdict, as with `--detach`, and nobody has cancelled or undone it. A
    /// client with a verdict detaches too, but its watch is done, or it has begun a rollback.
    var isAcceptedUnwatched: Bool {
        let isJudged: Bool = Steps.contains { $0.Kind == "rollback" || $0.Kind == "watch" && $0.State == "done" }
        return client == .detached && !isJudged && cause != .cancelled && !RolledBack
    }
}
