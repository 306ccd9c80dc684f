import Access
import ClusterModel
import ClusterState
import Primitives

/// Admits what the leader does for a deployment, with the present rights of its author.
struct AuthorRights {
    let deployment: StoredDeployment
    let tables: ClusterTables
    let now: Timestamp
    /// For the audit log: the client that asked for the changes, and the manager that it asked.
    var origin = "leader"
    var manager = ""
    /// Whether the changes only take back the deployment's own. An author who has lost rights since keeps them for that,
    /// because the stack would otherwise stay half deployed. A deployer is still held to the stack's present policy.
    var undoes = false

    /// The changes in the author's name.
    ///
    /// - Throws: ``Failure`` if the author may not make them, or the state refuses them. The loop would otherwise propose
    ///   them for ever.
    func admitted(_ changes: [Change]) throws(Failure) -> [Change] {
        let caller = try caller()
        let result: [Change]
        do { result = tables.signed(try admit(changes, tables, caller), by: caller, now: now) } catch {
            throw Failure(.permissionDenied, error.message)
        }
        var future = tables
        for step in StackRollback.steps(services: result, history: [], in: tables) {
            let outcome = future.apply(Transaction(step, time: now).checked, at: future.index + 1)
            if case .failure(let refusal) = outcome { throw Failure(refusal) }
        }
        return result
    }

    /// One transaction of admitted changes, the deployments' own, and the records of the audit log. A full transaction
    /// does without the latter two.
    func transaction(_ admitted: [Change], _ own: [Change], random: inout SeededRandom) throws(Failure) -> [Change] {
        let records = ChangeRecords(of: try caller(), in: tables, now: now).records(of: admitted)
        let extras = own + records.creations(random: AuditID(using: &random).value, node: manager)
        return admitted + extras.prefix(max(0, StateLimits.changesPerTransaction - admitted.count))
    }

    func requireAdministrator() throws(Failure) {
        guard try caller().isAdministrator else { throw Failure(.permissionDenied, "only administrators may do that") }
    }

    private func caller() throws(Failure) -> Caller {
        var rights: Rights =
            deployment.isOfAdministrator ? .administrator : .limited(deploy: [deployment.stack], view: [])
        if let id = deployment.user, !undoes {
            guard let user = tables.users[id], user.expiresAt.map({ now < $0 }) ?? true else {
                throw Failure(.permissionDenied, "the user \(deployment.author.name) was removed or has expired")
            }
            rights = user.rights
        }
        return Caller(author: deployment.author, rights: rights, origin: origin, user: deployment.user)
    }
}
