import ClusterModel
import ClusterState
import Primitives

/// Checks that a version that never listens does not take a published port over from one that did.
struct ListenerChecker {
    /// The image whose program runs and never listens. All others listen at port 80.
    static let deafImage = "deaf"
    /// The command with which the first image listens on loopback only.
    static let loopbackArguments = ["loopback"]

    static func isOnLoopback(_ container: ContainerSpec) -> Bool {
        container.image == "v1" && container.arguments == loopbackArguments
    }

    static func isDeaf(_ container: ContainerSpec) -> Bool { container.image == deafImage || isOnLoopback(container) }

    /// Deaf tasks that were created when the managers knew that their service listens at a published port.
    private var unfit: Set<TaskID> = []

    /// Checks that start-first gives way only for a task that needs room. If it never did, the crowded service would not
    /// converge.
    private func checkOrder(of task: ClusterTask, _ tables: ClusterTables, _ coverage: CoverageCounter)
        throws(Violation)
    {
        guard task.desiredState == .preparing, let spec = tables.services[task.serviceID]?.spec,
            spec.labels[UpdateOrder.fallbackLabel] != nil
        else { return }
        if task.spec.reservations != Resources() { return coverage.note(.stoppedFirstForRoom) }
        throw .safety("task \(task.id) of \(spec.name) waits for its old task to stop, although it needs no room")
    }

    /// Checks that a service that has not asked for a rollback goes back by itself only after a task has ended.
    private func checkReturn(from old: Service, to new: Service, _ tables: ClusterTables) throws(Violation) {
        guard old.update?.state == .updating, old.spec.update.failureAction == .pause, !old.isTestingCanary,
            new.update?.state == .rollbackStarted, new.previousSpec == nil,
            let culprit = new.update?.statedCause.flatMap({ TaskID($0.subject) }).flatMap({ tables.tasks[$0] })
        else { return }
        if old.spec.labels[OwnLabel.undoesCrashes.name] != nil, culprit.status.state.isTerminal { return }
        throw .safety("the update of \(new.spec.name) is undone unasked, and its task \(culprit.id) has not crashed")
    }

    mutating func check(_ change: StateChange, _ tables: ClusterTables, _ coverage: CoverageCounter) throws(Violation) {
        switch (change.before, change.after) {
        case (nil, .task(let task)):
            try checkOrder(of: task, tables, coverage)
            if Self.isDeaf(task.spec.container),
                tables.services[task.serviceID]?.provenPorts?.hasEntryPort == true
            {
                unfit.insert(task.id)
            }
        case (.task(let task), nil): unfit.remove(task.id)
        case (.service(let old), .service(let new)):
            try checkReturn(from: old, to: new, tables)
            guard old.update?.state == .updating, old.spec.update.failureAction != .continue,
                let task = tables.tasks(of: new.id).first(where: {
                    unfit.contains($0.id) && $0.serviceVersion == old.taskVersion && $0.desiredState == .running
                        && [.starting, .running].contains($0.status.state)
                })
            else { return }
            switch new.update?.state {
            // An update of a global service ignores the tasks of unavailable nodes.
            case .completed? where task.slot > 0:
                throw .safety("the update of \(new.spec.name) has completed, and its task \(task.id) never listened")
            case .paused?, .rollbackStarted?: coverage.note(.deafVersionStopped)
            default: break
            }
        default: break
        }
    }
}
