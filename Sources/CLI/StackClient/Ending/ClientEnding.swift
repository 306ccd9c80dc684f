import AccessSchema
import ClusterModel
import Compose
import Deploying
import DockerSchema
import SourceSchema
import SwarmClient

/// The client's shell of the ``DeploymentMachine/Ending``: the requests of each step, and the words for its outcome.
struct ClientEnding {
    private typealias Ending = DeploymentMachine.Ending

    let plan: StackPlan
    let policy: DeploymentPolicy
    let objects: StackObjects
    let engine: EngineClient
    let reporter: DeploymentReporter

    private var recorder: DeploymentRecorder { reporter.recorder }

    /// Ends a deployment whose services stay.
    func finish(_ journal: inout DeploymentJournal) async throws {
        let (outcome, error) = await run(.stands, after: nil, &journal)
        guard let error else { return }
        guard outcome == .unpruned else { throw error }
        engine.output.warning("nothing was pruned: \(error)")
    }

    /// Ends a deployment whose phase has thrown.
    func outcome(of error: any Error, _ journal: inout DeploymentJournal) async -> DeploymentOutcome {
        switch error {
        case let neighbours as NeighbourFailure:
            do { try await finish(&journal) } catch { return .failed(CommandFailure(ofDeployment: error)) }
            return .failed(neighbours.failure)
        case let ended as DeploymentEnded where ended.view.isFinished && ended.view.cause == nil:
            // The leader has completed the deployment while this client was out of touch.
            reporter.say("\(plan.name): deployment \(ended.view.ID) succeeded")
            return .succeeded
        case let failure as CommandFailure where !failure.isLeftToLeader: return await end(after: failure, &journal)
        default: return .failed(CommandFailure(ofDeployment: error))
        }
    }

    /// Ends a deployment that has failed, and rolls it back if it has asked for that.
    func end(after cause: CommandFailure, _ journal: inout DeploymentJournal) async -> DeploymentOutcome {
        var failure = cause
        let mayBeSlow = cause.status == .timedOut && !cause.isStuck && policy.onFailure == nil
        // The offered commands need the waiting task, so only a stated `--on-failure` takes it away.
        if cause.awaitsChoice, policy.onFailure == nil { journal.rollsBack = false }
        let verdict = Ending.Verdict.failed(cause.deploymentCause, hasChanges: journal.returnPoint.number != nil)
        var (outcome, error) = await run(verdict, after: cause, &journal)
        var partial: String?
        if let view = (error as? DeploymentEnded)?.view, view.isRollingBack || view.RolledBack {
            (outcome, error, partial) = await EngineClient.$record.withValue(nil) {
                await followRollback(view, &journal)
            }
        }
        if let partial {
            failure.message += "\n" + partial + (error.map { "\nThe stack does not work yet: \($0)" } ?? "")
            if mayBeSlow {
                failure.message += "\nIf it is only slow, deploy again with a longer --timeout."
            }
            failure.disconnection = nil
            return .failed(failure)
        }
        let (reason, number) = (error.map { "\($0)" } ?? "", journal.returnPoint.number ?? 0)
        switch outcome {
        case .kept, .unpruned, .pruningFailed:
            recorder.releaseTurn()
            return .failed(journal.rollsBack ? failure : await withWayBack(failure, journal))
        case .yielded:
            failure.message +=
                "\nNothing was rolled back, as that would undo the other deployment too. `swarmctl stack diff` shows what is left to do."
            return .failed(failure)
        case .unclaimed where error is DeploymentEnded:
            failure.message += "\n\(reason)"
            return .failed(failure)
        case .unclaimed:
            failure.message +=
                "\nNothing was rolled back, as that might undo another deployment, which cannot be looked for: \(reason)"
            return .rollbackDue(failure)
        case .rollbackFailed:
            failure.message += "\nThe rollback failed: \(reason)"
            if number > 0 {
                failure.message +=
                    "\nTo try again, run `swarmctl stack rollback --to \(number) \(plan.name)` on a manager."
            }
        case .restoring:
            failure.message +=
                "\nThe rollback to revision \(number) goes on, and `swarmctl stack ps \(plan.name)` shows it: \(reason)"
        case .rolledBack:
            failure.message += "\nThe stack was rolled back: "
            failure.message +=
                journal.requested.isEmpty
                ? "it did not exist before and was removed." : "it is at revision \(number) again."
            if journal.scope.hasMetOthers { failure.message += " What other commands have changed meanwhile stays." }
            if mayBeSlow {
                failure.message += "\nIf it is only slow, deploy with a longer --timeout, or with --on-failure keep."
            }
        }
        // The daemon has answered since.
        failure.disconnection = nil
        return outcome == .rollbackFailed(isDue: true) ? .rollbackDue(failure) : .failed(failure)
    }

    /// Appends the way back to the failure of a deployment that is not undone.
    private func withWayBack(_ failure: CommandFailure, _ journal: DeploymentJournal) async -> CommandFailure {
        let hasWaited = failure.status == .notReached || failure.status == .timedOut
        // A rollback would also undo another deployment.
        guard !failure.isOvertaken, failure.disconnection == nil, failure.httpStatus != 503,
            hasWaited || journal.returnPoint != .unsaved, journal.returnPoint != .refused
        else { return failure }
        // The revision of a deployment that ended halfway is not stored yet.
        await saveRevision(journal)
        let before = journal.returnPoint.number ?? .max
        guard let history = try? await engine.revisions(ofStack: plan.name),
            let look = try? await StackSnapshot(at: plan.name, engine), !journal.hasOtherChanges(in: look)
        else { return failure }
        var failure = failure
        if let line = WayBack.line(history, before: before, services: look.services, kind: "stack", name: plan.name) {
            failure.message += "\n" + line
        }
        return failure
    }

    /// - Returns: also the leader's words, if the stack has not returned as a whole.
    private func followRollback(_ first: DeploymentView, _ journal: inout DeploymentJournal) async
        -> (Ending.Outcome, (any Error)?, String?)
    {
        journal.adopt(recorder.view)
        reporter.notes.undo()
        reporter.notes.leaveToLeader()
        reporter.say("Rolling back stack \(plan.name)")
        let rollback = LeaderRollback(stack: plan.name, policy: policy, engine: engine, recorder: recorder)
        let view: DeploymentView
        do { view = try await rollback.follow(first) } catch { return (.restoring, error, nil) }
        guard view.isFinished else {
            let text = "The leader goes on with the rollback: `swarmctl stack wait \(plan.name)` tells its outcome."
            return (.restoring, nil, view.PartialRollback ?? text)
        }
        // It was refused, cancelled or taken over, which the end of its message says.
        guard view.RolledBack, view.cause != .cancelled, view.rollbacks(.pending).isEmpty else {
            return (.yielded, nil, String(view.Message?.split(separator: "\n").last ?? ""))
        }
        do {
            _ = try await perform(.awaitServices, after: nil, &journal)
            if view.HasPlan != true { _ = try await perform(.removeCreatedObjects, after: nil, &journal) }
            return (.rolledBack, nil, view.PartialRollback)
        } catch {
            let isLate = (error as? CommandFailure)?.status == .timedOut
            return (isLate ? .restoring : .rollbackFailed(isDue: false), error, view.PartialRollback)
        }
    }

    // MARK: Steps

    /// - Returns: also the error of the step that was not taken.
    private func run(_ verdict: Ending.Verdict, after failure: CommandFailure?, _ journal: inout DeploymentJournal)
        async -> (Ending.Outcome, (any Error)?)
    {
        var ending = Ending(verdict, rollsBack: journal.rollsBack)
        var cause: (any Error)?
        while let step = ending.next {
            do { ending.record(try await perform(step, after: failure, &journal)) } catch {
                let known = error as? CommandFailure
                ending.record(
                    known?.httpStatus ?? 500 < 500 ? .refusal : known?.status == .timedOut ? .timeout : .other)
                cause = error
            }
        }
        return (ending.outcome, cause)
    }

    private func perform(_ step: Ending.Step, after failure: CommandFailure?, _ journal: inout DeploymentJournal)
        async throws -> Ending.Obstacle?
    {
        let pruner = StackPruner(plan: plan, objects: objects, engine: engine, reporter: reporter)
        switch step {
        case .pruneServices:
            guard policy.prunes else { break }
            // The wait for the services has released the turn.
            if journal.rollsBack { try await recorder.takeTurn(policy.wait) }
            try await pruner.pruneServices(&journal)
        case .storeRevision: await saveRevision(journal)
        case .pruneObjects: if policy.prunes { try await pruner.pruneObjects() }
        case .claimRollback:
            if let failure { recorder.beginRollback(after: failure) }
            return try await claimRollback(&journal)
        case .stopWriters:
            if journal.scope.undoesOnlyOwn, recorder.view?.ReturnTo == nil {
                // It has changed no service, and another deployment's rollback may have deleted its return point.
                journal.returnPoint = .revision(try await engine.rememberStack(plan.name))
            }
            try await engine.removeWriters(
                ofStack: plan.name, beforeReturningTo: journal.returnPoint.number ?? 0, policy.wait)
        case .restoreServices:
            _ = try await engine.rollBackStack(
                plan.name, to: journal.returnPoint.number, forgets: true, isOwn: journal.scope.undoesOnlyOwn)
            recorder.noteRolledBack()
            recorder.releaseTurn()
            reporter.say("Rolling back stack \(plan.name)")
        case .awaitServices:
            journal.requested = try await StackSnapshot(at: plan.name, engine).requested
            let awaited = journal.requested.filter { !journal.scope.neighbours.contains($0.value.spec.Name ?? "") }
            if awaited.isEmpty { break }
            try await StackWait(
                engine: engine, stack: plan.name, options: policy.rollbackWait, requested: awaited,
                mistakes: MistakeNotices(repeatsLines: true), rollsBack: true, listsTasks: false
            )
            .run()
        case .removeCreatedObjects:
            // A service that another command has changed meanwhile may use them.
            let used = Set(journal.requested.values.flatMap { objects.used(by: $0.spec) })
            for object in journal.created.reversed() where object.kind != "services" && !used.contains(object.id) {
                try await engine.send("DELETE", [object.kind, object.id])
            }
        }
        return nil
    }

    private func claimRollback(_ journal: inout DeploymentJournal) async throws -> Ending.Obstacle? {
        try await recorder.report()
        try await recorder.takeTurn(policy.wait)
        if journal.scope.undoesOnlyOwn, let view = recorder.view {
            guard Set(view.Changed).isDisjoint(with: view.Overtaken) else { return .rival }
        } else if journal.hasOtherChanges(in: try await StackSnapshot(at: plan.name, engine)) {
            return .rival
        }
        journal.adopt(recorder.view)
        reporter.notes.undo()
        return nil
    }

    /// Saves the deployed state as a revision, so that the history shows the time of this deployment. If that fails,
    /// the next deployment saves it.
    private func saveRevision(_ journal: DeploymentJournal) async {
        // A cluster that records deployments also keeps hooks and conditions, which may change while no spec does.
        let deployed = Set(journal.requested.values.compactMap(\.spec.Name))
        if recorder.view != nil, !deployed.isEmpty {
            let procedures = plan.services.filter { deployed.contains($0.spec.name) }.map(plan.procedure)
            do {
                let request = RevisionRequest(Procedures: procedures.map(ProcedureView.init))
                try await engine.send("POST", ["stacks", plan.name, "revisions"], [], request)
                return
            } catch  where procedures.contains(where: { !$0.withoutFileReading.isEmpty }) {
                engine.output.warning(
                    "the history and `stack export` lack x-pre-deploy and depends_on of these files: \(error)")
            } catch {
                // Nothing is lost that the next deployment would not save.
            }
        }
        if case .revision = journal.returnPoint { _ = try? await engine.rememberStack(plan.name) }
    }
}
