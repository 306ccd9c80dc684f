import AccessSchema
import ClusterModel
import Compose
package import DockerSchema
import SourceSchema
package import SwarmClient

/// Saves a stack's state before a deployment, and rolls back to it.
extension StackDeployment {
    enum Memory: Hashable {
        /// Nothing has changed yet.
        case nothing
        /// The managers refused to save a revision.
        case refused
        case revision(UInt64)
    }

    /// Has the managers save the stack as a revision, before the first change to a service.
    ///
    /// - Throws: ``CommandFailure`` if they cannot and the deployment is to be rolled back on failure.
    mutating func remember() async throws {
        guard memory == .nothing else { return }
        do {
            memory = .revision(try await engine.rememberStack(plan.name))
        } catch let failure as CommandFailure where failure.httpStatus != nil {
            guard !undoes else {
                throw CommandFailure(
                    "nothing was deployed, because a rollback would not be possible: \(failure.message)")
            }
            memory = .refused
            Console.warning(
                "it will not be possible to roll back stack \(plan.name) to its previous state: \(failure.message)"
            )
        }
    }

    /// Saves the deployed state as a revision, so that the history shows the time of this deployment. If that fails,
    /// the next deployment saves it.
    func rememberOutcome() async {
        // A cluster that records deployments also keeps hooks and conditions, which may change while no spec does.
        let deployed = Set(requested.values.compactMap(\.spec.Name))
        if recorder.view != nil, !deployed.isEmpty {
            let procedures = plan.services.filter { deployed.contains($0.spec.name) }.map(\.procedure)
            do {
                let request = RevisionRequest(Procedures: procedures.map(ProcedureView.init))
                try await engine.send("POST", ["stacks", plan.name, "revisions"], [], request)
                return
            } catch  where procedures.contains(where: { !$0.isEmpty }) {
                Console.warning(
                    "the history and `stack export` lack x-pre-deploy and depends_on of these files: \(error)")
            } catch {
                // Nothing is lost that the next deployment would not save.
            }
        }
        if case .revision = memory { _ = try? await engine.rememberStack(plan.name) }
    }

    /// The service specs of all revisions that the stack can be rolled back to.
    ///
    /// - Throws: if they cannot be fetched. Pruning must not continue then, because a removed secret cannot be
    ///   restored.
    func rememberedSpecs() async throws -> [Docker.ServiceSpec] { try await engine.rememberedSpecs(ofStack: plan.name) }

    /// Rolls the stack back to its state before the deployment.
    ///
    /// - Returns: the failure, with the outcome of the rollback appended.
    func undone(after failure: CommandFailure) async -> CommandFailure {
        var failure = failure
        // The deployment failed before it changed anything.
        guard case .revision(var number) = memory else { return failure }
        let isOwn = scope.undoesOnlyOwn
        do {
            guard !failure.isOvertaken, try await takeTurnForRollback(after: failure) else {
                failure.message +=
                    "\nNothing was rolled back, as that would undo the other deployment too. `swarmctl stack diff` shows what is left to do."
                return failure
            }
        } catch let ended as DeploymentEnded {
            failure.message += "\n\(ended.failure.message)"
            return failure
        } catch {
            failure.message +=
                "\nNothing was rolled back, as that might undo another deployment, which cannot be looked for: \(error)"
            failure.isRollbackDue = true
            return failure
        }
        notes.undo()
        // The daemon is back, and the message below describes the outcome.
        failure.disconnection = nil
        failure.isRollbackDue = true
        do {
            if isOwn, let stored = recorder.view?.ReturnTo {
                number = stored
            } else if isOwn {
                // It has changed no service, and another deployment's rollback may have deleted its return point.
                number = try await engine.rememberStack(plan.name)
            }
            try await removeWriters(beforeReturningTo: number)
            _ = try await engine.rollBackStack(plan.name, to: number, forgets: true, isOwn: isOwn)
            recorder.noteRolledBack()
            recorder.releaseTurn()
            failure.isRollbackDue = false
            say("Rolling back stack \(plan.name)")
            let services = try await StackSnapshot(at: plan.name, engine).requested
            let awaited = services.filter { !scope.neighbours.contains($0.value.spec.Name ?? "") }
            if !awaited.isEmpty {
                do {
                    try await StackWait(
                        engine: engine, stack: plan.name, options: rollbackWait ?? wait, requested: awaited
                    ).run()
                } catch let late as CommandFailure where late.status == .timedOut {
                    failure.message +=
                        "\nThe rollback to revision \(number) goes on, and `swarmctl stack ps \(plan.name)` shows it: \(late)"
                    return failure
                }
            }
            // A service that another command has changed meanwhile may use them.
            let used = Set(services.values.flatMap { objects.used(by: $0.spec) })
            for object in made.reversed() where object.kind != "services" && !used.contains(object.id) {
                try await engine.send("DELETE", [object.kind, object.id])
            }
            failure.message += "\nThe stack was rolled back: "
            failure.message +=
                services.isEmpty ? "it did not exist before and was removed." : "it is at revision \(number) again."
            if scope.hasMetOthers { failure.message += " What other commands have changed meanwhile stays." }
        } catch {
            // The managers would refuse it again.
            if let status = (error as? CommandFailure)?.httpStatus, status < 500 { failure.isRollbackDue = false }
            failure.message += "\nThe rollback failed: \(error)"
            if number > 0 {
                failure.message +=
                    "\nTo try again, run `swarmctl stack rollback --to \(number) \(plan.name)` on a manager."
            }
        }
        return failure
    }
}

extension StackDeployment {
    /// - Returns: false if the rollback would undo another deployment.
    private func takeTurnForRollback(after failure: CommandFailure) async throws -> Bool {
        recorder.beginRollback(after: failure)
        try await recorder.report()
        try await recorder.takeTurn(wait)
        guard scope.undoesOnlyOwn, let view = recorder.view else {
            return !hasOtherChanges(in: try await StackSnapshot(at: plan.name, engine))
        }
        return Set(view.Changed).isDisjoint(with: view.Overtaken)
    }

    /// Whether another command has changed the stack since the deployment began, so that a rollback of the whole stack
    /// would undo that too.
    func hasOtherChanges(in look: StackSnapshot) -> Bool {
        guard ReplacedSpecs(among: look.services, requested).isEmpty else { return true }
        guard let baseline else { return false }
        return look.services.contains { service in
            !service.isPreDeploy && !attempted.contains(service.Spec.Name ?? "") && !service.hasRolledBackByItself
                && baseline.first { $0.ID == service.ID }?.Spec.TaskTemplate != service.Spec.TaskTemplate
        }
    }
}

extension EngineClient {
    /// - Returns: the stack's current revision number; 0 if it has no services.
    func rememberStack(_ name: String) async throws -> UInt64 {
        try await newer { try await post(["stacks", name, "revisions"], as: Docker.RevisionNumber.self) }.Number
    }

    /// - Parameters:
    ///   - number: nil for the latest revision that differs from the current state.
    ///   - forgets: whether to delete the later revisions.
    ///   - isOwn: whether only the changes of the current deployment are undone.
    /// - Returns: the number of the restored revision.
    package func rollBackStack(_ name: String, to number: UInt64?, forgets: Bool = false, isOwn: Bool = false)
        async throws
        -> UInt64
    {
        var query = number.map { [("to", String($0))] } ?? []
        if forgets { query.append(("forget", "1")) }
        if isOwn { query.append(("own", "1")) }
        return try await newer {
            try await post(["stacks", name, "rollback"], query, as: Docker.RevisionNumber.self)
        }.Number
    }

    /// The hooks and conditions of the stack's services; empty if the cluster keeps no revisions.
    func procedures(ofStack name: String) async throws -> [ServiceProcedure] {
        do {
            let revisions: [AccessJSON.Revision] = try await get(["stacks", name, "revisions"])
            return try (revisions.first?.Procedures ?? []).map { try $0.procedure() }
        } catch let failure as CommandFailure where [400, 404].contains(failure.httpStatus) || failure.isBlockedByProxy
        {
            return []
        }
    }

    /// The service specs of all revisions of the stack.
    package func rememberedSpecs(ofStack name: String) async throws -> [Docker.ServiceSpec] {
        do {
            return try await revisions(ofStack: name).flatMap(\.Services)
        } catch let failure as CommandFailure where [400, 404].contains(failure.httpStatus) {
            // No revisions: the stack has none, the daemon is too old, or a node cannot read them yet.
            return []
        }
    }

    /// Newest first.
    package func revisions(ofStack name: String) async throws -> [Docker.Revision] {
        try await newer { try await get(["stacks", name, "revisions"]) }
    }

    /// Newest first.
    package func revisions(ofService name: String) async throws -> [Docker.Revision] {
        try await newer { try await get(["services", name, "revisions"]) }
    }

    /// Wraps a request to an endpoint that older daemons lack, and turns their 404 into a clear error.
    package func newer<Value>(_ request: () async throws -> Value) async throws -> Value {
        do {
            return try await request()
        } catch var failure as CommandFailure where failure.isUnknownRoute {
            failure.message = "the daemon at \(address) is too old for this command: upgrade it"
            throw failure
        }
    }
}
