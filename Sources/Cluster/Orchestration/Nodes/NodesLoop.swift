import ClusterModel
public import ClusterState
public import LoopCore
import Placing
public import Primitives

/// Stops tasks on nodes that are down, drained, removed or no longer fit, and orphans tasks that will never report.
///
/// This is the only loop that writes the desired state `shutdown` for these reasons, and the state `orphaned`.
/// `ReplicasLoop` creates the successors, except when a task keeps running until its successor is ready or serves: see
/// ``Departures``. A task that takes its volumes along from a drained node is left to `VolumesLoop`.
public struct NodesLoop: HandoverLoop {
    var reach = ReachChecks()
    private var agenda = Agenda<NodeID>()
    /// For each node, the slots whose task waits for a successor, and since when.
    private var waiting: [NodeID: [TaskSlot: Timestamp]] = [:]
    /// The reverse of `waiting`.
    private var waitingNodes: [TaskSlot: [NodeID]] = [:]
    private var backlog = Backlog<NodeID>()
    private var budget = DrainBudget()
    /// For each down node, the services with a task that stays there; see ``ClusterTables/staysOnLostNode(_:)``.
    private var staying: [NodeID: Set<ServiceID>] = [:]

    public init() {}

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        var batch = ChangeBatch()
        var touched = changes.map { self.touched(tables, $0) } ?? beginRescan(tables)
        touched.formUnion(backlog.take { _ in tables.tasks.count / max(1, tables.nodes.count) })
        let due = agenda.take(touched, now: now)
        let drained = due.filter { tables.nodes[$0]?.spec.availability == .drain }
        var outlook = Departures.Outlook(from: drained, tables, now: now)
        budget.beginRun(tables)
        for id in due {
            if batch.isFull {
                agenda.repeatNextRun(id)
                continue
            }
            let before = batch.count
            let node = tables.nodes[id]
            var orphaning: Timestamp?
            if let node, node.status.state == .down {
                orphaning = node.status.since + OrchestrationLimits.orphanDelay
            }
            var isOccupied = false
            staying[id] = nil
            var departures = node.map {
                Departures(from: $0, tables, former: waiting[id] ?? [:], isFirstLook: changes == nil, now: now)
            }
            let isInService = node?.isInService ?? false
            // A drain has its own handover.
            if let node, isInService, node.isHandingOver { handOver(node, tables, now: now, &batch, &random) }
            for task in tables.tasks(on: id) where !task.status.state.isTerminal {
                isOccupied = true
                if isInService, !task.isActive || node?.satisfies(task.spec.placement) == true { continue }
                if tables.isDrained(task), tables.transfer(moving: task) != nil || tables.takesVolumesAlong(task) {
                    // `VolumesLoop` stops the task, unless the move ends or never begins.
                    agenda.wake(id, at: now + OrchestrationLimits.movingTaskInterval)
                    continue
                }
                if tables.staysOnLostNode(task) {
                    staying[id, default: []].insert(task.serviceID)
                    continue
                }
                if departures?.keep(task, &outlook, &reach, &batch, &random) == true { continue }
                if budget.delays(task, tables, now: now) {
                    departures?.postpone(task)
                    continue
                }
                let service = tables.services[task.serviceID]?.spec
                if task.isActive, let end = node?.patience(of: service, now: now), min(end, orphaning ?? end) > now {
                    agenda.wake(id, at: end)
                    continue
                }
                let placement = service?.task.placement
                // Do not orphan it: its successor waits for the same node, and needs the report of this task's end.
                // `hasVolumes` scans all nodes, and a new leader comes here for every task: ask it only for lost nodes.
                let end = orphaning == nil || tables.hasVolumes(task) ? nil : orphaning
                guard var updated = NodesLoop.verdict(on: task, placement, node: node, orphaning: end, now: now) else {
                    continue
                }
                if tables.isStartedHook(task) {
                    guard updated.status.state == .orphaned else { continue }
                    updated.abandonHook()
                }
                batch.add(.update(updated))
            }
            if isOccupied, let node, node.has(.overlay) || node.has(.networkProcess) {
                tables.withdrawSuccessors(on: node, now: now, &batch)
                // Other nodes, the predecessors and their services change the answer too.
                agenda.wake(id, at: now + OrchestrationLimits.cutOffNodeInterval)
            }
            setWaiting(departures?.waiting ?? [:], on: id)
            agenda.wake(id, at: departures?.wakeAt)
            if batch.count != before { agenda.repeatNextRun(id) }
            if isOccupied, let orphaning, orphaning > now { agenda.wake(id, at: orphaning) }
        }
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: backlog.isEmpty ? agenda.nextWake : .zero)
    }

    private mutating func handOver(
        _ node: Node, _ tables: ClusterTables, now: Timestamp, _ batch: inout ChangeBatch, _ random: inout SeededRandom
    ) {
        var handover = ShutdownHandover(of: node, tables, now: now)
        for task in tables.tasks(on: node.id) where !batch.isFull {
            switch handover.step(for: task) {
            case .createSuccessor(let service):
                let successor = TaskFactory.successor(
                    of: task, service, on: node, desired: .running, now: now, random: &random)
                // The old task is written unchanged, so that this fails if another loop has just replaced it.
                batch.add(.update(task), .create(.task(successor)))
            case .stop: batch.add(.update(task.desiring(.shutdown)))
            case .wait, nil: break
            }
        }
        agenda.wake(node.id, at: now + OrchestrationLimits.shutdownInterval)
    }

    private mutating func setWaiting(_ slots: [TaskSlot: Timestamp], on node: NodeID) {
        let former = waiting[node] ?? [:]
        for slot in former.keys where slots[slot] == nil {
            let others = (waitingNodes[slot] ?? []).filter { $0 != node }
            waitingNodes[slot] = others.isEmpty ? nil : others
        }
        for slot in slots.keys where former[slot] == nil { waitingNodes[slot, default: []].append(node) }
        waiting[node] = slots.isEmpty ? nil : slots
    }

    /// Returns the nodes to check at once. Those in service, where only a changed label can stop a task, follow later.
    private mutating func beginRescan(_ tables: ClusterTables) -> Set<NodeID> {
        var (urgent, later): (Set<NodeID>, [NodeID]) = (tables.nodesWithTasks, [])
        tables.nodes.forEachUnordered { node in
            if node.isInService { later.append(node.id) } else { urgent.insert(node.id) }
        }
        backlog.add(later.sorted())
        return urgent.subtracting(later).union(waiting.keys).union(staying.keys)
    }

    private func touched(_ tables: ClusterTables, _ changes: [StateChange]) -> Set<NodeID> {
        var touched: Set<NodeID> = []
        for change in changes {
            // A task's home depends on its slot, on its service, and on the volumes and transfers of all nodes.
            for (node, services) in staying {
                if case .task(let task) = change.after ?? change.before, !services.contains(task.serviceID) { continue }
                touched.insert(node)
            }
            if !waiting.isEmpty, case .task(let task) = change.after ?? change.before {
                if let nodes = waitingNodes[TaskSlot(of: task)] { touched.formUnion(nodes) }
            }
            switch (change.before, change.after) {
            case (.node(let before), .node(let after)):
                // A successor that waits for an address may have room now.
                if !before.takesTasks(like: after) { touched.formUnion([after.id] + Array(waiting.keys)) }
            case (.node(let node), _), (_, .node(let node)): touched.insert(node.id)
            case (.task(let old), .task(let new)) where old.nodeID != new.nodeID:
                if let node = new.nodeID, NodesLoop.mayHaveToLeave(new, tables.nodes[node]) { touched.insert(node) }
            case (nil, .task(let task)):
                if let node = task.nodeID, NodesLoop.mayHaveToLeave(task, tables.nodes[node]) { touched.insert(node) }
            case (.service(let old), .service(let new))
            where old.spec.labels != new.spec.labels || old.spec.volumeTie != new.spec.volumeTie
                || old.spec.standbyInterval != new.spec.standbyInterval:
                // These settings determine how long to wait for a down node.
                touched.formUnion(tables.tasks(of: new.id).compactMap(\.nodeID))
            default: break
            }
        }
        return touched
    }

    /// Whether a newly assigned task needs a check: its node may have changed since it was chosen.
    private static func mayHaveToLeave(_ task: ClusterTask, _ node: Node?) -> Bool {
        guard let node else { return true }
        return node.status.state == .down || node.spec.availability == .drain || !node.satisfies(task.spec.placement)
            || !node.conditions.isEmpty
    }

    /// The updated task; nil if it needs no change.
    private static func verdict(
        on task: ClusterTask, _ placement: Placement?, node: Node?, orphaning: Timestamp?, now: Timestamp
    ) -> ClusterTask? {
        var updated = task
        if task.isActive, node.map({ mustLeave(task, placement, $0) }) ?? true { updated.desiredState = .shutdown }
        if !task.isUnassigned {
            if node == nil {
                updated.orphan("its node was removed from the cluster", at: now)
            } else if let orphaning, orphaning <= now {
                updated.orphan("its node has been down for 24 hours", at: now)
            }
        }
        return updated == task ? nil : updated
    }

    /// - Parameter placement: the service's current placement. A task whose node satisfies it stays, even if its
    ///   original placement is violated.
    private static func mustLeave(_ task: ClusterTask, _ placement: Placement?, _ node: Node) -> Bool {
        if node.status.state == .down || node.spec.availability == .drain { return true }
        return !node.satisfies(task.spec.placement) && !(placement.map(node.satisfies) ?? false)
    }
}
