import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

/// One pass over the tasks of a drained node. Each keeps running until its successor is ready to start or, with
/// start-first, until the successor serves.
struct Departures {
    private let node: Node
    private let tables: ClusterTables
    private let now: Timestamp
    private let former: [TaskSlot: Timestamp]
    private let isFirstLook: Bool
    /// When each slot began waiting for its successor. Kept only in memory: a new leader counts from the successor's
    /// creation.
    private(set) var waiting: [TaskSlot: Timestamp] = [:]
    /// The earliest time at which one of these waits ends.
    private(set) var wakeAt: Timestamp?

    /// - Parameters:
    ///   - former: ``waiting`` from the previous pass.
    ///   - isFirstLook: whether this is a full rescan, as on a new leader, which has no such record.
    init(
        from node: Node, _ tables: ClusterTables, former: [TaskSlot: Timestamp], isFirstLook: Bool, now: Timestamp
    ) {
        self.node = node
        self.tables = tables
        self.former = former
        self.isFirstLook = isFirstLook
        self.now = now
    }

    /// The room available for tasks that leave drained nodes. Computing it may scan all tasks, so it is shared by all
    /// nodes drained together.
    struct Outlook {
        private let tables: ClusterTables
        private let nodes: [NodeID]
        private let now: Timestamp
        private var round: SchedulingRound?
        // These scan all nodes, so they are computed once per pass and not for each task.
        private lazy var volumeOwners = tables.volumeOwners
        private lazy var available = tables.nodes.sorted.filter(\.isAvailable)
        private var ties: [ServiceID: VolumeTie] = [:]
        /// Whether any node matches the tasks of a version, whatever its load.
        private var hasMatch: [ServiceVersion: Bool] = [:]
        private var hasCutOffRoom: [ServiceVersion: Bool] = [:]

        init(from nodes: [NodeID], _ tables: ClusterTables, now: Timestamp) {
            (self.nodes, self.tables, self.now) = (nodes, tables, now)
        }

        fileprivate mutating func volumeTie(of service: Service) -> VolumeTie {
            if let known = ties[service.id] { return known }
            let mayHaveVolumes = !service.volumeBindings.isEmpty || volumeOwners.contains(service.id)
            let tie =
                mayHaveVolumes || !service.spec.commonVolumes.isEmpty
                ? tables.volumeTie(of: service) : service.spec.volumeTie
            ties[service.id] = tie
            return tie
        }

        /// Whether a successor without a node would have room on one that is cut off.
        fileprivate mutating func fitsCutOffNode(_ task: ClusterTask) -> Bool {
            guard tables.isUnplacedSuccessor(task) else { return false }
            let version = ServiceVersion(of: task)
            let known = hasCutOffRoom[version] ?? tables.hasRoom(for: task, now: now, on: tables.isCutOff)
            hasCutOffRoom[version] = known
            return known
        }

        /// Whether another such task can be placed now or soon. Resource and affinity obstacles may clear up; ports and
        /// constraints are treated as permanent.
        fileprivate mutating func mayPlace(_ task: ClusterTask) -> Bool {
            let demand = Demand(tables.withoutOpenPorts(task))
            // Without these two, only resources and affinities can keep the task from a node that matches.
            if demand.hostPorts.isEmpty, demand.placement.maxReplicasPerNode == 0 {
                let version = ServiceVersion(of: task)
                let known = hasMatch[version] ?? available.contains { demand.mismatch(with: $0) == nil }
                hasMatch[version] = known
                if known { return true }
            }
            let round = round ?? SchedulingRound(tables, for: nodes.flatMap { tables.tasks(on: $0) }, now: now)
            self.round = round
            guard let obstacles = round.obstacles(to: demand, of: task.serviceID) else { return true }
            return obstacles[.resources] != nil || obstacles[.affinity] != nil
        }
    }

    /// Whether the task keeps running for now. The first call creates its successor.
    mutating func keep(
        _ task: ClusterTask, _ outlook: inout Outlook, _ reach: inout ReachChecks, _ batch: inout ChangeBatch,
        _ random: inout SeededRandom
    ) -> Bool {
        if isMutant("DRAINED_AT_ONCE") { return false }
        guard task.slot > 0, task.status.isServing, tables.isDrained(task),
            let service = tables.services[task.serviceID], !service.spec.mode.isJob,
            outlook.volumeTie(of: service) != .firm,
            node.satisfies(task.spec.placement) || node.satisfies(service.spec.task.placement)
        else { return false }
        let slot = TaskSlot(of: task)
        let others = tables.tasks(in: slot).filter { $0.isActive && $0.mayTakeOver(from: task) }
        if others.contains(where: { $0.status.cause == .folderUnavailable }) { return false }
        let successors =
            isFirstLook ? others.filter { $0.meta.createdAt > task.meta.createdAt }.map(\.startOfHandover) : []
        // The time limit begins anew while only the overlay keeps a successor from taking over.
        let isBlocked = others.contains { tables.isStranded($0) || outlook.fitsCutOffNode($0) }
        let since = isBlocked ? now : min(now, former[slot] ?? successors.max() ?? now)
        var end = since + OrchestrationLimits.drainHandoverTimeout
        for other in others
        where other.status.isServing && tables.isSuccessor(other, of: task) && !tables.isStranded(other) {
            end = min(end, other.status.timestamp.past(at: now) + service.spec.update.monitor)
        }
        // A sidecar's node stops it together with its owner.
        let isLed = task.ownerTask != nil
        for other in others where other.awaitsPredecessor {
            if !isLed, other.earliestStart(at: now) <= now, tables.canTakeOver(other, from: [task], now: now) {
                return false
            }
            // Allow time for an image pull.
            if !other.isUnassigned, !other.status.state.isTerminal { end = since + OrchestrationLimits.moveTimeout }
        }
        if end <= now, !others.contains(where: { reach.awaits($0, tables, now: now) }) { return false }
        if isBlocked { end = min(end, now + OrchestrationLimits.cutOffNodeInterval) }
        if others.isEmpty {
            guard outlook.mayPlace(task) else { return false }
            // Write the old task unchanged so that its version is checked: another loop may have replaced it.
            let successor = TaskFactory.successor(
                of: task, service, on: node,
                desired: service.spec.update.order == .startFirst && !tables.sharesNetwork(service)
                    ? .running : .preparing, now: now, random: &random)
            batch.add(.update(task), .create(.task(successor)))
        }
        if others.contains(where: { tables.awaitsAddress($0, of: [task]) }) {
            end = min(end, now + OrchestrationLimits.addressHandoverInterval)
        }
        waiting[slot] = since
        wakeAt = min(end, wakeAt ?? end)
        return true
    }

    /// Notes a task that runs on for its ``DrainBudget``, so that its wait for a successor does not begin again.
    mutating func postpone(_ task: ClusterTask) {
        let (slot, next) = (TaskSlot(of: task), now + OrchestrationLimits.drainBudgetInterval)
        waiting[slot] = former[slot] ?? now
        wakeAt = min(next, wakeAt ?? next)
    }
}

extension ClusterTask {
    /// The time from which a new leader counts a successor's limit. If the task got on after that limit, the former
    /// leader had extended it.
    fileprivate var startOfHandover: Timestamp {
        let isLate = meta.updatedAt > meta.createdAt + OrchestrationLimits.drainHandoverTimeout
        return isLate && !isUnassigned && !awaitsPredecessor ? meta.updatedAt : meta.createdAt
    }
}
