import ClusterModel
import Compose
import Deploying
import DockerSchema
import SwarmClient

/// The last phase of a deployment: writes networks, secrets and configs, has the leader write the services that use
/// them, and watches the tasks.
struct Rollout {
    private let deployment: PreparedDeployment
    private let engine: EngineClient
    private let reporter: DeploymentReporter
    /// The cluster's objects as the rollout has last read or written them.
    private var objects: StackObjects
    private var binds: MissingBindWatch

    private var plan: StackPlan { deployment.plan }
    private var wait: Waiting { deployment.policy.wait }
    private var recorder: DeploymentRecorder { reporter.recorder }
    private var notices: RolloutNotices { RolloutNotices(plan: plan, engine: engine) }
    private var verdict: DeploymentVerdict {
        DeploymentVerdict(plan: plan, policy: deployment.policy, objects: objects, engine: engine, reporter: reporter)
    }

    init(
        _ deployment: PreparedDeployment, binds: MissingBindWatch, _ engine: EngineClient,
        _ reporter: DeploymentReporter
    ) {
        (self.deployment, self.engine, self.reporter) = (deployment, engine, reporter)
        (objects, self.binds) = (deployment.survey.objects, binds)
    }

    /// - Parameter beginning: that of the deployment, for the reported duration.
    mutating func run(_ journal: inout DeploymentJournal, since beginning: ContinuousClock.Instant) async
        -> DeploymentOutcome
    {
        do {
            let (steps, monitor) = try await apply(&journal)
            if deployment.policy.removesKeptFiles { try await engine.removeCurrentFiles(ofStack: plan.name) }
            // For 0.9.0: its leader neither stores the revision nor prunes objects while it executes a plan.
            let isUnpruned: Bool = !steps.surplusObjects.isEmpty
            if !journal.rollsBack { await verdict.saveRevision(journal) }
            recorder.enter(.watching)
            recorder.mark(.watch, "", .running)
            recorder.releaseTurn()
            if journal.scope.isWatched(wait) {
                try await watch(steps, after: monitor, &journal, since: beginning)
                await notices.reportFolders(besides: deployment.knownFolders, of: journal.attempted, reporter)
                recorder.mark(.watch, "", .done)
                if journal.rollsBack || isUnpruned { try await verdict.keep() }
            }
            if !wait.detach { await notices.reportShortfalls() }
            await notices.reportUnsavedData()
            await engine.reportRoutes(of: plan.services.map(\.spec), isQuiet: wait.quiet)
            return .succeeded
        } catch {
            if let failure = error as? CommandFailure, !failure.isLeftToLeader, failure.disconnection == nil,
                !journal.attempted.isEmpty
            {
                await notices.reportFolders(besides: deployment.knownFolders, of: journal.attempted, reporter)
            }
            return await verdict.outcome(of: error, &journal)
        }
    }

    /// - Returns: the executed steps, and what has shown them.
    private mutating func apply(_ journal: inout DeploymentJournal) async throws -> (DeploymentPlan, ExecutionMonitor) {
        let (plan, removals) = (plan, deployment.survey.removals)
        recorder.plan(removals.map { DeploymentRecorder.Step(.removal, $0.Spec.Name ?? $0.ID) })
        journal.scope.changed.formUnion(removals.compactMap(\.Spec.Name))
        recorder.enter(.applying)
        let isNew = objects.services(of: plan.name).isEmpty && journal.scope.bystanders.isEmpty
        do {
            try await ObjectWriter(plan: plan, engine: engine, reporter: reporter).write(&objects, &journal.created)
            try await PayloadOrigins(plan: plan, engine: engine).record(in: &objects)
            try await ContainerAliases(policy: deployment.policy, engine: engine)
                .add(of: deployment.survey, &objects, &journal, reporter)
            let planner = RolloutPlanner(deployment: deployment, objects: objects, engine: engine, reporter: reporter)
            let steps = try await planner.steps(&journal)
            let monitor = try await execute(steps, &journal)
            try await StackFolder(plan, objects).record(&journal.requested, wait, engine, recorder)
            return (steps, monitor)
        } catch var failure as CommandFailure where !failure.isLeftToLeader {
            if journal.rollsBack || journal.created.isEmpty { throw failure }
            let names = journal.created.map { "\($0.singular) \($0.name)" }.joined(separator: ", ")
            failure.message += "\nAlready created, and kept: \(names). Deploy again to continue"
            failure.message +=
                isNew && !failure.isOvertaken ? ", or run `swarmctl stack rm \(plan.name)` to remove the stack." : "."
            throw failure
        }
    }

    /// Has the leader execute the steps.
    private mutating func execute(_ steps: DeploymentPlan, _ journal: inout DeploymentJournal) async throws
        -> ExecutionMonitor
    {
        var execution = Execution(of: steps, plan, timeout: wait.limit, objects, journal, engine)
        var monitor = ExecutionMonitor(plan, deployment.policy, binds: binds, engine, reporter)
        defer {
            monitor.end()
            (objects, journal, binds) = (execution.objects, execution.journal, monitor.binds)
        }
        try await SubmittedPlan.submit(steps, of: deployment, objects, engine, reporter).run(&execution, &monitor)
        return monitor
    }

    /// Waits until the services have converged.
    private func watch(
        _ steps: DeploymentPlan, after monitor: ExecutionMonitor, _ journal: inout DeploymentJournal,
        since beginning: ContinuousClock.Instant
    ) async throws {
        // The wait's own requests report a daemon that is away, and a deployment that has ended.
        _ = try? await recorder.report()
        journal.adopt(recorder.view)
        let scope = journal.scope
        if scope.isOfCommit {
            for name in scope.neighbours.intersection(plan.services.map(\.spec.name)).sorted() {
                engine.output.warning("service \(name) did not work before this commit, which does not change it")
                journal.requested = journal.requested.filter { $0.value.spec.Name != name }
            }
        }
        var stackWait = StackWait(
            engine: engine, stack: plan.name, options: wait, requested: journal.requested, notes: reporter.notes,
            beginning: beginning, plan: steps, binds: binds, scope: scope, data: monitor.data,
            mistakes: monitor.mistakes, rollsBack: journal.rollsBack)
        let own = Set(plan.networks.filter { if case .created = $0 { true } else { false } }.map(\.name))
        let guests = plan.services.filter { !own.isSuperset(of: $0.networks.map(\.network)) }
        stackWait.guests = Set(guests.map(\.spec.name))
        let living = deployment.former.facts.flatMap(\.tasks).filter { !$0.state.isTerminal }
        stackWait.mistakes.livingTasks = Set(living.map(\.id))
        if !scope.isOfCommit { stackWait.detachOptions = journal.rollsBack ? "--detach --on-failure keep" : "--detach" }
        defer { (journal.requested, journal.scope) = (stackWait.requested, stackWait.scope) }
        try await stackWait.watch()
    }
}
