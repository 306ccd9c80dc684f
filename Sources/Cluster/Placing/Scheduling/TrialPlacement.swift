public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// Finds out whether services' tasks can be placed, by running the real scheduler on a copy of the state.
public struct TrialPlacement: Sendable {
    /// A filter that rejects nodes for a task.
    public struct Obstacle: Hashable, Sendable {
        /// The filter's name: `resources`.
        public var filter: String
        public var nodes: Int
        /// The message for users: `insufficient resources on 2 nodes: 64 GiB of memory asked, at most 7.8 GiB free`.
        public var explanation: String
    }

    public struct Outcome: Hashable, Sendable {
        public var service: ServiceID
        /// The desired number of tasks; for a global service, the number of nodes.
        public var wanted = 0
        /// Existing tasks that are kept.
        public var kept = 0
        /// Existing tasks that are replaced.
        public var replaced = 0
        /// New tasks that would find a node.
        public var placed: [NodeID: Int] = [:]
        /// Why the other tasks cannot be placed; the filter that rejects the most nodes comes first.
        public var obstacles: [Obstacle] = []
        /// Why the first new tasks of a start-first update would have to wait, although there is room once the old ones
        /// are gone.
        public var obstaclesBesideOldTasks: [Obstacle] = []

        init(of service: ServiceID) { self.service = service }
    }

    private var tables: ClusterTables
    private let now: Timestamp
    /// The generated ids are never seen, so any seed will do.
    private var random = SeededRandom(seed: 1)

    /// - Parameter tables: the state with the proposed services and the existing tasks.
    public init(_ tables: ClusterTables, now: Timestamp) {
        self.tables = tables
        self.now = now
    }

    /// - Parameter services: in the order in which they would be deployed.
    /// - Throws: ``Failure`` if the services need more new tasks than a trial allows.
    public mutating func outcomes(of services: [ServiceID]) throws(Failure) -> [Outcome] {
        for id in tables.servicesWithTasks.sorted() where tables.services[id] == nil { remove(tables.tasks(of: id)) }
        let deployed = services.compactMap { tables.services[$0] }.map { ($0, Slots(of: $0, in: tables)) }
        let count = deployed.reduce(0) { $0 + $1.1.open.count }
        guard count <= OrchestrationLimits.trialTasks else {
            throw Failure(
                .resourceExhausted,
                "cannot preview the placement of \(count) new tasks: the limit is \(OrchestrationLimits.trialTasks)")
        }
        // Sidecars follow the tasks of their owners.
        let early = deployed.map { $0.0.spec.task.networkOwner == nil ? outcome(of: $0.0, $0.1) : nil }
        var found = zip(early, deployed).map { $0 ?? outcome(of: $1.0, $1.1) }
        for _ in 0..<OrchestrationLimits.trialPasses {
            guard placeCompanions(&found) else { break }
        }
        return found
    }

    /// Retries tasks with an affinity to a service that was placed after theirs.
    ///
    /// - Returns: whether any task was placed, which may unblock others.
    private mutating func placeCompanions(_ outcomes: inout [Outcome]) -> Bool {
        let filter = String(describing: Filter.affinity)
        var hasPlaced = false
        for index in outcomes.indices where outcomes[index].obstacles.contains(where: { $0.filter == filter }) {
            let waiting = tables.activeTasks(of: outcomes[index].service).filter(\.isUnassigned)
            let left = schedule(waiting)
            guard left.count < waiting.count else { continue }
            hasPlaced = true
            for node in waiting.compactMap({ tables.tasks[$0.id] }).filter({ !$0.isUnassigned }).compactMap(\.nodeID) {
                outcomes[index].placed[node, default: 0] += 1
            }
            outcomes[index].obstacles = left.first.map { TrialPlacement.sorted(explanation(for: $0)) } ?? []
        }
        return hasPlaced
    }

    private mutating func outcome(of service: Service, _ slots: Slots) -> Outcome {
        var outcome = Outcome(of: service.id)
        outcome.wanted = slots.kept + slots.open.count
        outcome.kept = slots.kept
        outcome.replaced = min(slots.replaced, slots.open.count)
        let tasks = slots.open.map { task(of: service, $0) }
        let tie = tables.volumeTie(of: service)
        if service.spec.update.order == .startFirst, outcome.replaced > 0 {
            let parallelism = Int(clamping: service.spec.update.parallelism)
            let first = tasks.prefix(min(outcome.replaced, parallelism == 0 ? .max : parallelism))
            var beside = self
            let obstacles = beside.place(Array(first)).first.flatMap { beside.explanation(for: $0) }
            let counts = obstacles?.counts ?? [:]
            // For these obstacles, the update stops the old tasks first.
            if counts[.hostPorts] == nil, counts[.maxReplicas] == nil, tie != .firm,
                !tables.handsOnVolumes(service), !service.spec.stopsDatabaseFirst,
                service.spec.labels[UpdateOrder.fallbackLabel] == nil, !tables.sharesNetwork(service)
            {
                outcome.obstaclesBesideOldTasks = TrialPlacement.sorted(obstacles)
            }
        }
        if tie == .none { remove(slots.leaving) } else { end(slots.leaving) }
        let unplaced = place(tasks)
        for node in tasks.compactMap({ tables.tasks[$0.id] }).filter({ !$0.isUnassigned }).compactMap(\.nodeID) {
            outcome.placed[node, default: 0] += 1
        }
        if let task = unplaced.first {
            outcome.obstacles = TrialPlacement.sorted(explanation(for: task))
            switch tables.placement(of: task, VolumeUsers(tables)).verdict {
            case .wait(let wait):
                outcome.obstacles = [Obstacle(filter: wait.cause.rawValue, nodes: 1, explanation: wait.text)]
            // This message names the node that the task waits for.
            case .on where !outcome.obstacles.isEmpty: outcome.obstacles[0].explanation = task.status.error
            case .on, .prefer, .anywhere: break
            }
        } else if outcome.wanted == 0, service.spec.mode.kind == .global {
            // No node is eligible: report why each is rejected.
            let round = SchedulingRound(tables, for: [], now: now)
            let demand = Demand(service.spec.task, ports: service.spec.taskPorts)
            outcome.obstacles = TrialPlacement.sorted(round.explanation(of: demand, of: service.id))
        }
        if !outcome.obstacles.isEmpty { outcome.obstaclesBesideOldTasks = [] }
        return outcome
    }

    private mutating func task(of service: Service, _ slot: SlotKey) -> ClusterTask {
        var task = TaskFactory.task(of: service, slot: slot, now: now, random: &random)
        task.status.state = .pending
        // A service's ports are allocated only after it is stored.
        let isChosen = service.hasChosenPorts
        task.ports = isChosen ? service.taskPorts : service.spec.taskPorts
        return task
    }

    /// - Returns: the tasks that could not be placed.
    private mutating func place(_ tasks: [ClusterTask]) -> [ClusterTask] {
        for task in tasks { apply(.create(.task(task))) }
        return schedule(tasks.compactMap { tables.tasks[$0.id] })
    }

    /// - Returns: the tasks that could not be placed.
    private mutating func schedule(_ tasks: [ClusterTask]) -> [ClusterTask] {
        var waiting = tasks
        while !waiting.isEmpty {
            var round = SchedulingRound(tables, for: waiting, now: now)
            for change in round.run(waiting).transactions(at: now).flatMap(\.changes) { apply(change) }
            // A round stops at its size limit.
            let left = waiting.compactMap { tables.tasks[$0.id] }.filter { $0.isUnassigned && $0.status.error.isEmpty }
            if left.count == waiting.count { break }
            waiting = left
        }
        return tasks.compactMap { tables.tasks[$0.id] }.filter(\.isUnassigned)
    }

    private func explanation(for task: ClusterTask) -> PlacementExplanation? {
        let round = SchedulingRound(tables, for: [task], now: now)
        let home = tables.home(of: task).flatMap { tables.nodes[$0]?.id }
        return round.explanation(of: Demand(task), of: task.serviceID, on: task.nodeID ?? home)
    }

    private mutating func remove(_ tasks: [ClusterTask]) {
        for task in tasks { apply(.delete(.task(task.id), version: nil)) }
    }

    /// Ends the tasks instead of deleting them, since they record where their volumes are.
    private mutating func end(_ tasks: [ClusterTask]) {
        for task in tasks {
            apply(.update(.task(task.desiring(.shutdown)), bySpec: false))
            var status = task.status
            (status.state, status.isServing) = (.shutdown, false)
            apply(.observeTask(task.id, status))
        }
    }

    /// Changes are applied singly, since a transaction is limited to a few hundred.
    private mutating func apply(_ change: Change) {
        _ = tables.apply(Transaction([change], time: now), at: tables.index + 1)
    }

    private static func sorted(_ explanation: PlacementExplanation?) -> [Obstacle] {
        (explanation?.reasons ?? []).map { filter, nodes, text in
            Obstacle(filter: String(describing: filter), nodes: nodes, explanation: text)
        }
    }
}

/// The effect of a service's new spec on its slots.
private struct Slots {
    /// Slots whose task is kept.
    var kept = 0
    /// Slots whose task is outdated.
    var replaced = 0
    /// Slots that get a new task.
    var open: [SlotKey] = []
    /// Tasks that will stop, or that have no node yet.
    var leaving: [ClusterTask] = []

    init(of service: Service, in tables: ClusterTables) {
        let active = SlotTable(tables.activeTasks(of: service.id))
        func isOutdated(_ task: ClusterTask) -> Bool {
            // A job's next run repeats all slots.
            if service.spec.mode.isJob { return task.serviceVersion != service.taskVersion }
            return service.isOutdated(task, on: task.nodeID.flatMap { tables.nodes[$0] })
        }
        func stays(_ task: ClusterTask) -> Bool {
            !task.isUnassigned && !task.hasFailed && !isOutdated(task)
        }
        func isReplaced(_ task: ClusterTask) -> Bool { !task.isUnassigned && isOutdated(task) }
        let replicas: UInt64? =
            switch service.spec.mode {
            case .replicated(let replicas): replicas
            // Only the tasks that run concurrently.
            case .replicatedJob(let completions, let concurrent): min(completions, concurrent)
            case .global, .globalJob: nil
            }
        if let replicas {
            let wanted = Int(min(replicas, OrchestrationLimits.replicasPerService))
            var taken: Set<SlotKey> = []
            for key in active.keys {
                let staying = taken.count < wanted ? active[key].first(where: stays) : nil
                if staying != nil { taken.insert(key) }
                if staying == nil, active[key].contains(where: isReplaced) { replaced += 1 }
                leaving += active[key].filter { $0.id != staying?.id }
            }
            kept = taken.count
            var number: UInt64 = 1
            while open.count < wanted - kept {
                if !taken.contains(.number(number)) { open.append(.number(number)) }
                number += 1
            }
        } else {
            for node in tables.nodes.sorted {
                let tasks = active[.node(node.id)]
                let isFit = node.isAvailable && node.canStart(service.spec.task)
                let staying = isFit ? tasks.first(where: stays) : nil
                leaving += tasks.filter { $0.id != staying?.id }
                if staying != nil { kept += 1 } else if isFit { open.append(.node(node.id)) }
                if staying == nil, isFit, tasks.contains(where: isReplaced) { replaced += 1 }
            }
        }
    }
}
