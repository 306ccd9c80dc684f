import AccessSchema
package import ClusterModel
import Compose
package import DockerSchema
import SourceSchema
package import SwarmClient

/// Saves a stack's state before and after a deployment.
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
            engine.output.warning(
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
        if case .revision = memory { _ = try? await engine.rememberStack(plan.name) }
    }

    /// Finds the services whose `userns_mode: auto` may be as old as their tasks.
    mutating func deferUserNamespaces() async throws {
        let lacking = plan.services.indices.filter { index in
            let spec = plan.services[index].spec
            guard spec.task.container.userNamespace == .auto, let present = existing(spec.name) else { return false }
            return present.Spec.TaskTemplate?.ContainerSpec?.Labels?[UserNamespace.label] == nil
        }
        if lacking.isEmpty { return }
        let known = try await engine.procedures(ofStack: plan.name).filter(\.appliesUserNamespace).map(\.service)
        for index in lacking {
            plan.services[index].appliesUserNamespace = known.contains(plan.services[index].spec.name)
        }
    }

    /// The service specs of all revisions that the stack can be rolled back to.
    ///
    /// - Throws: if they cannot be fetched. Pruning must not continue then, because a removed secret cannot be
    ///   restored.
    func rememberedSpecs() async throws -> [Docker.ServiceSpec] { try await engine.rememberedSpecs(ofStack: plan.name) }
}

extension StackPlan {
    /// The limit of the variables' names in one revision, where each service has a copy.
    private static let variableNameBytes = 16 << 10

    /// The service's procedure, with the names by which `stack env set` tells an unused variable.
    func procedure(of service: ServicePlan) -> ServiceProcedure {
        var procedure = service.procedure
        let names = namedVariables.sorted().map { $0 + " " }.joined()
        if names.utf8.count * services.count <= Self.variableNameBytes { procedure.variableNames = names }
        return procedure
    }
}

extension EngineClient {
    /// - Returns: the stack's current revision number; 0 if it has no services.
    package func rememberStack(_ name: String) async throws -> UInt64 {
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
    package func procedures(ofStack name: String) async throws -> [ServiceProcedure] {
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
}
