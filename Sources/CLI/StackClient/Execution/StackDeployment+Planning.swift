import ClusterModel
import Compose
import Deploying
import DockerSchema
import Primitives
import SwarmClient

/// Gives the files and the cluster's answers to the ``StackPlanner``.
extension StackDeployment {
    func planner() throws -> StackPlanner {
        let names = Set(plan.services.map(\.spec.name))
        let present = objects.services.filter {
            $0.Spec.Labels?[StackLabels.namespace] == plan.name || names.contains($0.Spec.Name ?? "")
        }
        var planner = StackPlanner(
            stack: plan.name, wanted: try plan.services.map(wanted), present: present.map(objects.present),
            comparison: objects.comparison)
        (planner.runsJobs, planner.sendsAccounts) = (policy.runsJobs, policy.registry.isSentToNodes)
        (planner.rollsBack, planner.watchesAll, planner.failing) = (undoes, policy.onFailure != nil, scope.failing)
        planner.acceptsRepairs = policy.onFailure == nil
        planner.doorPorts = objects.doorPorts
        planner.facts = Dictionary(formerFacts.map { ($0.name, $0) }) { first, _ in first }
        return planner
    }

    private func wanted(_ service: ServicePlan) throws -> WantedService {
        var wanted = try objects.wanted(service, resolution: resolution(for: service))
        wanted.procedure = plan.procedure(of: service)
        for (own, condition) in zip(service.dependencies, service.conditions) {
            var dependency = PlannedService.Dependency("\(plan.name)_\(own.service)", condition)
            (dependency.isOptional, dependency.place) = (!own.isRequired, own.place.lineDescription)
            wanted.dependencies.append(dependency)
            if own.restarts { wanted.restartsAfter.append(dependency.service) }
        }
        wanted.hookTitle = HiddenValues.masked(service.preDeploy?.title ?? "")
        wanted.hookImage = service.preDeploy?.image.flatMap { pinnedImages[$0] }
        return wanted
    }

    /// - Parameter sharers: see ``DeploymentReview/sharers``.
    func executionPlan(pruning surplus: [Docker.Service], sharers: Set<String>) async throws -> DeploymentPlan {
        let succession = succession
        var result = try planner().plan(
            pruning: surplus.compactMap(\.Spec.Name), formerWriters: Set(succession.handovers.map(\.formerName)))
        for (index, step) in result.services.enumerated() {
            result.services[index].details = HiddenValues.masked(step.details)
            result.services[index].notes = step.notes.map(HiddenValues.masked)
        }
        (result.skipsConditions, result.countsAllFailures) = (wait.detach, scope.isOfCommit)
        result.gainedVolumes = succession.gained.sorted()
        result.sharers = sharers.sorted().compactMap { ServiceID($0) }
        result.startsEmpty = policy.overrides.newVolumes
        if undoes { result.createdObjects = made.compactMap(\.key) }
        if policy.prunes, recorder.view != nil {
            result.surplusObjects = try await withoutHandmade(objects.unplanned(plan)).compactMap(\.key)
        }
        return result
    }

    /// Whether the managers resolve the service's tag. With `always`, `resolveImages` has already looked it up, and
    /// they only look up the platforms of an image that the files name by its digest.
    func leavesImageToManagers(_ name: String) -> Bool {
        guard let service = servicePlan(name) else { return false }
        guard resolution(for: service) == .always else { return resolution(for: service) == .changed }
        return [service.spec.labels[StackLabels.image], service.preDeploy?.image].contains { $0?.contains("@") == true }
    }

    func servicePlan(_ name: String) -> ServicePlan? { plan.services.first { $0.spec.name == name } }
    func existing(_ name: String) -> Docker.Service? { objects.services.first { $0.Spec.Name == name } }

    /// Warns, before an old task is stopped, if the new one would wait for the node that has its volumes. Also explains
    /// a new standby copy, and names the problems of unchanged services' volumes.
    func warnOfVolumes(in execution: DeploymentPlan) async {
        let specs = execution.services.compactMap(\.spec)
        for spec in specs {
            guard let notice = StandbyNotice.text(of: spec, existing(spec.name)?.Spec) else { continue }
            engine.output.error("service \(spec.name): \(notice)")
        }
        for step in execution.services where step.action == .keep {
            if let spec = servicePlan(step.name)?.spec { await warnOfProblems(ofVolumesOf: spec) }
        }
        var tied = specs.filter { spec in
            spec.localVolumeTie == .firm && !renamings.contains { $0.service == spec.name }
                && (spec.volumeTie != .none || existing(spec.name) != nil)
        }
        tied.removeAll { $0.volumeTie == .none && !volumeKeepers.contains(existing($0.name)?.ID ?? "") }
        if tied.isEmpty { return }
        let ordered = execution.order.compactMap { execution.services[$0].spec }
        let removals = execution.services.filter { $0.action == .remove }.compactMap { existing($0.name) }
        let outcomes = await trial(ordered, removals)
        for spec in tied {
            guard let obstacles = outcomes[spec.name]?.Obstacles, !obstacles.isEmpty else { continue }
            let reasons = obstacles.map(\.Explanation).joined(separator: "; ")
            engine.output.warning("service \(spec.name) will wait for a node: \(reasons)")
        }
    }
}

extension ServicePlan {
    /// In the order of the dependencies.
    var conditions: [ServiceProcedure.Dependency.Condition] {
        dependencies.map { dependency in
            switch dependency.condition {
            case .started: .started
            case .healthy: .healthy
            case .completed: .completed
            }
        }
    }
}
