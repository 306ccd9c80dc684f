package import ClusterModel
package import ClusterState
package import DockerSchema
import LoopCore
import Orchestration

/// Counts the tasks of services from their tallies. Only the tasks of jobs and of nodes that are down are read.
package struct ServiceStatuses {
    private let tables: ClusterTables
    /// Tasks that count as running, but whose node is down. Its last report may be long out of date.
    private var lost: [ServiceID: Int] = [:]

    package init(_ tables: ClusterTables) {
        self.tables = tables
        var down: [NodeID] = []
        tables.nodes.forEachUnordered { if $0.status.state == .down { down.append($0.id) } }
        for node in down {
            for task in tables.tasks(on: node) where task.status.state == .running && !task.status.isUnready {
                lost[task.serviceID, default: 0] += 1
            }
        }
    }

    /// Counts a service's desired, completed and running tasks. A task that is not ready does not count as running.
    ///
    /// - Parameter expectsFinished: count a replica as desired even if it has completed and will not restart, as Docker
    ///   does for replicated services but not for global ones.
    package func status(of service: Service, expectsFinished: Bool = true) -> Docker.ServiceStatus {
        if service.spec.mode.isJob { return status(ofJob: service) }
        let tally = tables.tally(of: service.id)
        let runsOnce = service.spec.task.restart.condition != .any
        let running = tally[.running] - tally.unready - lost[service.id, default: 0]
        // If completed tasks are not restarted, count only the current ones, not those of an earlier version of the
        // service.
        let completed = runsOnce ? tally.activeComplete : tally[.complete]
        let finished = UInt64(clamping: runsOnce ? tally.dueComplete : 0)
        var wanted = UInt64(clamping: tally.due) - finished
        if case .replicated(let count) = tables.wantedMode(of: service) {
            wanted = expectsFinished ? count : count - min(count, finished)
        }
        return Docker.ServiceStatus(
            RunningTasks: UInt64(clamping: running), DesiredTasks: wanted, CompletedTasks: UInt64(clamping: completed))
    }

    /// Counts the running and completed tasks of the newest run. The desired count is a replicated job's concurrency,
    /// or the number of a global job's tasks in progress.
    private func status(ofJob service: Service) -> Docker.ServiceStatus {
        let progress = JobProgress(service, in: tables)
        let running = tables.tasks(of: service.id).count { task in
            task.serviceVersion == service.taskVersion && task.status.state == .running
                && task.nodeID.flatMap { tables.nodes[$0] }?.status.state != .down
        }
        var wanted = UInt64(progress.underWay)
        if case .replicatedJob(_, let concurrent) = service.spec.mode { wanted = concurrent }
        return Docker.ServiceStatus(
            RunningTasks: UInt64(running), DesiredTasks: wanted, CompletedTasks: UInt64(progress.complete))
    }
}
