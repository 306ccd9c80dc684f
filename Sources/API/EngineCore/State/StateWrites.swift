import Access
package import ClusterModel
package import ClusterState
package import DockerSchema
import EnginePorts
import Orchestration
package import Primitives

extension EnginePart {
    /// Proposes the changes that `change` derives from the newest state, and retries on a conflict with the cluster's
    /// own writes.
    ///
    /// A conflict with another user's write is not retried: `change` compares the spec version and throws.
    ///
    /// - Parameter picksName: also retry if a name is taken, because `change` picks a free one for its new object.
    /// - Returns: the new version of the changed objects; nil if there was nothing to change.
    @discardableResult
    package func write(
        picksName: Bool = false, _ change: (ClusterTables) async throws -> [Change]
    ) async throws -> Docker.ObjectVersion? {
        var attempt = 1
        while true {
            let tables = try await managerTables()
            var changes = try admitted(try await change(tables), in: tables)
            guard !changes.isEmpty else { return nil }
            changes += try fence(changes, in: tables)
            do {
                return Docker.ObjectVersion(Index: try await propose(changes, in: tables))
            } catch let failure as Failure
                where failure.code == .conflict || picksName && failure.code == .alreadyExists
            {
                guard attempt < EngineLimits.writeAttempts else { throw failure }
                attempt += 1
            }
        }
    }

    /// Proposes a new object that depends on no other. Name conflicts are detected when the transaction is applied, so
    /// the state is read only for a deployer's policy, and for the audit log.
    package func create(_ object: ClusterObject) async throws {
        if let refusal = DockerTexts.refusal(of: await cluster.membership()) { throw refusal }
        guard caller.isAdministrator else {
            let tables = try await managerTables()
            _ = try await propose(try admitted([.create(object)], in: tables), in: tables)
            return
        }
        if let tables = await cluster.appliedTables(), tables.keepsAudit {
            _ = try await propose([.create(object)], in: tables)
        } else {
            _ = try await cluster.propose(Transaction([.create(object)], time: cluster.now()))
        }
    }

    /// The changes as they may be proposed for the caller.
    ///
    /// - Throws: ``Failure`` `permissionDenied`, with the command that lifts the refusal.
    package func admitted(_ changes: [Change], in tables: ClusterTables) throws(Failure) -> [Change] {
        do {
            return try admit(changes, tables, caller)
        } catch {
            throw refuse("the change", stack: error.stack, reason: error.message)
        }
    }

    /// The deployment that the request belongs to.
    ///
    /// - Throws: ``Failure`` if it is unknown, or another user's.
    package func ownDeployment(in tables: ClusterTables) throws(Failure) -> StoredDeployment? {
        guard let deploymentID else { return nil }
        guard let deployment = DeploymentID(deploymentID).flatMap({ tables.deployments[$0] }) else {
            throw Failure(.failedPrecondition, "the cluster does not know this deployment: deploy again")
        }
        try deployment.checkOwner(stack: deployment.stack, author: caller.author)
        return deployment
    }

    /// The changes of deployments that go with the request's changes of services; see `DeploymentQueue.fence`.
    func fence(_ changes: [Change], in tables: ClusterTables) throws(Failure) -> [Change] {
        let writesService = changes.contains { change in
            switch change {
            case .create(.service), .update(.service, _), .delete(.service, _): true
            default: false
            }
        }
        guard writesService, let deployment = try ownDeployment(in: tables) else { return [] }
        let queue = DeploymentQueue(ofStack: deployment.stack, in: tables)
        return try admitted(try queue.fence(changes, of: deployment, now: cluster.now()), in: tables)
    }
}
