public import ClusterModel
public import ClusterState
public import LoopCore
public import Primitives

/// A start-first update, drain or rebalance does not give up a serving task for one that the overlay does not reach.
///
/// The scheduler keeps such a successor off nodes that are cut off. If its node is cut off later, `NodesLoop` withdraws
/// it, and the loop that created it creates another.
extension ClusterTables {
    /// The serving task that this one is to replace without a gap. Nil if the task does not use the overlay, or is tied
    /// to its node.
    public func servingPredecessor(of task: ClusterTask) -> ClusterTask? {
        if isMutant("UNREACHED_SUCCESSOR_ACCEPTED") { return nil }
        guard task.slot > 0, !task.isOfJob, task.isActive, usesOverlay(task.spec, ports: task.ports),
            let service = services[task.serviceID], transfer(moving: task) == nil
        else { return nil }
        func isOutdated(_ task: ClusterTask) -> Bool { service.isOutdated(task, on: task.nodeID.flatMap { nodes[$0] }) }
        let found = tasks(in: TaskSlot(of: task)).filter { old in
            guard old.id != task.id, old.isActive, isServingOnReadyNode(old) else { return false }
            if isLeaving(old), service.spec.update.order == .startFirst {
                return transfer(moving: old) == nil && isSuccessor(task, of: old)
            }
            return (service.updateConfig.order == .startFirst || task.isCanary) && isOutdated(old) && !isOutdated(task)
        }
        return found.isEmpty || volumeTie(of: service) == .firm ? nil : found.min { $0.id < $1.id }
    }

    /// Whether the task must not take over, because clients reach its predecessor and not the task.
    public func isStranded(_ task: ClusterTask) -> Bool {
        !task.status.state.isTerminal && isUnreached(task)
            && servingPredecessor(of: task).map { !isUnreached($0) } == true
    }

    /// Whether the scheduler has found no node for a task that is to replace one that clients reach.
    public func isUnplacedSuccessor(_ task: ClusterTask) -> Bool {
        task.findsNoNode && servingPredecessor(of: task).map { !isUnreached($0) } == true
    }

    /// Whether one of the chosen nodes has room for the task, reachable or not.
    public func hasRoom(for task: ClusterTask, now: Timestamp, on isChosen: (Node) -> Bool) -> Bool {
        var chosen: Set<NodeID> = []
        nodes.forEachUnordered { if isChosen($0) { chosen.insert($0.id) } }
        if chosen.isEmpty { return false }
        let round = SchedulingRound(self, LoadTable(of: chosen, self), for: [task], now: now)
        return chosen.contains { round.isOpen($0, to: task) }
    }

    /// The serving tasks, those that clients reach first.
    public func serving(among tasks: [ClusterTask]) -> [ClusterTask] {
        let serving = tasks.filter(\.status.isServing)
        return serving.count < 2 ? serving : serving.filter { !isUnreached($0) } + serving.filter(isUnreached)
    }

    /// Whether the successor of a task whose own node is cut off may be sent to that node, where clients still reach it.
    func mayStay(beside old: ClusterTask) -> Bool {
        !isLeaving(old) && services[old.serviceID].map { volumeTie(of: $0) == .none } == true
    }

    /// Stops the successors on a node that is cut off, unless they could do no better elsewhere.
    public func withdrawSuccessors(on node: Node, now: Timestamp, _ batch: inout ChangeBatch) {
        guard isCutOff(node) else { return }
        for task in tasks(on: node.id) where !task.status.state.isTerminal {
            guard !batch.isFull, let old = servingPredecessor(of: task), let home = old.nodeID, home != node.id else {
                continue
            }
            if isUnreached(old) {
                guard mayStay(beside: old),
                    SchedulingRound(self, LoadTable(of: [home], self), for: [task], now: now).isOpen(home, to: task)
                else { continue }
            }
            // The old task is written unchanged, so that this fails if another loop has just stopped it.
            batch.add(.update(old), .update(task.dropped))
        }
    }

    private func isServingOnReadyNode(_ task: ClusterTask) -> Bool {
        task.status.isServing && task.nodeID.flatMap { nodes[$0] }?.status.state == .ready
    }
}
