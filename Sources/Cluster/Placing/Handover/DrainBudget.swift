public import ClusterModel
public import ClusterState
public import LoopCore
public import Primitives

/// Keeps a drain from stopping a replica while its service's ``ServiceSpec/disruptionBudget`` is used up, so that
/// members such as etcd's keep their majority.
///
/// ``DrainDelay`` limits the wait. Its start is kept only in memory: a new leader begins it again.
public struct DrainBudget: Sendable {
    /// When each task was first delayed.
    private var since: [TaskID: Timestamp] = [:]
    /// The slots that may stop in this run. The tables do not show that yet.
    private var leaving: Set<TaskSlot> = []

    public init() {}

    public mutating func beginRun(_ tables: ClusterTables) {
        leaving = []
        if !since.isEmpty { since = since.filter { tables.tasks[$0.key].map(tables.isDrained) == true } }
    }

    /// Whether the task has to keep running. If not, the caller stops it, and it counts as away.
    ///
    /// - Parameter hasTurn: the task's move is switching. Other replicas that are about to stop wait for that move, so
    ///   it must not wait for them.
    public mutating func delays(_ task: ClusterTask, hasTurn: Bool = false, _ tables: ClusterTables, now: Timestamp)
        -> Bool
    {
        guard !isMutant("DRAIN_BUDGET_IGNORED"), let (service, budget) = tables.drainBudget(of: task) else {
            return false
        }
        let slot = TaskSlot(of: task)
        let away = tables.absentReplicas(of: service, besides: slot, leaving: leaving, hasTurn: hasTurn)
        if away.count >= budget {
            let start = min(since[task.id] ?? now, now)
            since[task.id] = start
            // Each other replica that moves gets the whole time.
            let members = tables.members(with: service).map(\.id)
            let moves = tables.transfers.filter { move in
                [.switching, .switched, .finished].contains(move.phase)
                    && move.slots.contains { members.contains($0.service) } && !move.slots.contains(.init(of: task))
            }
            let limit = away.isReturning ? DrainDelay.startTimeout : DrainDelay.timeout
            if moves.reduce(start, { max($0, $1.since.past(at: now)) }) + limit > now { return true }
        }
        leaving.insert(slot)
        return false
    }

    func hasDelayed(_ task: ClusterTask) -> Bool { since[task.id] != nil }
}

extension ClusterTables {
    /// Whether the task runs on a drained node, and its budget does not let it stop.
    public func delaysDrain(_ task: ClusterTask) -> Bool {
        guard let (service, budget) = drainBudget(of: task) else { return false }
        return absentReplicas(of: service, besides: TaskSlot(of: task)).count >= budget
    }

    /// Nil unless a drain would use up some of a budget by stopping the task.
    fileprivate func drainBudget(of task: ClusterTask) -> (Service, Int)? {
        guard task.status.isServing, isDrained(task), let service = services[task.serviceID],
            let budget = service.spec.disruptionBudget, !sharesStickyFolders(task), !awaitsCommonFolders(service),
            // With start-first, the successor serves already.
            !tasks(in: TaskSlot(of: task)).contains(where: { $0.id != task.id && isUp($0) && !isLeaving($0) })
        else { return nil }
        return (service, budget)
    }

    /// The services of this one's ``MemberGroup``, or only itself.
    fileprivate func members(with service: Service) -> [Service] {
        guard let group = service.spec.memberGroup, !isMutant("QUORUM_NOT_SHARED") else { return [service] }
        return services.sorted.filter { $0.spec.memberGroup == group && $0.spec.stack == service.spec.stack }
    }

    /// The replicas of a service or its ``MemberGroup`` that do not serve or are about to stop, and whether any of them is
    /// on its way back.
    ///
    /// - Parameters:
    ///   - leaving: further slots that are about to stop.
    ///   - successor: the prepared task of `own`. Slots with a younger one wait for it, and so count as present.
    ///   - hasTurn: all slots that still serve wait for `own`, and so count as present.
    public func absentReplicas(
        of service: Service, besides own: TaskSlot?, leaving: Set<TaskSlot> = [], before successor: ClusterTask? = nil,
        hasTurn: Bool = false
    ) -> (count: Int, isReturning: Bool) {
        func goesFirst(_ task: ClusterTask) -> Bool {
            guard task.awaitsPredecessor else { return false }
            guard let successor else { return true }
            return task.creationOrder < successor.creationOrder
        }
        var (count, isReturning) = (0, false)
        for member in members(with: service) where !member.isAsleep && !isStopped(member) {
            guard case .replicated(let replicas) = member.spec.mode else { continue }
            let moving = switchingSlots(of: member.id)
            var present = member.id == service.id && own != nil ? 1 : 0
            for (slot, tasks) in Dictionary(grouping: activeTasks(of: member.id), by: TaskSlot.init) where slot != own {
                let serving = tasks.filter(isUp)
                // An update or a rebalance stops the task as soon as its successor is prepared. On a drained node, the
                // successor is the drain's, and waits for this budget itself.
                let isClaimed = tasks.contains(where: goesFirst) && !serving.contains(where: isDrained)
                let isLeaving = moving.contains(slot.key) || leaving.contains(slot)
                if !serving.isEmpty, hasTurn ? !leaving.contains(slot) : !isClaimed && !isLeaving {
                    present += 1
                } else if isLeaving || tasks.contains(where: isOnItsWay) {
                    isReturning = true
                }
            }
            count += max(0, Int(clamping: replicas) - present)
        }
        return (count, isReturning)
    }

    /// Whether a slot may stop serving for its prepared successor.
    public func isWithinBudget(_ successor: ClusterTask, of service: Service) -> Bool {
        guard let budget = service.spec.disruptionBudget else { return true }
        // The other slots count one on a drained node as present, so only the drain may stop it.
        let isOfDrain = tasks(in: TaskSlot(of: successor)).contains { isUp($0) && isDrained($0) }
        if isOfDrain, !isMutant("DRAINED_MEMBER_UPDATED") { return false }
        return absentReplicas(of: service, besides: TaskSlot(of: successor), before: successor).count < budget
    }

    /// Warns of an update that may cost members their majority. Only that of a ``MemberGroup`` waits for a replica without
    /// a node, because other replicas with data of their own need not depend on each other.
    public func warningsOfMajority(updating service: Service, to spec: ServiceSpec) -> [String] {
        guard spec.memberGroup == nil, let budget = spec.disruptionBudget,
            service.spec.task != spec.task, activeTasks(of: service.id).contains(where: isUp)
        else { return [] }
        let away = absentReplicas(of: service, besides: nil)
        guard away.count >= budget, !away.isReturning else { return [] }
        return [
            "the update of \(spec.name) stops further replicas while some have no node: if they need a majority, set "
                + "`x-quorum: NAME` (the label \(MemberGroup.label)), so that updates wait"
        ]
    }

    /// The service's slots whose tasks are about to stop, or have stopped, for the last copy of their volumes.
    public func switchingSlots(of service: ServiceID) -> Set<SlotKey> {
        let slots = transfers.filter { $0.phase == .switching }.flatMap(\.slots)
        return Set(slots.filter { $0.service == service }.map { .number($0.number) })
    }

    /// Whether the task serves, is meant to, and its node is neither down nor removed.
    public func isUp(_ task: ClusterTask) -> Bool {
        guard task.isActive, task.status.isServing else { return false }
        return task.nodeID.flatMap { nodes[$0] }.map { $0.status.state != .down } ?? isMutant("REMOVED_MEMBER_COUNTED")
    }

    /// Whether the task has a node to stay on, or the scheduler has not refused it one.
    private func isOnItsWay(_ task: ClusterTask) -> Bool {
        task.isUnassigned ? task.status.error.isEmpty : task.nodeID.flatMap { nodes[$0] }?.isInService == true
    }
}
