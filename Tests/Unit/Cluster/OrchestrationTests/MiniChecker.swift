import ClusterModel
import ClusterState
import Primitives

@testable import LoopCore
@testable import Placing

/// Observes every state change, and records violated invariants.
struct MiniChecker {
    private(set) var violations: [String] = []
    /// The maximum task count of each service for a short time after it was scaled.
    private var ceilings: [ServiceID: (until: Timestamp, count: Int)] = [:]
    /// Nodes that were lost at some point, so that their tasks' results were unknown for a while.
    var nodesOnceLost: Set<NodeID> = []

    mutating func allow(_ id: ServiceID, old: ServiceSpec, new: ServiceSpec, now: Timestamp) {
        let most = max(MiniChecker.limit(old), MiniChecker.limit(new))
        if let ceiling = ceilings[id], ceiling.until >= now {
            ceilings[id] = (now + .seconds(2), max(ceiling.count, most))
        } else {
            ceilings[id] = (now + .seconds(2), most)
        }
    }

    /// Raises the ceilings for tasks that stay on their node after all, although their successors were already created.
    mutating func allowSuccessors(_ tables: ClusterTables, now: Timestamp) {
        for service in tables.services.sorted where service.spec.update.order == .startFirst {
            guard case .replicated(let replicas) = service.spec.mode else { continue }
            allow(service.id, old: service.spec, new: service.spec, now: now)
            ceilings[service.id]?.count += Int(replicas)
        }
    }

    private static func limit(_ spec: ServiceSpec) -> Int {
        guard case .replicated(let replicas) = spec.mode else { return .max }
        let extra = [spec.update, spec.rollback].filter { $0.order == .startFirst }.map(\.parallelism).max() ?? 0
        return Int(replicas + extra)
    }

    mutating func check(_ changes: [StateChange], _ tables: ClusterTables, now: Timestamp) {
        for change in changes {
            checkJob(change, tables)
            guard case (.task(let old), .task(let new)) = (change.before, change.after) else { continue }
            if new.status.state < old.status.state { note("task \(new.id) went back from \(old.status.state)") }
            if new.desiredState < old.desiredState { note("task \(new.id) is wanted again") }
            if let node = old.nodeID, node != new.nodeID { note("task \(new.id) was moved") }
        }
        checkAddresses(tables)
        for service in tables.services.sorted { checkSlots(service, tables, now: now) }
    }

    /// Completed work of a job is not repeated.
    private mutating func checkJob(_ change: StateChange, _ tables: ClusterTables) {
        guard case .task(let task) = change.after, task.isOfJob, task.desiredState == .running else { return }
        if case .task(let before) = change.before, before.desiredState == .running { return }
        let done = tables.tasks(in: TaskSlot(of: task)).first { other in
            other.id != task.id && other.serviceVersion == task.serviceVersion && other.status.state == .complete
                && other.nodeID.map { !nodesOnceLost.contains($0) } ?? false
        }
        if let done { note("task \(task.id) does again what \(done.id) has done") }
    }

    private mutating func checkAddresses(_ tables: ClusterTables) {
        var used: Set<String> = []
        func use(_ network: NetworkID, _ address: IPv4Address) -> Bool { used.insert("\(network) \(address)").inserted }
        var doubled: [String] = []
        for network in tables.networks.sorted {
            guard let allocation = network.allocation else { continue }
            for address in [allocation.gateway] + allocation.nodeAddresses.values.sorted()
            where !use(network.id, address) { doubled.append("\(address)") }
        }
        for task in tables.tasks.sorted where !task.status.state.isTerminal {
            for attachment in task.networks where !use(attachment.network, attachment.address) {
                doubled.append("\(attachment.address) of task \(task.id)")
            }
        }
        for service in tables.services.sorted {
            for virtual in service.virtualIPs where !use(virtual.network, virtual.address) {
                doubled.append("\(virtual.address) of service \(service.id)")
            }
        }
        for address in doubled { note("address \(address) is used twice") }
    }

    private mutating func checkSlots(_ service: Service, _ tables: ClusterTables, now: Timestamp) {
        // Each slot may have one additional prepared task.
        let active = tables.tasks(of: service.id).filter { $0.isActive && !$0.awaitsPredecessor }
        let prepared = tables.tasks(of: service.id).filter(\.awaitsPredecessor)
        if Set(prepared.map(\.slotKey)).count < prepared.count { note("two tasks are prepared for one slot") }
        let perSlot = service.spec.update.order == .startFirst || service.spec.rollback.order == .startFirst ? 2 : 1
        var slots: [SlotKey: Int] = [:]
        // A prepared task may start as soon as the outdated one has ended, before the update has retired that one.
        for task in active where !task.status.state.isTerminal || task.serviceVersion == service.taskVersion {
            // A drain may meet the successor of a rebalanced task, which then hands over to a third one.
            if perSlot == 2, service.rebalance != nil, task.awaitsSuccessor, tables.isLeaving(task) { continue }
            slots[task.slotKey, default: 0] += 1
        }
        for (slot, count) in slots.sorted(by: { $0.key < $1.key }) where count > perSlot {
            let tasks = active.filter { $0.slotKey == slot }.map { task in
                "version \(task.serviceVersion), \(task.status.state) for \(task.desiredState), "
                    + "leaving: \(tables.isLeaving(task)), awaits its successor: \(task.awaitsSuccessor), "
                    + "node: \(task.nodeID.flatMap { tables.nodes[$0] }.map { "\($0.status.state)" } ?? "none"), "
                    + "age: \(now - task.meta.createdAt)"
            }
            note("slot \(slot) of \(service.spec.name) at version \(service.taskVersion) has \(count) tasks: \(tasks)")
        }
        var limit = MiniChecker.limit(service.spec)
        if let ceiling = ceilings[service.id], ceiling.until >= now { limit = max(limit, ceiling.count) }
        // On drained or lost nodes, the old tasks may still exist when their successors are created.
        let staying = active.count { $0.nodeID.map { tables.nodes[$0]?.isAvailable ?? false } ?? true }
        if staying > limit { note("\(service.spec.name) has \(staying) tasks, \(limit) are the most") }
    }

    /// An update must leave enough serving tasks, judged by the state on which it based its decision.
    mutating func checkUpdate(_ transactions: [Transaction], _ tables: ClusterTables) {
        var stopped: [ServiceID: Set<TaskID>] = [:]
        for case .update(.task(let task), _) in transactions.flatMap(\.changes) where !task.isActive {
            stopped[task.serviceID, default: []].insert(task.id)
        }
        for (id, tasks) in stopped.sorted(by: { $0.key < $1.key }) {
            guard let service = tables.services[id], case .replicated(let replicas) = service.spec.mode else {
                continue
            }
            let config = service.updateConfig
            guard config.failureAction != .continue else { continue }
            let serving = tables.tasks(of: id).filter { $0.isActive && $0.status.isServing }
            let left = Set(serving.filter { !tasks.contains($0.id) }.map(\.slotKey)).count
            let before = Set(serving.map(\.slotKey)).count
            // Replicas that wait for a node hold back no others.
            let slots = Dictionary(grouping: tables.activeTasks(of: id), by: \.slotKey).values
            let placed = Int(replicas) - slots.count { $0.allSatisfy { $0.isSchedulable && !$0.status.error.isEmpty } }
            let floor = config.order == .startFirst ? placed : placed - Int(config.parallelism)
            if left < before, left < floor {
                note("the update of \(service.spec.name) leaves \(left) of \(before) serving slots, \(floor) are due")
            }
        }
    }

    private mutating func note(_ text: String) { if violations.count < 20 { violations.append(text) } }
}
