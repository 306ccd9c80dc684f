package import ClusterModel
package import ClusterState
import Deploying
import LoopCore
package import Primitives

/// The leader's shell of the ``StackWatch``, for a deployment without a client. A new leader begins a new watch.
package struct UnattendedWatch: Sendable {
    package enum Verdict: Hashable {
        case waiting
        case succeeded
        case failed(DeploymentCause, String)
    }

    private var watch: StackWatch
    /// The services that count although the deployment has not changed them.
    private let unchanged: [String]
    /// The failed set-up services that run again besides its changes. Another failure of theirs undoes nothing.
    private let retried: [String]
    /// The services that a retry finds already written. They have yet to work, like its own changes.
    private let unproven: [String]
    private let start: Timestamp
    private var nextLook = Timestamp.zero

    /// - Parameter steadySince: the timeout counts from then at the earliest, because tasks need their time again after an
    ///   outage or a restore.
    package init(_ deployment: StoredDeployment, in tables: ClusterTables, now: Timestamp, steadySince: Timestamp) {
        let plan = tables.plan(of: deployment) ?? DeploymentPlan(guessedFor: deployment, in: tables)
        let timeout = min(deployment.timeout ?? DeploymentLimits.watchTimeout, DeploymentLimits.watchTimeout)
        let guests = plan.services.map(\.name).filter { name in
            tables.service(named: name)?.spec.task.networks.contains {
                tables.networks[$0.network]?.spec.labels[ClusterTask.stackLabel] != deployment.stack
            } == true
        }
        watch = StackWatch(stack: deployment.stack, timeout: timeout, plan: plan, guests: Set(guests))
        // A deployment that may be rolled back also answers for the services that worked before it.
        unchanged = plan.services.filter { service in
            service.action != .remove && (service.spec != nil || deployment.rollsBack && !service.wasFailing)
                && !deployment.changes.contains { $0.name == service.name }
        }.map(\.name)
        let changes = plan.services.filter(\.action.isChange)
        let again = changes.filter { $0.action == .restart && $0.wasFailing && $0.former?.holds(for: $0.spec) == true }
        retried = again.count < changes.count ? again.map(\.name) : []
        unproven = plan.services.filter { deployment.retries != nil && $0.action == .keep && $0.spec != nil }.map(
            \.name)
        start = min(now, max(deployment.since, steadySince))
    }

    package mutating func verdict(on deployment: StoredDeployment, in tables: ClusterTables, now: Timestamp) -> Verdict
    {
        guard now >= nextLook else { return .waiting }
        let replaced = tables.replacedServices(of: deployment)
        let overtaken = DeploymentQueue(ofStack: deployment.stack, in: tables).overtaken(deployment)
        let names =
            deployment.changes.filter { $0.fingerprint != nil && !replaced.contains($0.name) }.map(\.name)
            + unchanged.filter { !overtaken.contains($0) }
        // An inherited service may be the broken one that this deployment prunes.
        let pruned = Set(deployment.steps.filter { $0.kind == .removal }.map(\.subject))
        let services = names.filter { !pruned.contains($0) && !retried.contains($0) }.compactMap(tables.service(named:))
            .filter {
                $0.spec.stack == deployment.stack
            }
            .map { tables.facts(of: $0, for: deployment) }
        nextLook = now + DeploymentLimits.intervalPerTask * services.reduce(0) { $0 + $1.tasks.count }
        switch watch.judge(services, at: now - start, date: now).verdict {
        case .waiting: return .waiting
        case .failed(let message): return .failed(.tasksFailed, message)
        case .timedOut(let message): return .failed(.timedOut, message)
        case .converged:
            // A newer deployment's rollback restores a job's spec, but does not run it.
            let unrun = deployment.changes.map(\.name).filter { names.contains($0) && tables.lacksRun(ofJob: $0) }
            let lost = Set(unproven + unrun).intersection(overtaken).union(replaced).sorted().joined(separator: ", ")
            return lost.isEmpty ? .succeeded : .failed(.superseded, "changed by another command meanwhile: \(lost)")
        }
    }
}

extension ClusterTables {
    /// The names of the services that the deployment wrote, and that another command has since removed, or changed by more
    /// than scaling.
    func replacedServices(of deployment: StoredDeployment) -> [String] {
        deployment.changes.filter { change in
            let present = service(named: change.name)
            // The deployment itself prunes a service that it has inherited.
            if present == nil, deployment.steps.contains(where: { $0.kind == .removal && $0.subject == change.name }) {
                return false
            }
            return change.fingerprint != nil && !change.holds(for: present?.spec)
                && present?.hasRolledBackByItself != true
        }.map(\.name)
    }

    /// Whether this is a job without a schedule, and no task of its present spec has completed.
    fileprivate func lacksRun(ofJob name: String) -> Bool {
        guard let job = service(named: name), job.spec.mode.isJob, job.spec.schedule == nil,
            !isMutant("UNRUN_JOB_TAKEN_FOR_DONE")
        else { return false }
        return !tasks(of: job.id).contains { task in
            var spec = task.spec
            spec.forceUpdate = job.spec.task.forceUpdate
            return task.status.state == .complete && spec.makesSameTask(as: job.spec.task)
        }
    }
}

extension DeploymentPlan {
    // For 0.9.0: as much as a watch needs of a plan that its client has executed itself.
    fileprivate init(guessedFor deployment: StoredDeployment, in tables: ClusterTables) {
        self.init()
        for service in deployment.changes.compactMap({ tables.service(named: $0.name) }) {
            var step = PlannedService(service.spec.name, service.previousSpec == nil ? .create : .update)
            step.isMonitored = deployment.rollsBack
            services.append(step)
        }
    }
}
