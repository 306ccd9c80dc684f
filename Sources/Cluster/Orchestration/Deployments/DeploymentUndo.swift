public import ClusterModel
public import ClusterState
import Deploying
import Placing
public import Primitives

/// The target of a deployment's rollback: the stack as it is, without the deployment's own changes. Pure.
public struct DeploymentUndo: Sendable {
    /// The specs that the stack is to have, ordered by name.
    public let services: [ServiceSpec]
    /// Whether the revisions after the return point are deleted. They stay if another deployment may return to one.
    public let forgets: Bool

    /// - Parameter before: the services of the revision at which the deployment began.
    public init(_ deployment: StoredDeployment, before: [ServiceSpec], in tables: ClusterTables) {
        var specs = Dictionary(
            uniqueKeysWithValues: tables.services(ofStack: deployment.stack).map { ($0.spec.name, $0.spec) })
        for change in deployment.changes
        where change.holds(for: specs[change.name]) || isMutant("OTHERS_CHANGES_UNDONE") {
            var former = change.replaced == nil ? nil : before.first { $0.name == change.name }
            // Another command had changed the service between the return point and the deployment's write.
            if let replaced = change.replaced, former?.fingerprint != replaced {
                let own = tables.service(named: change.name).map { tables.revisions(of: .service($0.id)) } ?? []
                let versions = (tables.revisions(of: .stack(deployment.stack)) + own).flatMap(\.services)
                former = versions.last { $0.name == change.name && $0.fingerprint == replaced } ?? former
            }
            // A user has scaled the service since.
            if case .replicated(let count)? = specs[change.name]?.mode, count != change.replicas,
                case .replicated? = former?.mode
            {
                former?.mode = .replicated(count)
            }
            specs[change.name] = former
        }
        services = specs.values.sorted { $0.name < $1.name }
        let queue = DeploymentQueue(ofStack: deployment.stack, in: tables)
        forgets =
            queue.newer(than: deployment).allSatisfy { $0.returnTo == nil }
            && !queue.all.contains { !$0.isFinished && ($0.returnTo ?? 0) > (deployment.returnTo ?? .max) }
    }

    /// The changes of services and revisions that the rollback has yet to make.
    public static func changes(
        undoing deployment: StoredDeployment, in tables: ClusterTables, now: Timestamp, random: inout SeededRandom
    ) throws(Failure) -> (services: [Change], history: [Change]) {
        let stack = deployment.stack
        var history = RevisionHistory(of: .stack(stack), in: tables)
        let target = try history.target(deployment.returnTo ?? 0, of: "stack \(stack)")
        let undo = DeploymentUndo(deployment, before: target.services, in: tables)
        // A hook that runs is left to its end.
        let wanted = undo.services.filter { spec in
            !spec.isHook || tables.service(named: spec.name).map { !JobProgress($0, in: tables).isOver } ?? false
        }
        let goal = deployment.endsProbation ? "its former image" : "revision \(target.number) of stack \(stack)"
        let services = try StackRollback.changes(
            of: stack, to: wanted, forgets: true, message: "rolled back to \(goal)",
            in: tables, now: now, id: { ServiceID(using: &random) })
        if undo.forgets { history.forget(after: target.number) }
        return (VolumeRivals(tables).marking(services), history.changes(in: tables) { RevisionID(using: &random) })
    }
}

extension DeploymentQueue {
    /// The names of the services that are still returning to their former version. The leader ends a deployment once
    /// its rollback is written, so that neither a retry nor a commit waits for them.
    public func restoring(after deployment: StoredDeployment, now: Timestamp) -> [String] {
        let timeout = max(deployment.timeout ?? .zero, DeploymentLimits.rollbackTimeout)
        guard deployment.isRolledBack, deployment.client != .attached, now - deployment.since < timeout else {
            return []
        }
        let overtaken = overtaken(deployment)
        return deployment.changes.filter { change in
            guard !overtaken.contains(change.name), let service = tables.service(named: change.name),
                service.spec.stack == deployment.stack, !service.spec.mode.isJob
            else { return false }
            if let update = service.update { return update.state == .rollbackStarted }
            // The rollback has created it again.
            return change.fingerprint == nil
                && Convergence(tables.facts(of: service, for: deployment)).verdict == .working
        }.map(\.name)
    }
}
