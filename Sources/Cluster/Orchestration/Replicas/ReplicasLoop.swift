import ClusterModel
public import ClusterState
public import LoopCore
import Placing
public import Primitives

/// Keeps a service at its desired number of slots: creates a task for each missing slot, and removes the tasks of
/// surplus ones.
///
/// This is the only writer of tasks in slots without an active task, of the desired state in surplus slots, and of
/// `Service.homes`. `RestartsLoop` and `UpdatesLoop` handle slots with an active task, whatever its state; `JobsLoop`
/// handles jobs.
public struct ReplicasLoop: CachingLoop {
    private var agenda = ServiceAgenda()
    /// Replicated services with one task per slot. Node changes do not affect how many tasks they need.
    private var plain: Set<ServiceID> = []
    /// The replicated services that had exactly their slots at the last pass. As long as these slots stay occupied, a
    /// task change affects only its own.
    private var complete: [ServiceID: Occupancy] = [:]

    /// The slots of these services that may have several active tasks. Node changes can make twins of them.
    private var crowded: [ServiceID: Set<UInt64>] = [:]

    private struct Occupancy: Equatable, Sendable {
        /// The slots with an active task, sorted.
        let slots: [UInt64]
        let taskVersion: UInt64

        func contains(_ slot: UInt64) -> Bool {
            var range = slots.indices
            while !range.isEmpty {
                let middle = range.lowerBound + range.count / 2
                if slots[middle] == slot { return true }
                range = slots[middle] < slot ? middle + 1..<range.upperBound : range.lowerBound..<middle
            }
            return false
        }
    }

    public init() {}

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        var batch = ChangeBatch()
        if changes == nil { (plain, complete, crowded) = ([], [:], [:]) }
        var slots: [ServiceID: Set<UInt64>] = [:]
        var rechecked: Set<ServiceID> = []
        func isAffected(_ id: ServiceID, _ isSlotwise: Bool, otherwise: Bool) -> Bool {
            if isSlotwise { rechecked.insert(id) }
            return !isSlotwise && otherwise
        }
        var whole = Set(
            agenda.take(
                tables, changes, now: now, isUrgent: { !$0.hasItsNumberOfTasks(in: tables) },
                isRosterNews: { [complete] in isAffected($0, complete[$0] != nil, otherwise: true) },
                isNodeNews: { [complete, plain] in isAffected($0, complete[$0] != nil, otherwise: !plain.contains($0)) }
            ) { [complete] before, after in
                guard let task = after ?? before else { return false }
                let version = complete[task.serviceID]?.taskVersion
                guard ReplicasLoop.isNews(before, after, ofComplete: version, tables) else { return false }
                if version == nil { return true }
                slots[task.serviceID, default: []].insert(task.slot)
                return false
            })
        for id in rechecked { if let found = crowded[id] { slots[id, default: []].formUnion(found) } }
        for id in whole.union(slots.keys).sorted() {
            guard let service = tables.services[id], !service.spec.mode.isJob else {
                forget(id)
                continue
            }
            if batch.isFull {
                forget(id)
                agenda.repeatNextRun(id)
                continue
            }
            let before = batch.count
            var pass = Pass(tables: tables, service: service, now: now, batch: batch.take())
            if !whole.contains(id), !check(slots[id] ?? [], &pass) { whole.insert(id) }
            if whole.contains(id) {
                forget(id)
                pass.run(&random)
                agenda.wake(id, at: pass.wakeAt)
                if pass.isPlain { plain.insert(id) }
                complete[id] = pass.completeSlots.map { Occupancy(slots: $0, taskVersion: service.taskVersion) }
                if pass.completeSlots != nil, !pass.crowdedSlots.isEmpty { crowded[id] = pass.crowdedSlots }
            }
            batch = pass.batch.take()
            if batch.count != before { agenda.repeatNextRun(id) }
        }
        return LoopOutput(transactions: batch.transactions(at: now), wakeAt: agenda.nextWake)
    }

    private mutating func forget(_ service: ServiceID) {
        plain.remove(service)
        (complete[service], crowded[service]) = (nil, nil)
    }

    /// Checks some slots of a complete service.
    ///
    /// - Returns: false, without any change, if a slot was vacated or added, so that all must be checked.
    private mutating func check(_ slots: Set<UInt64>, _ pass: inout Pass) -> Bool {
        let id = pass.service.id
        guard let known = complete[id], !slots.contains(0) else { return false }
        var several: [(slot: UInt64, tasks: [ClusterTask])] = []
        for slot in slots.sorted() {
            var active = pass.tables.tasks(in: TaskSlot(service: id, number: slot)).filter(\.isActive)
            guard known.contains(slot) == !active.isEmpty else { return false }
            active.sortOldestFirst()
            if active.count > 1 { several.append((slot, active)) }
        }
        crowded[id, default: []].subtract(slots)
        crowded[id, default: []].formUnion(several.map(\.slot))
        if crowded[id]?.isEmpty == true { crowded[id] = nil }
        for (_, tasks) in several { pass.removeTwins(tasks) }
        return true
    }

    public func contradiction(to tables: ClusterTables) -> String? {
        let stale = complete.filter { id, known in
            let active = Dictionary(grouping: tables.activeTasks(of: id), by: \.slot)
            return active.keys.sorted() != known.slots
                || active.contains { $0.value.count > 1 && crowded[id]?.contains($0.key) != true }
        }
        return stale.keys.min().map { "the known slots of service \($0) are outdated" }
    }

    /// Whether a task change can affect the number of tasks. Mere startup progress cannot.
    ///
    /// - Parameter version: the service's `taskVersion` if it is complete. The task's slot is then read only once, later.
    private static func isNews(
        _ before: ClusterTask?, _ after: ClusterTask?, ofComplete version: UInt64?, _ tables: ClusterTables
    ) -> Bool {
        // Deleting an inactive task leaves no slot to fill.
        guard let after else { return before?.isActive == true }
        guard let before else { return true }
        let isWantedAsBefore =
            before.desiredState == after.desiredState && before.awaitsSuccessor == after.awaitsSuccessor
            && before.status.state.isTerminal == after.status.state.isTerminal
        let hasNode = before.isUnassigned != after.isUnassigned
        let hasHome = (before.status.container == nil) != (after.status.container == nil)
        if isWantedAsBefore, !hasNode, !hasHome { return false }
        if let version { return !isWantedAsBefore || hasNode && after.serviceVersion != version }
        guard let service = tables.services[after.serviceID] else { return false }
        if isWantedAsBefore {
            // A task of an older version may turn out to be up to date once it has a node.
            let isOlder = hasNode && after.serviceVersion != service.taskVersion
            guard isOlder || hasHome && service.spec.isSticky else { return false }
        }
        guard case .replicated = service.spec.mode, !service.spec.isSticky else { return true }
        // A slot with exactly one active task needs nothing, whatever the state of that task and its predecessors.
        return tables.tasks(in: TaskSlot(of: after)).count(where: \.isActive) != 1
    }
}

extension Service {
    /// Whether the service is replicated, and has as many active tasks as it should. Reads no task.
    fileprivate func hasItsNumberOfTasks(in tables: ClusterTables) -> Bool {
        guard case .replicated(let replicas) = tables.wantedMode(of: self) else { return false }
        return UInt64(tables.activeTaskCount(of: id)) == replicas
    }
}

/// One reconciliation of one service.
private struct Pass {
    let tables: ClusterTables
    let service: Service
    let now: Timestamp
    var batch: ChangeBatch
    /// Whether the service is replicated and has one task per slot; see ``ReplicasLoop/plain``.
    private(set) var isPlain = false
    /// The occupied slots, if they are exactly those that the service needs; see ``ReplicasLoop/complete``.
    private(set) var completeSlots: [UInt64]?
    private(set) var crowdedSlots: Set<UInt64> = []
    private(set) var wakeAt: Timestamp?
    private var test = OutdatedTest()
    // These read all tasks of the service or all nodes, so they are computed once per pass.
    private lazy var formerVersion = FormerVersion(of: service, tables)
    private lazy var mayOverlap =
        service.spec.update.order == .startFirst && service.spec.volumeTie != .firm && !tables.handsOnVolumes(service)
        && !tables.sharesNetwork(service)
    private lazy var taskSpec = service.spec.taskWithLabels

    init(tables: ClusterTables, service: Service, now: Timestamp, batch: consuming ChangeBatch) {
        (self.tables, self.service, self.now, self.batch) = (tables, service, now, batch)
    }

    mutating func run(_ random: inout SeededRandom) {
        noteHomes()
        if tables.isStopped(service), !isMutant("STOP_IGNORED") {
            wakeAt = tables.stopTasks(of: service, now: now, &batch)
            return
        }
        if tables.awaitsDeployment(service) {
            wakeAt = now + OrchestrationLimits.dependencyInterval
            return
        }
        let active = SlotTable(tables.activeTasks(of: service.id))
        let keys = active.keys
        if service.isAsleep {
            // The slots stay, with their volumes and logs.
            for task in keys.flatMap({ active[$0] }) { batch.add(.update(task.desiring(.shutdown))) }
            return
        }
        switch service.spec.mode {
        case .replicated(let replicas):
            let wanted = Int(min(replicas, OrchestrationLimits.replicasPerService))
            var slots: [SlotKey] = []
            var strays: [SlotKey] = []
            for key in keys {
                if case .number(let slot) = key, slot > 0 { slots.append(key) } else { strays.append(key) }
            }
            if slots.count < wanted {
                addSlots(wanted - slots.count, taken: Set(slots), &random)
            } else if slots.count > wanted {
                for slot in surplus(of: slots, active, keeping: wanted) { remove(active[slot]) }
            }
            for slot in strays { remove(active[slot]) }
            isPlain = active.tasks.values.allSatisfy { $0.count == 1 }
            if slots.count == wanted, strays.isEmpty, !service.spec.isSticky, service.homes.isEmpty {
                completeSlots = slots.compactMap { active[$0].first?.slot }
                for tasks in active.tasks.values where tasks.count > 1 { crowdedSlots.insert(tasks[0].slot) }
            }
        case .global:
            addNodes(active, &random)
        case .replicatedJob, .globalJob: return
        }
        for slot in keys { removeTwins(active[slot]) }
    }

    /// Records each slot's home: its volumes are on the node of its last container.
    private mutating func noteHomes() {
        guard service.spec.isSticky || !service.homes.isEmpty else { return }
        var updated = service
        if !service.spec.isSticky { updated.homes = [:] }
        let held = service.spec.isSticky ? tables.tasks(of: service.id) : []
        for task in held.sorted(by: { $0.creationOrder < $1.creationOrder })
        where task.slot > 0 && task.status.container != nil { updated.homes[task.slot] = task.nodeID }
        guard updated.homes != service.homes else { return }
        batch.add(.update(.service(updated), bySpec: false))
    }

    /// The slot with the data of a service that has or had one replica. It is filled first, and removed last.
    private var boundSlot: UInt64? { service.spec.isSticky ? nil : service.volumeBindings.first?.slot }

    /// Vacated slots are filled first, so that a task that moves keeps its number.
    private mutating func addSlots(_ count: Int, taken: Set<SlotKey>, _ random: inout SeededRandom) {
        var vacated: Set<UInt64> = []
        for task in tables.tasks(of: service.id, desiring: .shutdown) where task.slot > 0 { vacated.insert(task.slot) }
        var slots = vacated.sorted().filter { !taken.contains(.number($0)) }.prefix(count).map { $0 }
        if let boundSlot, !taken.contains(.number(boundSlot)), !slots.contains(boundSlot) {
            slots = [boundSlot] + slots.prefix(count - 1)
        }
        let used = taken.union(slots.map(SlotKey.number))
        var next: UInt64 = 1
        while slots.count < min(count, OrchestrationLimits.newTasksPerServiceAndRound) {
            if !used.contains(.number(next)) { slots.append(next) }
            next += 1
        }
        for slot in slots where !batch.isFull { fill(.number(slot), &random) }
    }

    /// Creates the slot's task. Its predecessor may still be stopping, so it waits as in an update, unless the service
    /// uses start-first.
    private mutating func fill(_ slot: SlotKey, _ random: inout SeededRandom) {
        var task = TaskFactory.task(of: service, slot: slot, spec: taskSpec, now: now, random: &random)
        let others = tables.tasks(in: TaskSlot(of: task))
        if let former = formerVersion?.task(forEmptySlot: others) {
            task = TaskFactory.again(former, of: service, slot: slot, now: now, random: &random)
        }
        if tables.hasPredecessor(in: others, now: now) && !mayOverlap || tables.isVolumeInUse(for: task)
            || tables.awaitsDependency(task, in: others, now: now)
        {
            task.desiredState = .ready
        }
        batch.add(.create(.task(task)))
    }

    /// The slots to remove. Running slots are kept in preference to others, and the first slot on each node in
    /// preference to the second on any.
    private func surplus(of slots: [SlotKey], _ active: SlotTable, keeping wanted: Int) -> [SlotKey] {
        func isRunning(_ slot: SlotKey) -> Bool {
            active[slot].contains { task in
                // The last status from a down node may be long outdated.
                let isLost = task.nodeID.flatMap { tables.nodes[$0] }?.status.state == .down
                return task.status.state == .running && !isLost
            }
        }
        let ordered = slots.filter(isRunning) + slots.filter { !isRunning($0) }
        // The replicas that stay keep their volumes, so a passing fault must not choose among those that have any.
        let unreached = Set(
            tables.volumeTie(of: service) == .none ? slots.filter { active[$0].allSatisfy(tables.isUnreached) } : [])
        var seen: [NodeID: Int] = [:]
        var ranked: [(isIdle: Bool, rank: Int, slot: SlotKey)] = []
        for slot in ordered {
            let node = active[slot].compactMap(\.nodeID).first
            let rank = node.map { seen[$0, default: 0] } ?? 0
            if let node { seen[node] = rank + 1 }
            ranked.append((!isRunning(slot), rank, slot))
        }
        let bound = boundSlot.map(SlotKey.number)
        // Sidecars and their owners keep the same numbers.
        let isPaired = tables.sharesNetwork(service)
        ranked.sort { a, b in
            if (a.slot == bound) != (b.slot == bound) { return a.slot == bound }
            if isPaired { return a.slot < b.slot }
            if a.isIdle != b.isIdle { return b.isIdle }
            if unreached.contains(a.slot) != unreached.contains(b.slot) { return unreached.contains(b.slot) }
            return (a.rank, a.slot) < (b.rank, b.slot)
        }
        return ranked.dropFirst(wanted).map(\.slot)
    }

    private mutating func addNodes(_ active: SlotTable, _ random: inout SeededRandom) {
        for key in active.keys {
            // On a removed node, remove only ended tasks. `NodesLoop` orphans the others first.
            guard case .node(let id) = key, tables.nodes[id] == nil else { continue }
            remove(active[key].filter(\.status.state.isTerminal))
        }
        for node in tables.nodes.sorted {
            let tasks = active[.node(node.id)]
            let canStart: Bool = node.canStart(service.spec.task)
            // A task keeps the devices that it has got, even if their file has disappeared since.
            let isFit: Bool =
                canStart
                || node.satisfies(service.spec.task.placement)
                    && tasks.allSatisfy { $0.spec.container.neededDevices == service.spec.task.container.neededDevices }
            if tasks.isEmpty, canStart, node.isAvailable, !batch.isFull {
                fill(.node(node.id), &random)
            } else if !isFit {
                for task in tasks { batch.add(.update(task.desiring(.shutdown))) }
            }
        }
    }

    private mutating func remove(_ tasks: [ClusterTask]) {
        for task in tasks { batch.add(.update(task.desiring(.remove))) }
    }

    /// Keeps the better of two up-to-date tasks in a slot. They occur when a node becomes active again while a task was
    /// about to leave it.
    mutating func removeTwins(_ tasks: [ClusterTask]) {
        if tasks.count < 2 { return }
        let current = tasks.filter { !test.isOutdated($0, of: service, tables) && !tables.isLeaving($0) }
        guard current.count > 1 else { return }
        func worth(_ task: ClusterTask) -> UInt16 {
            if task.status.state.isTerminal { return 0 }
            if task.status.isServing { return tables.isUnreached(task) ? .max - 1 : .max }
            return 1 + task.status.state.rawValue
        }
        // Of equals the predecessor stays, because no round trip has shown that clients reach its successor.
        let best = current.max { (worth($0), $1.meta.createdAt, $1.id) < (worth($1), $0.meta.createdAt, $0.id) }
        guard let best else { return }
        for task in current where task.id != best.id { batch.add(.update(task.desiring(.shutdown))) }
    }
}
