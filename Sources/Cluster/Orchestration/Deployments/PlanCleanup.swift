import ClusterModel
import ClusterState
import Primitives

/// Removes networks, secrets and configs when the leader ends a deployment.
struct PlanCleanup {
    private struct Removal {
        var title: String
        var change: Change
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
        let unused = removals(of: keys, in: future, keepsHistory: !ended.isRolledBack)
        if unused.isEmpty { return step }
        do throws(Failure) {
            let queue = DeploymentQueue(ofStack: deployment.stack, in: tables)
            guard queue.newer(than: deployment).isEmpty, queue.ahead(of: deployment) == nil else {
                throw Failure(.conflict, "another deployment of the stack may need them")
            }
            // Each removal may have a record in the audit log.
            let batch = unused.prefix(max(0, StateLimits.changesPerTransaction - step.count) / 2)
            var next = batch.count == unused.count ? ended : deployment
            next.log += batch.map { "Removing \($0.title)" }
            next.clip()
            let rights = AuthorRights(deployment: deployment, tables: tables, now: now, undoes: ended.isRolledBack)
            return try rights.transaction(
                try rights.admitted(batch.map(\.change)), others + [.update(next)], random: &random)
        } catch {
            ended.warn(["unused networks, secrets and configs were not removed: \(error.message)"])
            ended.clip()
            return others + [.update(ended)]
        }
    }

    /// - Parameter keepsHistory: false if only the stacks' revisions count. The services' own have the undone version.
    private func removals(of keys: [ObjectKey], in tables: ClusterTables, keepsHistory: Bool) -> [Removal] {
        var used = Set(tables.networkUsers.keys.map(ObjectKey.network))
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
                Removal(title: "network \(network.spec.name)", change: network.removal)
            case .secret(let secret)? where isOwn(secret.labels) && !routeSecrets.contains(secret.name):
                Removal(title: "secret \(secret.name)", change: .delete(key, version: secret.meta.version))
            case .config(let config)? where isOwn(config.labels):
                Removal(title: "config \(config.name)", change: .delete(key, version: config.meta.version))
            default: nil
            }
        }
    }
}
