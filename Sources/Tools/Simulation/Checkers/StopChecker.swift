import ClusterModel
import ClusterState
import LoopCore
import Orchestration
import Primitives

/// Checks that a stopped stack places no task, that dependants stop first and start last, and that finished work is not
/// done again.
struct StopChecker {
    /// The services and images of the finished work, except for scheduled jobs.
    private var completed: Set<[String]> = []

    /// - Parameter tables: the state before the changes.
    func check(
        _ changes: [StateChange], decidedOn tables: ClusterTables, at now: Timestamp, _ coverage: CoverageCounter
    )
        throws(Violation)
    {
        guard let record = tables.stack(named: StopRun.stack) else { return }
        for change in changes {
            guard case .task(let task) = change.after, let service = tables.services[task.serviceID] else { continue }
            let before = tables.tasks[task.id]
            if record.stoppedAt != nil {
                if task.status.state >= .assigned, before.map({ $0.status.state < .assigned }) ?? true {
                    throw .safety("\(task.name) is placed in a stopped stack")
                }
                guard before?.desiredState == .running, task.desiredState > .running, task.status.state == .running
                else { continue }
                for other in tables.services.sorted where needs(other, service, tables) && runs(other, tables) {
                    throw .safety("\(task.name) is stopped before its dependant \(other.spec.name)")
                }
            } else if let start = record.startedAt, now - start < OrchestrationLimits.dependencyTimeout,
                task.desiredState == .running, before?.desiredState != .running
            {
                for other in tables.services.sorted where needs(service, other, tables) {
                    guard isDone(other) || !endsByItself(other) && runs(other, tables) || isFirstRun(other, tables)
                    else {
                        throw .safety("\(task.name) is started before its dependency \(other.spec.name)")
                    }
                    coverage.note(.stackStartedInOrder)
                }
            }
        }
    }

    mutating func noteCompletion(of task: ClusterTask, _ tables: ClusterTables) throws(Violation) {
        guard tables.services[task.serviceID]?.spec.schedule == nil else { return }
        guard completed.insert([task.serviceName, task.spec.container.image]).inserted else {
            throw .safety("\(task.serviceName) has run again")
        }
    }

    func checkStopped(_ tables: ClusterTables, _ coverage: CoverageCounter) throws(Violation) {
        if let task = tables.tasks.sorted.first(where: { !$0.status.state.isTerminal }) {
            throw .liveness("\(task.name) is left in a stopped stack")
        }
        coverage.note(.stackStopped)
    }

    func checkStarted(_ tables: ClusterTables) throws(Violation) {
        for service in tables.services.sorted where service.spec.schedule == nil {
            let running = tables.tasks(of: service.id).filter { $0.status.state == .running }
            let wanted = if case .replicated(let count) = service.spec.mode { Int(count) } else { tables.nodes.count }
            let isWhole = running.count == wanted && running.allSatisfy { tables.isUpToDate($0, of: service) }
            guard endsByItself(service) ? isDone(service) : isWhole, [nil, .completed].contains(service.update?.state)
            else { throw .liveness("\(service.spec.name) is not back after its stack's start") }
        }
    }

    private func endsByItself(_ service: Service) -> Bool {
        service.spec.mode.isJob || service.spec.task.restart.condition == .none
    }

    private func isDone(_ service: Service) -> Bool {
        completed.contains([service.spec.name, service.spec.task.container.image])
    }

    /// Nothing tells a service that has never completed from a server without restarts.
    private func isFirstRun(_ service: Service, _ tables: ClusterTables) -> Bool {
        !service.spec.mode.isJob && runs(service, tables) && !completed.contains { $0[0] == service.spec.name }
    }

    private func runs(_ service: Service, _ tables: ClusterTables) -> Bool {
        tables.tasks(of: service.id).contains { $0.status.state == .running }
    }

    private func needs(_ service: Service, _ other: Service, _ tables: ClusterTables) -> Bool {
        service.spec.dependencyKeys.compactMap { tables.service(named: "\(StopRun.stack)_\($0)") }
            .contains { $0.id == other.id || needs($0, other, tables) }
    }
}
