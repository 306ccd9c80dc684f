public import ClusterModel
public import ClusterState
import LoopCore
import Placing
import Primitives

extension AllocationLoop {
    /// Allocates virtual IPs in each network of each service that needs them. They are kept while the service is in the
    /// network.
    ///
    /// If the remaining addresses are reserved for tasks, the name resolves to the tasks' addresses until there is
    /// room.
    func giveVirtualIPs(_ tables: ClusterTables, _ book: inout AddressBook, _ batch: inout ChangeBatch) {
        let ingress = tables.ingressNetwork
        let services = tables.servicesByAge { !$0.hasItsVirtualIPs(ingress: ingress, tables) }
        if services.isEmpty { return }
        var reserve: TaskReserve?
        for var service in services {
            let former = service.virtualIPs
            service.virtualIPs = []
            for network in service.networksOfVirtualIPs(ingress: ingress)
            where book.has(network) && tables.networks[network]?.hasVirtualIPs == true {
                let count = service.spec.virtualIPsPerNetwork
                service.virtualIPs += former.filter { $0.network == network }.prefix(count)
                for place in service.virtualIPs.count(where: { $0.network == network })..<count {
                    guard TaskReserve.mayLeaveRoom(in: network, book, isFirst: place == 0) else { break }
                    let known =
                        reserve ?? TaskReserve(tables.services.sorted, unallocated: waitingTasks(tables), tables)
                    reserve = known
                    let first = service.virtualIPs.first { $0.network == network }?.address
                    guard known.leavesRoom(in: network, book, isFirst: place == 0),
                        let address = try? count == 1
                            ? book.take(from: network) : book.takeHalfOfPair(with: first, from: network)
                    else { break }
                    service.virtualIPs.append(VirtualIP(network: network, address: address))
                }
            }
            // A virtual IP that is no longer needed is free from the next run on.
            if service.virtualIPs != former { batch.add(.update(.service(service), bySpec: false)) }
        }
    }

    /// The networks in which a service about to be written would get no virtual IP for now.
    public static func networksWithoutRoom(for service: Service, in tables: ClusterTables) -> [Network] {
        let ingress = tables.ingressNetwork
        let missing = service.networksOfVirtualIPs(ingress: ingress)
            .filter { network in !service.virtualIPs.contains { $0.network == network } }
        if missing.isEmpty { return [] }
        // Only the tasks of these networks' services are read, and of services that may be leaving them.
        var services = [service]
        var holders = tables.servicesWithTasks.filter { $0 == service.id || tables.services[$0] == nil }
        tables.services.forEachUnordered { other in
            let isMember = other.networksOfTasks(ingress: ingress).contains(where: missing.contains)
            if isMember, other.id != service.id { services.append(other) }
            if isMember || other.isRollingOut || other.isUpdatePaused { holders.insert(other.id) }
        }
        let tasks = holders.flatMap { tables.tasks(of: $0) }
        var holdings = TaskHoldings()
        for task in tasks { holdings.hold(task) }
        let book = AddressBook(tables, cursors: [:], holdings: holdings)
        let reserve = TaskReserve(services, unallocated: tasks, tables)
        return missing.filter { book.has($0) && !reserve.leavesRoom(in: $0, book, isFirst: true) }
            .compactMap { tables.networks[$0] }.filter(\.hasVirtualIPs)
    }
}

extension Network {
    /// False for a macvlan network, since each address on a LAN belongs to one host. Names resolve to the tasks'
    /// addresses there.
    fileprivate var hasVirtualIPs: Bool { !isRemoved && spec.isOverlay }
}

/// The addresses that tasks still need. They take priority: a task cannot start without one, while a service without a
/// virtual IP is reachable through its tasks' addresses.
struct TaskReserve {
    private var wanted: [NetworkID: Int] = [:]

    /// - Parameter unallocated: at least those tasks of the services that wait for their addresses.
    init(_ services: [Service], unallocated: [ClusterTask], _ tables: ClusterTables) {
        let ingress = tables.ingressNetwork
        var waiting: [ServiceID: Int] = [:]
        for task in unallocated where task.isUnallocated { waiting.add(1, for: task.serviceID) }
        for service in services {
            var missing = waiting[service.id] ?? 0
            if let atOnce = service.tasksAtOnce(in: tables) {
                var placed = tables.activeTaskCount(of: service.id) - missing
                if service.spec.mode.isJob {
                    placed -= tables.activeTasks(of: service.id).count(where: \.status.state.isTerminal)
                }
                missing = max(missing, Int(min(atOnce, OrchestrationLimits.replicasPerService)) - placed)
            }
            if missing == 0 { continue }
            for network in service.networksOfTasks(ingress: ingress) { wanted[network, default: 0] += missing }
        }
    }

    /// - Parameter isFirst: whether this is the service's first virtual IP in the network; further ones must leave more
    ///   room.
    func leavesRoom(in network: NetworkID, _ book: AddressBook, isFirst: Bool) -> Bool {
        TaskReserve.mayLeaveRoom(in: network, book, isFirst: isFirst, wanted: wanted[network] ?? 0)
    }

    /// Whether a virtual IP still leaves room for `wanted` more tasks and the reserve.
    static func mayLeaveRoom(in network: NetworkID, _ book: AddressBook, isFirst: Bool, wanted: Int = 0) -> Bool {
        guard let (free, size) = book.room(in: network) else { return false }
        let share =
            isFirst ? OrchestrationLimits.taskReserveDivisor : OrchestrationLimits.extraVirtualIPReserveDivisor
        return free > wanted + max(1, size / share)
    }
}

extension ServiceSpec {
    fileprivate var virtualIPsPerNetwork: Int {
        endpointMode == .vip ? 1 : hasStableNames ? StableNames.addresses : 0
    }
}

extension Service {
    /// The number of concurrent tasks; nil if it depends on the nodes. A job's completed tasks need no address, but a
    /// scheduled job starts over.
    fileprivate func tasksAtOnce(in tables: ClusterTables) -> UInt64? {
        switch spec.mode {
        case .replicated(let replicas): return replicas
        case .replicatedJob(let completions, let concurrent):
            if spec.schedule != nil { return min(completions, concurrent) }
            let progress = JobProgress(self, in: tables)
            return progress.isOver ? 0 : min(completions - min(completions, UInt64(progress.complete)), concurrent)
        case .global, .globalJob: return nil
        }
    }

    /// Whether the service has all the virtual IPs that it should have, in their order, and no others.
    fileprivate func hasItsVirtualIPs(ingress: Network?, _ tables: ClusterTables) -> Bool {
        let networks = networksOfVirtualIPs(ingress: ingress).filter { tables.networks[$0]?.hasVirtualIPs == true }
        return virtualIPs.map(\.network) == networks.flatMap { repeatElement($0, count: spec.virtualIPsPerNetwork) }
    }

    fileprivate func networksOfVirtualIPs(ingress: Network?) -> [NetworkID] {
        if spec.virtualIPsPerNetwork == 0 { return [] }
        // Stable names need no virtual IP in the ingress network, where no names are resolved. The mode `vip` gets one
        // there only because Docker clients expect it.
        return networksOfTasks(ingress: spec.hasStableNames ? nil : ingress)
    }

    /// The networks of the service's tasks, without duplicates. As in Docker, the ingress network comes first.
    fileprivate func networksOfTasks(ingress: Network?) -> [NetworkID] {
        let isPublished = spec.needsIngress
        var found: [NetworkID] = isPublished ? [ingress?.id].compactMap { $0 } : []
        for attachment in spec.task.networks where !found.contains(attachment.network) {
            found.append(attachment.network)
        }
        return found
    }
}
