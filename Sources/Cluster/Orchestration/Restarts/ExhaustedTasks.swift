public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

extension ClusterTables {
    /// The failed tasks of the current version that are not replaced because their slots have used up their restarts.
    /// Nil for a job, and for a service without such a limit.
    public func exhaustedTasks(of service: Service) -> [TaskID]? {
        let policy = service.spec.task.restart
        guard policy.maxAttempts > 0, !service.spec.mode.isJob else { return nil }
        if tally(of: service.id).activeEnded == 0 { return [] }
        return activeTasks(of: service.id).filter { task in
            guard task.hasFailed, task.serviceVersion == service.taskVersion else { return false }
            let slot = tasks(in: TaskSlot(of: task)).sorted { $0.creationOrder < $1.creationOrder }
            return policy.covers(task) && RestartDecision.isExhausted(after: task, in: slot, policy: policy)
        }.map(\.id).sorted()
    }
}

extension Service {
    /// The service after a user's update, with fresh attempts if a replica has used up its own. Attempts are counted per
    /// task version, and running tasks stay because their content is unchanged. An unfinished update keeps its version,
    /// and retries such replicas by itself.
    public func revived(in tables: ClusterTables) -> Service {
        guard !isRollingOut, !isUpdatePaused, tables.exhaustedTasks(of: self)?.isEmpty == false else { return self }
        var service = self
        service.taskVersion = ServiceUpdates.nextTaskVersion(self)
        return service
    }
}
