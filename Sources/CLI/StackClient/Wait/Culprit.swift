import ClusterModel
import Deploying
package import DockerSchema
import SwarmClient

/// The task whose log explains why a change of a service has not converged. Pure.
package struct Culprit {
    /// In the order of how much the log is likely to explain.
    enum Suspicion: Comparable {
        /// The managers name the task as the cause of a failed update.
        case named
        case failed
        /// It exited with 0, but is meant to keep running.
        case exited
        /// The failed update stopped it, for example a canary with errors.
        case stopped
        /// It is not healthy, ready, listening or complete yet.
        case unfinished
    }

    let task: Docker.Task
    let suspicion: Suspicion
    let upgradesDatabase: Bool

    /// Nil if no program of this change has run, for example because its image cannot be pulled.
    ///
    /// - Parameters:
    ///   - tasks: all tasks of the service.
    ///   - current: IDs of the tasks of its newest spec.
    ///   - version: the service's version after the change. Tasks that were last written before it are history.
    package init?(of service: Docker.Service, tasks: [Docker.Task], current: Set<String>, since version: UInt64) {
        let isTakenBack = service.hasRolledBackByItself && !service.isPaused && service.Version.Index != version
        let hasFailed = isTakenBack || service.isPaused
        let cause = hasFailed ? service.UpdateStatus?.causeSubject : nil
        let own = tasks.filter { task in
            let isOfChange =
                isTakenBack
                ? !current.contains(task.ID) && task.Spec != service.Spec.TaskTemplate : current.contains(task.ID)
            return isOfChange && (task.Version.Index >= version || task.isWanted)
        }
        let suspects = own.compactMap { task -> (task: Docker.Task, suspicion: Suspicion)? in
            guard task.hasRun else { return nil }
            if task.ID == cause { return (task, .named) }
            switch task.Status.State {
            case "failed": return (task, .failed)
            case "complete": return service.isJob || service.isDoneOnce ? nil : (task, .exited)
            default: break
            }
            // The other tasks did not fail the update.
            if cause != nil { return nil }
            if !task.isWanted { return hasFailed ? (task, .stopped) : nil }
            return service.isJob || !task.isRunningAndReady || task.Status.cause == .portClosed
                ? (task, .unfinished) : nil
        }
        let newestFirst = suspects.sorted { ($0.task.CreatedAt, $0.task.ID) > ($1.task.CreatedAt, $1.task.ID) }
        guard let found = newestFirst.min(by: { $0.suspicion < $1.suspicion }) else { return nil }
        task = found.task
        suspicion = found.suspicion
        upgradesDatabase = MistakeNotices.upgradesDatabase(tasks)
    }

    /// Chooses among the culprits of several services. Tasks that are only late may wait for one that has failed.
    static func shown(of all: [Culprit]) -> [Culprit] {
        let failed = all.filter { $0.suspicion != .unfinished }
        let sorted = (failed.isEmpty ? all : failed).sorted { $0.suspicion < $1.suspicion }
        return Array(sorted.prefix(WaitLimits.namedTasks))
    }
}

extension Docker.Task {
    fileprivate var hasRun: Bool { ["starting", "running", "complete", "failed", "shutdown"].contains(Status.State) }
}
