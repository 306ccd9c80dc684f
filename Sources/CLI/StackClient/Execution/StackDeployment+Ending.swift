import ClusterModel
import Compose
import Deploying
import DockerSchema
import SourceSchema
package import SwarmClient

/// How a deployment has ended for its client. A failure's message says what has become of the stack.
package enum DeploymentOutcome {
    case succeeded
    /// Nothing is left to do: the stack is rolled back, or stays as it is.
    case failed(CommandFailure)
    /// The client could not write the rollback, and leaves it to the leader.
    case rollbackDue(CommandFailure)

    package var failure: CommandFailure? {
        switch self {
        case .succeeded: nil
        case .failed(let failure), .rollbackDue(let failure): failure
        }
    }
}

/// The client's shell of the ``DeploymentMachine/Ending``: the requests of each step, and the words for its outcome.
extension StackDeployment {
    private typealias Ending = DeploymentMachine.Ending

    /// Ends a deployment whose services stay.
    mutating func finish() async throws {
        let (outcome, error) = await end(.stands, after: nil)
        guard let error else { return }
        guard outcome == .unpruned else { throw error }
        engine.output.warning("nothing was pruned: \(error)")
    }

    /// Ends a deployment that has failed, and rolls it back if it has asked for that.
    package mutating func end(after cause: CommandFailure) async -> DeploymentOutcome {
        var failure = cause
        // The offered commands need the waiting task, so only a stated `--on-failure` takes it away.
        if cause.awaitsChoice, policy.onFailure == nil { undoes = false }
        var (outcome, error) = await end(.failed(cause.deploymentCause, hasChanges: returnPoint != nil), after: cause)
        var partial: String?
        if let view = (error as? DeploymentEnded)?.view, view.isRollingBack || view.RolledBack {
            (outcome, error, partial) = await EngineClient.$record.withValue(nil) { await followRollback(view) }
        }
        if [.restoring, .rolledBack].contains(outcome) || partial != nil {
            failure.message = Ending.undone(failure.message)
        }
        if let partial {
            failure.message +=
                "\n" + partial + (error.map { Ending.undone("\nThe stack does not work yet: \($0)") } ?? "")
            if cause.status == .timedOut, policy.onFailure == nil {
                failure.message += "\nIf it is only slow, deploy again with a longer --timeout."
            }
            failure.disconnection = nil
            return .failed(failure)
        }
        let (reason, number) = (error.map { "\($0)" } ?? "", returnPoint ?? 0)
        switch outcome {
        case .kept, .unpruned, .pruningFailed:
            recorder.releaseTurn()
            return .failed(undoes ? failure : await withWayBack(failure))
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
                requested.isEmpty ? "it did not exist before and was removed." : "it is at revision \(number) again."
            if scope.hasMetOthers { failure.message += " What other commands have changed meanwhile stays." }
            if policy.onFailure == nil, cause.status == .timedOut {
                failure.message += "\nIf it is only slow, deploy with a longer --timeout, or with --on-failure keep."
            }
        }
        // The daemon has answered since.
        failure.disconnection = nil
        return outcome == .rollbackFailed(isDue: true) ? .rollbackDue(failure) : .failed(failure)
    }

    /// - Returns: also the leader's words, if the stack has not returned as a whole.
    private mutating func followRollback(_ first: DeploymentView) async -> (Ending.Outcome, (any Error)?, String?) {
        adoptRecord()
        notes.undo()
        notes.leaveToLeader()
        say("Rolling back stack \(plan.name)")
        let view: DeploymentView
        do { view = try await awaitLeadersRollback(first) } catch { return (.restoring, error, nil) }
        guard view.isFinished else {
            let text = "The leader goes on with the rollback: `swarmctl stack wait \(plan.name)` tells its outcome."
            return (.restoring, nil, view.PartialRollback ?? text)
        }
        // It was refused, cancelled or taken over, which the end of its message says.
        guard view.RolledBack, view.cause != .cancelled, view.rollbacks(.pending).isEmpty else {
            return (.yielded, nil, String(view.Message?.split(separator: "\n").last ?? ""))
        }
        do {
            _ = try await perform(.awaitServices, after: nil)
            if view.HasPlan != true { _ = try await perform(.removeCreatedObjects, after: nil) }
            return (.rolledBack, nil, view.PartialRollback)
        } catch {
            let isLate = (error as? CommandFailure)?.status == .timedOut
            return (isLate ? .restoring : .rollbackFailed(isDue: false), error, view.PartialRollback)
        }
    }

    private var returnPoint: UInt64? { if case .revision(let number) = memory { number } else { nil } }

    /// - Returns: also the error of the step that was not taken.
    private mutating func end(_ verdict: Ending.Verdict, after failure: CommandFailure?) async
        -> (Ending.Outcome, (any Error)?)
    {
        var ending = Ending(verdict, rollsBack: undoes)
        var cause: (any Error)?
        while let step = ending.next {
            do { ending.record(try await perform(step, after: failure)) } catch {
                let known = error as? CommandFailure
                ending.record(
                    known?.httpStatus ?? 500 < 500 ? .refusal : known?.status == .timedOut ? .timeout : .other)
                cause = error
            }
        }
        return (ending.outcome, cause)
    }

    private mutating func perform(_ step: Ending.Step, after failure: CommandFailure?) async throws -> Ending.Obstacle?
    {
        switch step {
        case .pruneServices: if policy.prunes { try await pruneServices() }
        case .storeRevision: await rememberOutcome()
        case .pruneObjects: if policy.prunes { try await pruneObjects() }
        case .claimRollback:
            if let failure { recorder.beginRollback(after: failure) }
            return try await claimRollback()
        case .stopWriters:
            if scope.undoesOnlyOwn, recorder.view?.ReturnTo == nil {
                // It has changed no service, and another deployment's rollback may have deleted its return point.
                memory = .revision(try await engine.rememberStack(plan.name))
            }
            try await removeWriters(beforeReturningTo: returnPoint ?? 0)
        case .restoreServices:
            _ = try await engine.rollBackStack(plan.name, to: returnPoint, forgets: true, isOwn: scope.undoesOnlyOwn)
            recorder.noteRolledBack()
            recorder.releaseTurn()
            say("Rolling back stack \(plan.name)")
        case .awaitServices:
            requested = try await StackSnapshot(at: plan.name, engine).requested
            let awaited = requested.filter { !scope.neighbours.contains($0.value.spec.Name ?? "") }
            if awaited.isEmpty { break }
            try await StackWait(engine: engine, stack: plan.name, options: policy.rollbackWait, requested: awaited)
                .run()
        case .removeCreatedObjects:
            // A service that another command has changed meanwhile may use them.
            let used = Set(requested.values.flatMap { objects.used(by: $0.spec) })
            for object in made.reversed() where object.kind != "services" && !used.contains(object.id) {
                try await engine.send("DELETE", [object.kind, object.id])
            }
        }
        return nil
    }

    private mutating func claimRollback() async throws -> Ending.Obstacle? {
        try await recorder.report()
        try await recorder.takeTurn(wait)
        if scope.undoesOnlyOwn, let view = recorder.view {
            guard Set(view.Changed).isDisjoint(with: view.Overtaken) else { return .rival }
        } else if hasOtherChanges(in: try await StackSnapshot(at: plan.name, engine)) {
            return .rival
        }
        adoptRecord()
        notes.undo()
        return nil
    }

    private mutating func pruneServices() async throws {
        // The wait for the services has released the turn.
        if undoes { try await recorder.takeTurn(wait) }
        for service in surplusServices where !isOvertaken(service.Spec.Name ?? "") {
            try await remove(service)
            say("Removing service \(service.Spec.Name ?? service.ID)")
            recorder.mark(.removal, service.Spec.Name ?? service.ID, .done)
            notes.finish("removal of service \(service.Spec.Name ?? service.ID)")
            objects.services.removeAll { $0.ID == service.ID }
        }
    }

    /// Removes the objects that neither a service nor a revision uses.
    private mutating func pruneObjects() async throws {
        objects.services = try await engine.get(["services"], as: [Docker.Service].self)
        let unused: [StackObjects.Unused]
        do {
            unused = try await prunable(among: objects, remembered: try await rememberedSpecs())
        } catch {
            engine.output.warning(
                "unused networks, secrets and configs were not removed, as earlier revisions may need them: \(error)"
            )
            return
        }
        for object in unused {
            do {
                try await engine.send("DELETE", [object.kind, object.id])
                say("Removing \(object.singular) \(object.name)")
            } catch let failure as CommandFailure where failure.httpStatus == 404 {
                // The leader has removed it while this client was out of touch.
            } catch let failure as CommandFailure where failure.status == .refused {
                engine.output.warning("\(object.name) was not removed: \(failure.message)")
            }
        }
    }
}
