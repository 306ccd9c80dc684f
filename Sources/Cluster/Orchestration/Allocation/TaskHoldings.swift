import ClusterModel
import ClusterState
import Placing
import Primitives

/// The addresses and published ports of all tasks, updated incrementally. Scanning for them would dominate each
/// allocation.
///
/// The state may be ahead of the changes. An address may then be released late, but is never missing: only
/// ``AllocationLoop`` gives them out, and it calls ``hold(_:)`` for each task that it has proposed.
struct TaskHoldings: Sendable {
    /// By network and address. The holders tell a task's late release from that of the address's next task.
    private(set) var addresses: [NetworkID: [UInt32: Holders]] = [:]
    /// For each service, at least the ports of its tasks that have not ended.
    private var ports: [ServiceID: Set<PublishedPorts.Key>] = [:]

    /// There are several only while a sticky slot's task waits for its predecessor.
    struct Holders: Sendable {
        fileprivate var first: TaskID
        fileprivate var others: [TaskID] = []

        var all: [TaskID] { [first] + others }
    }

    init() {}

    init(_ tables: ClusterTables) { tables.tasks.forEachUnordered { hold($0) } }

    mutating func follow(_ before: ClusterTask?, _ after: ClusterTask?) {
        let (old, new) = (before?.heldAddresses ?? [], after?.heldAddresses ?? [])
        if let before, old != new { for attachment in old { release(attachment, of: before.id) } }
        if let after, old != new || before?.ports != after.ports { hold(after) }
    }

    mutating func hold(_ task: ClusterTask) {
        for attachment in task.heldAddresses {
            let address = attachment.address.value
            var holders = addresses[attachment.network]?[address] ?? Holders(first: task.id)
            if holders.first != task.id, !holders.others.contains(task.id) { holders.others.append(task.id) }
            addresses[attachment.network, default: [:]][address] = holders
        }
        for port in task.ports where port.publishedPort != 0 && !task.status.state.isTerminal {
            ports[task.serviceID, default: []].insert(PublishedPorts.Key(port))
        }
    }

    private mutating func release(_ attachment: NetworkAttachment, of task: TaskID) {
        let (network, address) = (attachment.network, attachment.address.value)
        guard let holders = addresses[network]?[address] else { return }
        let rest = holders.all.filter { $0 != task }
        addresses[network]?[address] = rest.first.map { Holders(first: $0, others: Array(rest.dropFirst())) }
        if addresses[network]?.isEmpty == true { addresses[network] = nil }
    }

    /// The tasks that have not ended, of all services whose tasks may have a port that the service itself has not.
    mutating func tasksWithOtherPorts(_ tables: ClusterTables) -> [ClusterTask] {
        var found: [ClusterTask] = []
        for (id, held) in ports {
            if held.isSubset(of: (tables.services[id]?.ports ?? []).map(PublishedPorts.Key.init)) { continue }
            let tasks = tables.tasks(of: id).filter { !$0.status.state.isTerminal }
            let left = Set(tasks.flatMap(\.ports).filter { $0.publishedPort != 0 }.map(PublishedPorts.Key.init))
            ports[id] = left.isEmpty ? nil : left
            found += tasks
        }
        return found
    }

    /// Describes a difference from this state, whose changes were all followed; nil if there is none.
    func contradiction(to tables: ClusterTables) -> String? {
        let counted = TaskHoldings(tables)
        if addresses.mapValues({ Set($0.keys) }) != counted.addresses.mapValues({ Set($0.keys) }) {
            return "the allocator's list of the tasks' addresses is outdated"
        }
        let missing = counted.ports.filter { !$0.value.isSubset(of: ports[$0.key] ?? []) }.keys.min()
        return missing.map { "the allocator overlooks a port of the tasks of service \($0)" }
    }
}

extension ClusterTask {
    /// A task keeps its addresses while it is stopping, and while its node is down and may come back.
    fileprivate var heldAddresses: [NetworkAttachment] {
        if isMutant("ADDRESS_FREED_EARLY"), desiredState > .running { return [] }
        return status.state.isTerminal ? [] : networks
    }
}
