import ClusterModel
import ClusterState
import LoopCore
import Primitives

extension ClusterTables {
    /// A dependency of this service that is also rolling back, as in a stack rollback, and whose tasks do not serve
    /// yet.
    ///
    /// A completed or paused rollback is not waited for, and none for longer than
    /// ``OrchestrationLimits/rollbackOrderTimeout``.
    func awaitedRollback(of service: Service, now: Timestamp) -> Service? {
        guard service.update?.state == .rollbackStarted, let start = service.update?.startedAt,
            now - start < OrchestrationLimits.rollbackOrderTimeout
        else { return nil }
        var seen: Set<ServiceID> = [service.id]
        var waiting = dependencies(of: service)
        while let other = waiting.popLast() {
            guard seen.insert(other.id).inserted else { continue }
            // An owner may serve only through its sidecar.
            let isOwner = other.spec.name == service.spec.task.networkOwner
            if other.update?.state == .rollbackStarted, !isOwner, !isBack(other) { return other }
            // Follow indirect dependencies: a migration between this service and its database is not rerun and has
            // nothing to roll back.
            waiting += dependencies(of: other)
        }
        return nil
    }

    func dependencies(of service: Service) -> [Service] {
        service.spec.dependencyKeys.compactMap { name in
            service.spec.namesakes(of: String(name)).lazy.compactMap { self.service(named: $0) }.first
        }
    }

    private func isBack(_ service: Service) -> Bool {
        activeTasks(of: service.id).allSatisfy { task in
            (task.status.isServing || task.status.state == .complete)
                && !service.isOutdated(task, on: task.nodeID.flatMap { nodes[$0] })
        }
    }
}
