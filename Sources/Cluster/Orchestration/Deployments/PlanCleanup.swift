import ClusterModel
import ClusterState
import Primitives

/// Removes the networks, secrets and configs that a deployment prunes, or that its rollback leaves unused.
struct PlanCleanup {
    /// The admitted removals of one transaction, with their output.
    struct Batch {
        var changes: [Change] = []
        var lines: [String] = []
        var warnings: [String] = []
        var isLast: Bool = true
    }

    private struct Removal {
        var kind: String
        var name: String
        var change: Change
        var network: NetworkID?
    }

    let deployment: StoredDeployment
    let tables: ClusterTables
    let now: Timestamp

    /// The transaction that ends the deployment. If the removals do not all fit, it ends in a later one.
    func transaction(
        ending record: StoredDeployment, with others: [Change], removing keys: [ObjectKey], random: inout SeededRandom
    ) -> [Change] {
        var ended = record
        let step = others + [.update(ended)]
        if keys.isEmpty { return step }
        // The step's new revision may push out the last one that needs an object.
        var future = tables
        guard case .success = future.apply(Transaction(step, time: now), at: future.index + 1) else { return step }
        let batch = batch(of: keys, in: future, besides: step.count, undoes: ended.isRolledBack)
        if !batch.isLast { ended = deployment }
        ended.log += batch.lines
        ended.warn(batch.warnings)
        ended.clip()
        let own = others + [.update(ended)]
        if batch.changes.isEmpty { return own }
        return (try? rights(undoes: record.isRolledBack).transaction(batch.changes, own, random: &random)) ?? step
    }

    /// - Parameters:
    ///   - future: the state in which the objects have to be unused.
    ///   - count: the number of the transaction's other changes.
    func batch(of keys: [ObjectKey], in future: ClusterTables, besides count: Int, undoes: Bool) -> Batch {
        let unused = removals(of: keys, in: future, keepsHistory: !undoes)
        if unused.isEmpty { return Batch() }
        let queue = DeploymentQueue(ofStack: deployment.stack, in: tables)
        guard queue.newer(than: deployment).isEmpty, queue.ahead(of: deployment) == nil else {
            let reason = "another deployment of the stack may need them"
            return Batch(warnings: ["unused networks, secrets and configs were not removed: \(reason)"])
        }
        // Each removal may have a record in the audit log.
        let room: Int = max(0, StateLimits.changesPerTransaction - count) / 2
        let users: [NetworkID: String] = future.networkUsers
        var batch = Batch()
        for removal in unused {
            guard batch.changes.count < room else {
                return Batch(changes: batch.changes, lines: batch.lines, isLast: false)
            }
            do throws(Failure) {
                if let network = removal.network, let user = users[network] {
                    throw Failure(.failedPrecondition, "network \(removal.name) is in use by \(user)")
                }
                batch.changes += try rights(undoes: undoes).admitted([removal.change])
                batch.lines.append("Removing \(removal.kind) \(removal.name)")
            } catch { batch.warnings.append("\(removal.name) was not removed: \(error.message)") }
        }
        return batch
    }

    private func rights(undoes: Bool) -> AuthorRights {
        AuthorRights(deployment: deployment, tables: tables, now: now, undoes: undoes)
    }

    /// - Parameter keepsHistory: false if only the stacks' revisions count. The services' own have the undone version.
    private func removals(of keys: [ObjectKey], in tables: ClusterTables, keepsHistory: Bool) -> [Removal] {
        var used: Set<ObjectKey> = []
        var routeSecrets: Set<String> = []
        func note(_ spec: ServiceSpec) {
            used.formUnion(spec.task.networks.map { .network($0.network) })
            used.formUnion(spec.task.container.secrets.map { .secret($0.id) })
            used.formUnion(spec.task.container.configs.map { .config($0.id) })
            routeSecrets.formUnion(spec.httpRoutes.flatMap(\.secrets))
        }
        tables.services.forEachUnordered { service in
            note(service.spec)
            if keepsHistory, let previous = service.previousSpec { note(previous) }
        }
        tables.revisions.forEachUnordered { revision in
            if case .stack = revision.subject { revision.services.forEach(note) }
            if revision.subject != .deployment(deployment.id) { revision.plan?.specs.forEach(note) }
        }
        func isOwn(_ labels: [String: String]) -> Bool { labels[ClusterTask.stackLabel] == deployment.stack }
        return keys.filter { used.insert($0).inserted }.compactMap { key in
            switch tables[key] {
            case .network(let network)? where isOwn(network.spec.labels) && !network.isRemoved:
                Removal(kind: "network", name: network.spec.name, change: network.removal, network: network.id)
            case .secret(let secret)? where isOwn(secret.labels) && !routeSecrets.contains(secret.name):
                Removal(kind: "secret", name: secret.name, change: .delete(key, version: secret.meta.version))
            case .config(let config)? where isOwn(config.labels):
                Removal(kind: "config", name: config.name, change: .delete(key, version: config.meta.version))
            default: nil
            }
        }
    }
}
