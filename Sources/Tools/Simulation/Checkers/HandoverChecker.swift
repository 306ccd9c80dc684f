import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

/// Checks handovers between tasks: of serving duty on a drained node, and of published ports.
struct HandoverChecker {
    /// The raft index at which each task began to serve.
    private var servingSince: [TaskID: UInt64] = [:]
    /// The tasks without volumes whose node has announced a shutdown. Their successors start beside them.
    private(set) var handedOver: Set<TaskID> = []
    /// The time of the last transaction, by its proposer's clock.
    private var lastTime: Timestamp?
    /// False after a clock jump, which makes timeouts expire early or late.
    private var isClockSteady = true
    private static let steadyPause = Duration.seconds(60)
    /// A stop this soon after a drain cannot be due to the timeout for a successor that never comes, which is much
    /// longer.
    private static let earlyStop = Duration.seconds(100)

    mutating func note(_ change: StateChange, _ tables: ClusterTables) {
        switch (change.before, change.after) {
        case (.task(let old), .task(let new)):
            if !old.status.isServing, new.status.isServing { servingSince[new.id] = tables.index }
        case (.task(let task), nil): servingSince[task.id] = nil
        case (_, .node(let node)) where node.isHandingOver:
            let own = tables.tasks(on: node.id).filter {
                tables.services[$0.serviceID]?.spec.volumeTie == VolumeTie.none
            }
            handedOver.formUnion(own.map(\.id))
        default: break
        }
        // Skip status observations: they keep the timestamp of an earlier transaction.
        guard let meta = change.after?.meta, meta.version == tables.index else { return }
        let pause = meta.updatedAt - (lastTime ?? meta.updatedAt)
        if max(pause, .zero - pause) > HandoverChecker.steadyPause { isClockSteady = false }
        lastTime = meta.updatedAt
    }

    /// Checks that with start-first, a task on a drained node is not stopped before another task has run in its slot.
    func checkDrain(
        _ old: ClusterTask, _ new: ClusterTask, _ nodes: NodeHistory, _ tables: ClusterTables,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        guard isClockSteady, old.desiredState <= .running, new.desiredState == .shutdown, old.status.isServing,
            new.slot > 0, let service = tables.services[new.serviceID], isAtRest(service, tables),
            let node = new.nodeID.flatMap({ tables.nodes[$0] }), node.spec.availability == .drain,
            node.status.state == .ready, new.meta.updatedAt < node.meta.updatedAt + HandoverChecker.earlyStop,
            nodes.isSteady(node.id, tables), nodes.hasRoom(tables),
            NodeHistory.isLongAgo(servingSince[new.id], tables)
        else { return }
        // A volume that moves has one writer, also if it has no name.
        if tables.cluster?.transfers.contains(where: { $0.phase == .switching && $0.slots.contains(.init(of: new)) })
            == true
        {
            return
        }
        let others = tables.tasks(in: TaskSlot(of: new)).filter { $0.id != new.id }
        // A written folder can be copied only after its task has stopped.
        if others.contains(where: { $0.desiredState <= .running && $0.status.cause == .folderUnavailable }) { return }
        guard
            others.contains(where: { other in
                other.status.isServing
                    || (other.status.state >= .running && other.meta.createdAt >= new.meta.createdAt)
            })
        else {
            throw .safety(
                "task \(new.id) served on the drained node \(node.hostname) and is to stop, and no other one of its slot has run"
            )
        }
        coverage.note(.drainedTaskRelieved)
    }

    /// Checks that a task on a node that is about to shut down is not stopped for a successor that has not run.
    func checkShutdown(
        _ old: ClusterTask, _ new: ClusterTask, _ nodes: NodeHistory, _ tables: ClusterTables,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        guard old.desiredState == .running, new.desiredState == .shutdown, old.status.isServing,
            let node = new.nodeID.flatMap({ tables.nodes[$0] }), node.isHandingOver,
            nodes.isSteadilyOpen(node.id, tables),
            tables.services[new.serviceID]?.taskVersion == new.serviceVersion
        else { return }
        let others = tables.tasks(in: TaskSlot(of: new)).filter { $0.id != new.id && $0.desiredState == .running }
        if others.isEmpty { return }
        guard others.contains(where: { $0.status.state >= .running }) else {
            throw .safety(
                "task \(new.id) is to stop for the shutdown of \(node.hostname), and its successor has not run")
        }
        coverage.note(.relievedBeforeShutdown)
    }

    /// Checks that with stop-first, the old task serves until the new one is ready to start.
    func checkUpdate(
        _ old: ClusterTask, _ new: ClusterTask, _ nodes: NodeHistory, _ tables: ClusterTables,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        guard old.desiredState <= .running, new.desiredState == .shutdown, old.status.isServing,
            let service = tables.services[new.serviceID], service.spec.update.order == .stopFirst,
            service.spec.rollback.order == .stopFirst, !service.spec.mode.isJob, service.hasChosenPorts,
            NodeHistory.isLongAgo(service.meta.version, tables), nodes.isSteadilyOpen(new.nodeID, tables)
        else { return }
        let others = tables.tasks(in: TaskSlot(of: new)).filter { $0.id != new.id && $0.desiredState <= .running }
        if others.isEmpty { return }
        // A successor that is still `new` with an error may be waiting for the old task's address.
        let isDue = others.contains { $0.status.state >= .ready || $0.status.state == .new && !$0.status.error.isEmpty }
        // One with a new volume gets its node only after the move that stops the old task.
        let isMoving = tables.transfers.contains { $0.phase == .switching && $0.slots.contains(.init(of: new)) }
        let hasNewMounts = others.contains { $0.nodeID == nil && $0.spec.container.mounts != new.spec.container.mounts }
        guard isDue || isMoving && hasNewMounts else {
            throw .safety("task \(new.id) serves and is to stop, and the next one of its slot is not ready to start")
        }
        coverage.note(.servingTaskRelieved)
    }

    /// Whether the service uses start-first, may use any node, and has no update in progress.
    private func isAtRest(_ service: Service, _ tables: ClusterTables) -> Bool {
        switch service.update?.state {
        case .updating, .paused, .rollbackStarted, .rollbackPaused: return false
        case .completed, .rollbackCompleted, nil: break
        }
        // Services that share a network always stop first.
        if service.spec.task.networkOwner != nil || !tables.sidecars(of: service.spec).isEmpty { return false }
        return service.spec.update.order == .startFirst && service.spec.volumeTie != .firm
            && service.spec.createdBindTargets.isEmpty
            && service.spec.task.placement.maxReplicasPerNode == 0
            && NodeHistory.isLongAgo(service.meta.version, tables)
    }

    /// Checks that a service gets a port only after all tasks of other services that had it have ended.
    func checkPorts(
        _ old: Service, _ new: Service, _ nodes: NodeHistory, _ tables: ClusterTables
    ) throws(Violation) {
        func has(_ ports: [PortConfig], _ port: PortConfig) -> Bool {
            ports.contains { $0.publishedPort == port.publishedPort && $0.protocol == port.protocol }
        }
        let gained = new.ports.filter { $0.mode == .ingress && !has(old.ports, $0) }
        if gained.isEmpty { return }
        for task in tables.tasks.sorted
        where task.serviceID != new.id && task.status.state >= .assigned && !task.status.state.isTerminal {
            guard let port = gained.first(where: { has(task.ports, $0) }), nodes.isSteady(task.nodeID, tables) else {
                continue
            }
            throw .safety(
                "port \(port.publishedPort) was given to service \(new.spec.name), and task \(task.id) of \(task.serviceName), "
                    + "which had it, is \(task.status.state.name)")
        }
    }
}
