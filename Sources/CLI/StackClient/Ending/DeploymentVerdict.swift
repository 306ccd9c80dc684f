import AccessSchema
import ClusterModel
import Compose
import DockerSchema
import SourceSchema
import SwarmClient

/// Tells the leader how a deployment's wait has ended, follows its pruning or rollback, and words the outcome.
struct DeploymentVerdict {
    private static let yielded: String =
        "Nothing was rolled back, as that would undo the other deployment too. `swarmctl stack diff` shows what is left to do."

    let plan: StackPlan
    let policy: DeploymentPolicy
    let objects: StackObjects
    let engine: EngineClient
    let reporter: DeploymentReporter

    private var recorder: DeploymentRecorder { reporter.recorder }
    private var leader: LeaderEnding {
        LeaderEnding(stack: plan.name, policy: policy, engine: engine, recorder: recorder)
    }

    /// The outcome of a deployment whose phase has thrown.
    func outcome(of error: any Error, _ journal: inout DeploymentJournal) async -> DeploymentOutcome {
        switch error {
        case let neighbours as NeighbourFailure:
            do { try await keep(despite: neighbours.failure) } catch {
                return .failed(CommandFailure(ofDeployment: error))
            }
            return .failed(neighbours.failure)
        case let ended as DeploymentEnded where ended.view.isFinished && ended.view.cause == nil:
            // The leader has completed the deployment while this client was out of touch.
            reporter.say("\(plan.name): deployment \(ended.view.ID) succeeded")
            return .succeeded
        case let failure as CommandFailure where !failure.isLeftToLeader: return await fail(with: failure, &journal)
        default: return .failed(CommandFailure(ofDeployment: error))
        }
    }

    // MARK: Services that stay

    /// Has the leader prune and store the stack's revision, and prints what it has removed.
    ///
    /// - Parameter failure: that of services which the deployment has not changed.
    /// - Throws: ``CommandFailure`` if the deployment has failed after all.
    func keep(despite failure: CommandFailure? = nil) async throws {
        recorder.mark(.watch, "", .done)
        if let failure { recorder.note(failure) }
        let known: DeploymentReport = recorder.draftReport
        let view: DeploymentView
        do {
            view = try await leader.follow(try await recorder.handOver())
        } catch is LeaderEnding.RecordRemoved where plan.services.isEmpty {
            // The leader deletes the record of a stack without services as soon as it has succeeded.
            for step in known.Steps ?? [] where step.Kind == "removal" && step.State != "done" {
                reporter.say("Removing service \(step.Subject)")
            }
            return
        } catch {
            return engine.output.warning("the deployment's outcome is not known yet: \(error)")
        }
        if let cause = view.cause, cause != failure?.deploymentCause || view.RolledBack {
            var ended = CommandFailure(DeploymentEnded(view: view).description, status: cause.status)
            ended.isLeftToLeader = true
            ended.isOvertaken = cause == .superseded
            throw ended
        }
        // For 0.9.0: its leader does not log the removal of a service.
        let removed = view.Steps.filter { $0.Kind == "removal" && $0.State == "done" }
        var seen = Set((known.Log ?? []) + (known.Warnings ?? []))
        for line in removed.map({ "Removing service \($0.Subject)" }) + (view.Log ?? []) {
            if seen.insert(line).inserted { reporter.say(line) }
        }
        for warning in view.Warnings ?? [] where !seen.contains(warning) { engine.output.warning(warning) }
        if !view.isFinished, policy.prunes {
            engine.output.warning("the leader has yet to prune: `swarmctl stack wait \(plan.name)` tells the outcome")
        }
    }

    /// Has the managers store the stack as a revision, with the hooks and conditions of the services deployed so far. If
    /// that fails, the next deployment stores it.
    func saveRevision(_ journal: DeploymentJournal) async {
        let deployed = Set(journal.requested.values.compactMap(\.spec.Name))
        let procedures = plan.services.filter { deployed.contains($0.spec.name) }.map(plan.procedure)
        let request = RevisionRequest(Procedures: procedures.map(ProcedureView.init))
        _ = try? await engine.send("POST", ["stacks", plan.name, "revisions"], [], request)
    }

    // MARK: Failures

    /// Has the leader roll a failed deployment back, if it has asked for that.
    func fail(with cause: CommandFailure, _ journal: inout DeploymentJournal) async -> DeploymentOutcome {
        let cause: CommandFailure = await withStarts(cause, journal)
        guard journal.rollsBack, journal.returnPoint != nil else {
            recorder.releaseTurn()
            return .failed(journal.rollsBack ? cause : await withWayBack(cause, journal))
        }
        if cause.isOvertaken { return .failed(cause.adding(Self.yielded)) }
        let claimed: DeploymentView
        do { claimed = try await claimRollback(after: cause) } catch let ended as DeploymentEnded {
            return .failed(cause.adding(ended.description))
        } catch {
            let text = "Nothing was rolled back, as that might undo another deployment, which cannot be looked for"
            return .rollbackDue(cause.adding("\(text): \(error)"))
        }
        guard claimed.client == .detached || Set(claimed.Changed).isDisjoint(with: claimed.Overtaken) else {
            return .failed(cause.adding(Self.yielded))
        }
        if let number = policy.continuedRevision, number == journal.returnPoint, claimed.ReturnTo == nil {
            return .failed(cause.adding("The rollback failed: stack \(plan.name) no longer has revision \(number)"))
        }
        journal.adopt(claimed)
        reporter.notes.undo()
        reporter.say("Rolling back stack \(plan.name)")
        // The daemon has answered since.
        var failure: CommandFailure = cause
        failure.disconnection = nil
        guard !claimed.Changed.isEmpty else {
            // Another deployment's rollback may have deleted its return point.
            if let number = try? await engine.rememberStack(plan.name) { journal.returnPoint = number }
            recorder.noteRolledBack()
            recorder.releaseTurn()
            return .failed(await awaitFormerServices(after: failure, nil, &journal))
        }
        let first: DeploymentView
        do { first = try await recorder.handOver() } catch {
            return .rollbackDue(failure.adding("The leader rolls it back, but has not confirmed that: \(error)"))
        }
        reporter.notes.leaveToLeader()
        return .failed(await followRollback(first, after: failure, &journal))
    }

    /// Records the failure, and waits for the turn.
    private func claimRollback(after failure: CommandFailure) async throws -> DeploymentView {
        recorder.beginRollback(after: failure)
        do {
            try await recorder.report()
            try await recorder.takeTurn(policy.wait)
            return try await recorder.report()
        } catch let ended as DeploymentEnded where ended.view.isRollingBack || ended.view.RolledBack {
            // The leader has taken the rollback already.
            return ended.view
        }
    }

    private func followRollback(
        _ first: DeploymentView, after failure: CommandFailure, _ journal: inout DeploymentJournal
    ) async -> CommandFailure {
        let view: DeploymentView
        do { view = try await leader.follow(first) } catch { return failure.adding(restoring(journal, error)) }
        guard view.isFinished else {
            let text = "The leader goes on with the rollback: `swarmctl stack wait \(plan.name)` tells its outcome."
            return failure.adding(view.PartialRollback ?? text)
        }
        if view.RolledBack, view.cause != .cancelled, view.rollbacks(.pending).isEmpty {
            return await awaitFormerServices(after: failure, view, &journal)
        }
        // It was refused, cancelled or taken over, which the end of its message says.
        let ended = failure.adding(String(view.Message?.split(separator: "\n").last ?? ""))
        guard !view.RolledBack, view.cause == failure.deploymentCause, let number = journal.returnPoint, number > 0
        else { return ended }
        return ended.adding("To try again, run `swarmctl stack rollback --to \(number) \(plan.name)` on a manager.")
    }

    /// - Parameter view: the deployment after the leader's rollback; nil if it had changed no service.
    private func awaitFormerServices(
        after failure: CommandFailure, _ view: DeploymentView?, _ journal: inout DeploymentJournal
    ) async -> CommandFailure {
        do {
            journal.requested = try await StackSnapshot(at: plan.name, engine).requested
            let awaited = journal.requested.filter { !journal.scope.neighbours.contains($0.value.spec.Name ?? "") }
            let wait = StackWait(
                engine: engine, stack: plan.name, options: policy.rollbackWait, requested: awaited,
                mistakes: MistakeNotices(repeatsLines: true), rollsBack: true, listsTasks: false)
            if !awaited.isEmpty { try await wait.run() }
            if view?.HasPlan != true { try await removeCreatedObjects(journal) }
        } catch {
            if let partial = view?.PartialRollback {
                return failure.adding("\(partial)\nThe stack does not work yet: \(error)")
            }
            if (error as? CommandFailure)?.status == .timedOut { return failure.adding(restoring(journal, error)) }
            let failed = failure.adding("The rollback failed: \(error)")
            guard let number = journal.returnPoint, number > 0 else { return failed }
            return failed.adding(
                "To try again, run `swarmctl stack rollback --to \(number) \(plan.name)` on a manager.")
        }
        if let partial = view?.PartialRollback { return failure.adding(partial) }
        var text: String = "The stack was rolled back: "
        text +=
            journal.requested.isEmpty
            ? "it did not exist before and was removed." : "it is at revision \(journal.returnPoint ?? 0) again."
        if journal.scope.hasMetOthers { text += " What other commands have changed meanwhile stays." }
        return failure.adding(text)
    }

    /// Removes the networks, secrets and configs that the client has created for a plan of which no service was written.
    private func removeCreatedObjects(_ journal: DeploymentJournal) async throws {
        // A service that another command has changed meanwhile may use them.
        let used = Set(journal.requested.values.flatMap { objects.used(by: $0.spec) })
        for object in journal.created.reversed() where object.kind != "services" && !used.contains(object.id) {
            try await engine.send("DELETE", [object.kind, object.id])
        }
    }

    // MARK: Words

    private func restoring(_ journal: DeploymentJournal, _ error: any Error) -> String {
        "The rollback to revision \(journal.returnPoint ?? 0) goes on, and `swarmctl stack ps \(plan.name)` shows it: \(error)"
    }

    /// The names of the services whose completion others wait for.
    private var awaited: Set<String> {
        let keys = Set(plan.services.flatMap(\.dependencies).filter { $0.condition == .completed }.map(\.service))
        return Set(plan.services.filter { keys.contains($0.key) }.map(\.spec.name))
    }

    /// Tells of the new tasks that are still at work after a timeout, and of those that their health check has killed.
    private func withStarts(_ failure: CommandFailure, _ journal: DeploymentJournal) async -> CommandFailure {
        guard failure.status == .notReached || failure.status == .timedOut, !failure.isOvertaken,
            failure.disconnection == nil, !journal.requested.isEmpty, let former = journal.baseline,
            let look = try? await StackSnapshot(at: plan.name, engine)
        else { return failure }
        let starts: UnfinishedStarts = look.starts(awaited: awaited)
        var failure: CommandFailure = failure
        if failure.status == .timedOut, !journal.rollsBack,
            let notice = starts.notice(about: Set(journal.requested.keys))
        {
            // It precedes all logs and remedies. Summaries take the first line.
            let end: String.Index = failure.message.firstIndex(of: "\n") ?? failure.message.endIndex
            failure.message.insert(contentsOf: "\n" + notice, at: end)
        }
        return starts.killNotice(since: former).map(failure.adding) ?? failure
    }

    /// Appends the way back to the failure of a deployment that is not undone.
    private func withWayBack(_ failure: CommandFailure, _ journal: DeploymentJournal) async -> CommandFailure {
        let hasWaited = failure.status == .notReached || failure.status == .timedOut
        // A rollback would also undo another deployment.
        guard !failure.isOvertaken, failure.disconnection == nil, failure.httpStatus != 503,
            hasWaited || journal.returnPoint != nil
        else { return failure }
        // The revision of a deployment that ended halfway is not stored yet.
        if journal.returnPoint != nil || !journal.requested.isEmpty { await saveRevision(journal) }
        guard let history = try? await engine.revisions(ofStack: plan.name),
            let look = try? await StackSnapshot(at: plan.name, engine), !journal.hasOtherChanges(in: look),
            let line = WayBack.line(
                history, before: journal.returnPoint ?? .max, services: look.services,
                starts: look.starts(awaited: awaited), kind: "stack", name: plan.name)
        else { return failure }
        return failure.adding(line)
    }
}

extension CommandFailure {
    fileprivate func adding(_ line: String) -> CommandFailure {
        var failure: CommandFailure = self
        failure.message += "\n" + line
        return failure
    }
}
