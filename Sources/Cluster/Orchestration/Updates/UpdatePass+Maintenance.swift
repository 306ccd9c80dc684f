public import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

/// Updates to a command that listens nowhere, such as `sleep` for repairs by hand. If no other task serves, the update
/// has no clients to protect by failing.
extension UpdatePass {
    /// Tells such tasks that their version needs no ports, once their nodes have given up waiting for one.
    ///
    /// - Returns: whether the update's next step has to wait.
    mutating func acceptMaintenance() -> Bool {
        let tasks = progress.slots.flatMap { $0.current.filter(\.listensNowhere) }
        guard !tasks.isEmpty, service.mayBeInMaintenance, !progress.slots.contains(where: \.hasListener) else {
            return false
        }
        let accepted = VersionPorts(taskVersion: service.taskVersion, ports: [], hasEntryPort: false)
        let before = batch.count
        for var task in tasks where !task.status.error.isEmpty && task.predecessorPorts != accepted && !batch.isFull {
            task.predecessorPorts = accepted
            batch.add(.update(task))
        }
        // A short start period ends before the node's wait does.
        let failed = progress.failures.compactMap { $0.failure?.task }
        return batch.count != before || !failed.isEmpty && failed.allSatisfy(\.listensNowhere)
    }
}

extension UpdateProgress.Slot {
    fileprivate var hasListener: Bool {
        (outdated + current).contains { $0.status.isFullyServing && !$0.status.isInMaintenance }
    }
}

extension ClusterTask {
    fileprivate var listensNowhere: Bool {
        let isUnreachable =
            status.causeSubject == TaskCause.nowhere || status.statedCause?.listenerFault == .otherLocalPort
        return status.lacksPort && isUnreachable && !status.isUnready && !status.state.isTerminal
    }
}

extension Service {
    /// For the client of an update that has just begun. Docker's client exits before a node can tell whether a task listens.
    public var maintenanceWarning: DaemonWarning? {
        guard provenPorts?.hasEntryPort == true, mayBeInMaintenance else { return nil }
        return DaemonWarning(
            .listenerOptional,
            "only the command of \(spec.name) changes: if it listens at no port, the update may still complete, and clients "
                + "cannot reach the service. \(Remedy.listTasks(spec.name)) shows that")
    }

    /// Whether the update changes only the command, and its author has asked for no rollback. It may also turn the
    /// health check off, which would end such a task.
    fileprivate var mayBeInMaintenance: Bool {
        guard var former = previousSpec, !isRollingBack, spec.update.failureAction != .rollback, !isFromCommit else {
            return false
        }
        let container = spec.task.container
        if former.task.container.command == container.command, former.task.container.arguments == container.arguments {
            return false
        }
        former.task.container.command = container.command
        former.task.container.arguments = container.arguments
        former.task.forceUpdate = spec.task.forceUpdate
        if container.healthcheck?.test == ["NONE"] { former.task.container.healthcheck = container.healthcheck }
        return !ServiceUpdates.taskVersionChanges(former, spec)
    }
}
