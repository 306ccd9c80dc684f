import ClusterModel
public import ClusterState
public import LoopCore
import Placing
public import Primitives

/// Allocates subnets to networks, ingress addresses to nodes, published ports and virtual IPs to services, and
/// addresses to tasks and plain containers.
///
/// This is the only writer of `Network.allocation` and `knownAddresses`, of `Service.ports`, `virtualIPs` and
/// `slotAddresses`, and of a task's networks, ports and transition from new to pending. It is also the only loop that
/// deletes networks, so no task is attached to one at the same time. A failed allocation is reported in the task's
/// status and retried when something is freed.
public struct AllocationLoop: CachingLoop {
    /// The subnets of this manager's interfaces; no subnet is allocated that overlaps them.
    public var hostRoutes: [IPv4Network]
    /// The routes of all nodes, which automatic subnets avoid.
    var routes: [IPv4Network] = []
    /// The MTU of new networks, in bytes. While it is nil, networks without an explicit MTU wait.
    public var mtu: UInt16?

    var views: ViewSurvey = ViewSurvey()

    private var cursors: [NetworkID: UInt32] = [:]
    private var memories: [NetworkID: AddressMemory] = [:]
    /// Tasks without addresses.
    private var waiting: Set<TaskID> = []
    private var holdings = TaskHoldings()
    /// The tasks for which the last run proposed addresses.
    private var proposed: [TaskID] = []
    private var isUnsettled = false

    public init(hostRoutes: [IPv4Network] = [], mtu: UInt16?) {
        self.hostRoutes = hostRoutes
        self.mtu = mtu
    }

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        guard note(changes, tables) || isUnsettled else { return LoopOutput() }
        var batch = ChangeBatch()
        for id in exchange(&proposed, with: []) { if let task = tables.tasks[id] { holdings.hold(task) } }
        var book = AddressBook(tables, cursors: cursors, holdings: holdings)
        if let absent = views.close(tables) {
            for id in memories.keys { memories[id]?.onRequestClosed(absent: absent) }
        }
        book.recall(memories, ended: changes == nil && memories.isEmpty ? endedTasks(tables) : [:], tables)
        var slots = SlotAddresses(tables, &book)
        let networkFailures = allocateNetworks(tables, &batch)
        addNodes(tables, &book, &batch)
        let portFailures = choosePorts(tables, &batch)
        giveVirtualIPs(tables, &book, &batch)
        attachContainers(tables, networkFailures, &book, &batch)
        allocateTasks(tables, networkFailures, portFailures, now, &slots, &book, &batch)
        slots.record(in: &batch)
        deleteRemoved(tables, book, &batch)
        book.assertSound()
        cursors = book.cursors
        memories = book.memories(&views, tables)
        // The records come first in the log, so that a new leader finds no address that they lack.
        let records = recordKnownAddresses(tables, besides: batch)
        isUnsettled = !batch.isEmpty || !records.isEmpty
        return LoopOutput(transactions: records.transactions(at: now) + batch.transactions(at: now))
    }

    /// The ended tasks of each network, oldest first.
    private func endedTasks(_ tables: ClusterTables) -> [NetworkID: [ClusterTask]] {
        var ended: [ClusterTask] = []
        tables.tasks.forEachUnordered { if $0.status.state.isTerminal, !$0.networks.isEmpty { ended.append($0) } }
        ended.sortOldestFirst()
        var found: [NetworkID: [ClusterTask]] = [:]
        for task in ended {
            for attachment in task.networks { found[attachment.network, default: []].append(task) }
        }
        return found
    }

    /// Writes the outdated records, except for the networks that `batch` changes: those follow in the next run.
    private mutating func recordKnownAddresses(_ tables: ClusterTables, besides batch: ChangeBatch) -> ChangeBatch {
        var records = ChangeBatch()
        // A cluster's only node has the new view before it starts a task.
        if tables.nodes.count < 2 { return records }
        let outdated = tables.networks.sorted.filter { !$0.isRemoved && !batch.changes(.network($0.id)) }
            .compactMap { memories[$0.id]?.update(of: $0) }
        if outdated.isEmpty || !tables.isUpgraded { return records }
        for network in outdated { records.add(.update(.network(network), bySpec: false)) }
        return records
    }

    public func contradiction(to tables: ClusterTables) -> String? { holdings.contradiction(to: tables) }

    /// The tasks without addresses, in no particular order.
    func waitingTasks(_ tables: ClusterTables) -> [ClusterTask] { waiting.compactMap { tables.tasks[$0] } }

    /// Returns whether any change affects what this loop allocates or frees.
    private mutating func note(_ changes: [StateChange]?, _ tables: ClusterTables) -> Bool {
        guard let changes else {
            (waiting, holdings) = ([], TaskHoldings())
            tables.tasks.forEachUnordered { task in
                if task.isUnallocated { waiting.insert(task.id) }
                holdings.hold(task)
            }
            return true
        }
        var isRelevant = false
        for change in changes {
            switch (change.before, change.after) {
            case (let before, .task(let task)):
                if !task.isUnallocated {
                    waiting.remove(task.id)
                } else if waiting.insert(task.id).inserted {
                    isRelevant = true
                }
                if case nil = before { holdings.follow(nil, task) }
                if case .task(let old) = before {
                    holdings.follow(old, task)
                    let hasEnded = !old.status.state.isTerminal && task.status.state.isTerminal
                    for attachment in task.networks where hasEnded {
                        memories[attachment.network]?.noteEnd(of: task, in: attachment.network)
                    }
                    if hasEnded && old.mayHaveAllocation || (old.holdsPorts && !task.holdsPorts) { isRelevant = true }
                }
            case (.task(let task), _):
                waiting.remove(task.id)
                holdings.follow(task, nil)
                isRelevant = isRelevant || task.mayHaveAllocation
            case (.node(let before), .node(let after)):
                isRelevant = isRelevant || before.attachments != after.attachments
                // Tasks on a down node do not block their ports, and may hold their service's static address.
                isRelevant = isRelevant || before.status.state != after.status.state
            case (.secret, _), (_, .secret), (.config, _), (_, .config), (.revision, _), (_, .revision): break
            case (.volume, _), (_, .volume): break
            case (.service(let before), .service(let after)):
                isRelevant = isRelevant || before.spec.ports != after.spec.ports || before.ports != after.ports
                isRelevant = isRelevant || before.spec.endpointMode != after.spec.endpointMode
                isRelevant = isRelevant || before.spec.hasStableNames != after.spec.hasStableNames
                isRelevant = isRelevant || before.spec.task.networks != after.spec.task.networks
                isRelevant = isRelevant || before.spec.needsIngress != after.spec.needsIngress
                isRelevant = isRelevant || before.spec.isSticky != after.spec.isSticky
            default: isRelevant = true
            }
        }
        return isRelevant
    }

    private func allocateNetworks(_ tables: ClusterTables, _ batch: inout ChangeBatch) -> [NetworkID: Failure] {
        var failures: [NetworkID: Failure] = [:]
        var plan: NetworkAllocator?
        let missing = tables.networks.sorted.filter { $0.allocation == nil && !$0.isRemoved }
            .sorted { ($0.meta.createdAt, $0.id) < ($1.meta.createdAt, $1.id) }
        for var network in missing {
            guard let mtu = network.spec.mtu ?? mtu else { continue }
            var current = plan ?? NetworkAllocator(tables, hostRoutes: hostRoutes, routes: routes)
            do throws(Failure) {
                network.allocation = try current.allocate(network.spec, mtu: mtu)
                batch.add(.update(.network(network), bySpec: false))
            } catch {
                failures[network.id] = error
            }
            plan = current
        }
        return failures
    }

    /// Gives each node the ingress address from which it forwards published ports, and frees those of removed nodes.
    private func addNodes(_ tables: ClusterTables, _ book: inout AddressBook, _ batch: inout ChangeBatch) {
        var members = Set<NodeID>(minimumCapacity: tables.nodes.count)
        tables.nodes.forEachUnordered { members.insert($0.id) }
        for network in tables.networks.sorted where network.spec.isIngress && !network.isRemoved {
            guard var allocation = network.allocation else { continue }
            for (node, address) in allocation.nodeAddresses where !members.contains(node) {
                allocation.nodeAddresses[node] = nil
                book.release(address, of: network.id)
            }
            for node in members.filter({ allocation.nodeAddresses[$0] == nil }).sorted() {
                // If the network is full, the node gets no address until one is freed.
                guard let address = try? book.take(from: network.id) else { break }
                allocation.nodeAddresses[node] = address
            }
            guard allocation != network.allocation else { continue }
            var network = network
            network.allocation = allocation
            batch.add(.update(.network(network), bySpec: false))
        }
    }

    /// Gives each requested attachment of a plain container an address or a refusal.
    private func attachContainers(
        _ tables: ClusterTables, _ networkFailures: [NetworkID: Failure], _ book: inout AddressBook,
        _ batch: inout ChangeBatch
    ) {
        var nodes: [Node] = []
        tables.nodes.forEachUnordered { node in
            if node.attachments.contains(where: { $0.outcome == .waiting }) { nodes.append(node) }
        }
        for var node in nodes.sorted(by: { $0.id < $1.id }) {
            let before = node.attachments
            for index in before.indices where before[index].outcome == .waiting {
                let wish = before[index]
                do throws(Failure) {
                    if let failure = networkFailures[wish.network] { throw failure }
                    guard let network = tables.networks[wish.network], !network.isRemoved else {
                        throw Failure(.notFound, "network \(wish.network) not found")
                    }
                    if let refusal = network.attachmentError { throw refusal }
                    // A network allocated in this run has its subnet in the next.
                    guard book.has(wish.network) else { continue }
                    node.attachments[index].outcome = .given(try book.take(wish.asked, from: wish.network))
                } catch { node.attachments[index].outcome = .refused(error.message) }
            }
            if node.attachments != before { batch.add(.update(.node(node), bySpec: false)) }
        }
    }

    private mutating func choosePorts(_ tables: ClusterTables, _ batch: inout ChangeBatch) -> [ServiceID: Failure] {
        var failures: [ServiceID: Failure] = [:]
        let undecided = tables.servicesByAge { !$0.hasChosenPorts }
        if undecided.isEmpty { return failures }
        let services = tables.servicesByAge { !$0.ports.isEmpty || !$0.spec.ports.isEmpty }
        var book = PublishedPorts.Book(services, tasks: holdings.tasksWithOtherPorts(tables), tables)
        for var service in undecided {
            do throws(Failure) {
                let ports = try PublishedPorts.choose(for: service, in: book)
                // The former ports stay in `book` for this run, since the service's tasks may still hold them.
                service.ports = ports
                book.add(ports, of: service)
                batch.add(.update(.service(service), bySpec: false))
            } catch {
                failures[service.id] = error
                // Release the ports no longer requested, or two services could wait for each other's. Only old tasks
                // hold them from now on.
                let kept = service.ports.filter { PublishedPorts.isAsked($0, of: service.spec.ports) }
                guard kept != service.ports else { continue }
                service.ports = kept
                batch.add(.update(.service(service), bySpec: false))
            }
        }
        return failures
    }

    private mutating func allocateTasks(
        _ tables: ClusterTables, _ networkFailures: [NetworkID: Failure], _ portFailures: [ServiceID: Failure],
        _ now: Timestamp, _ slots: inout SlotAddresses, _ book: inout AddressBook, _ batch: inout ChangeBatch
    ) {
        var tasks = waitingTasks(tables)
        tasks.sortOldestFirst()
        if tasks.isEmpty { return }
        let ingress = tables.ingressNetwork
        for var task in tasks where !batch.isFull {
            guard let service = tables.services[task.serviceID], !slots.isBusy(slotOf: task) else { continue }
            do throws(Failure) {
                if let failure = portFailures[service.id] { throw failure }
                guard service.hasChosenPorts else { continue }
                if task.serviceVersion == service.taskVersion { task.ports = service.taskPorts }
                let wanted = try AllocationLoop.networks(of: task, ingress: ingress)
                for network in wanted {
                    if let failure = networkFailures[network.network] { throw failure }
                    guard let found = tables.networks[network.network], !found.isRemoved else {
                        throw Failure(.notFound, "network \(network.network) does not exist")
                    }
                }
                // A network allocated in this run has its subnet in the next.
                guard wanted.allSatisfy({ book.has($0.network) }) else { continue }
                if takeFromLostTasks(wanted, of: service, tables, &batch) { continue }
                let networks = try AllocationLoop.attach(task, to: wanted, slots, &book)
                task.change {
                    $0.networks = networks
                    $0.status.state = .pending
                    $0.status.timestamp = now
                    $0.status.message = "pending task scheduling"
                    $0.status.error = ""
                }
                let isDue = task.desiredState == .running && service.spec.isSticky
                batch.add(
                    (isDue ? task.takingAddresses(from: tables.tasks(in: TaskSlot(of: task))) : []) + [.update(task)])
                slots.noteAllocation(of: task)
                proposed.append(task.id)
            } catch {
                task = tables.tasks[task.id] ?? task
                let text = tables.explanation(of: error, for: task, now: now)
                if PlacementExplanation.isSame(task.status.error, text) { continue }
                task.status.error = text
                batch.add(.update(task))
            }
        }
    }

    private func deleteRemoved(_ tables: ClusterTables, _ book: AddressBook, _ batch: inout ChangeBatch) {
        for network in tables.networks.sorted where network.isRemoved {
            if !isMutant("NETWORK_FREED_EARLY"), book.isInUse(network.id) { continue }
            batch.add(.delete(.network(network.id), version: network.meta.version))
        }
    }

    /// The service's networks, plus the ingress network if the task has routes, or ports published in ingress mode.
    private static func networks(
        of task: ClusterTask, ingress: Network?
    ) throws(Failure) -> [NetworkAttachmentSpec] {
        var wanted: [NetworkAttachmentSpec] = []
        for spec in task.spec.networks
        where PredefinedNetwork(spec.network) == nil && !wanted.contains(where: { $0.network == spec.network }) {
            wanted.append(spec)
        }
        let isPublished = task.ports.contains { $0.mode == .ingress }
        guard isPublished || !task.spec.httpPorts.isEmpty else { return wanted }
        guard let ingress else {
            throw Failure(
                .failedPrecondition,
                "service \"\(task.serviceName)\" \(isPublished ? "publishes ports" : "has a host name"), but there is no "
                    + "ingress network: create one or publish in host mode")
        }
        if !wanted.contains(where: { $0.network == ingress.id }) {
            wanted.append(NetworkAttachmentSpec(network: ingress.id))
        }
        return wanted
    }

    /// Allocates all addresses or none.
    private static func attach(
        _ task: ClusterTask, to wanted: [NetworkAttachmentSpec], _ slots: SlotAddresses, _ book: inout AddressBook
    ) throws(Failure) -> [NetworkAttachment] {
        var attachments: [NetworkAttachment] = []
        do throws(Failure) {
            for spec in wanted {
                let kept = slots.address(for: task, in: spec, book)
                if let kept { book.take(kept) }
                let address = if let kept { kept.address } else { try book.take(for: spec, of: task.serviceID) }
                attachments.append(
                    NetworkAttachment(
                        network: spec.network, address: address, aliases: spec.aliases,
                        isInherited: kept != nil && task.desiredState < .running))
            }
        } catch {
            for attachment in attachments { book.giveBack(attachment) }
            throw error
        }
        return attachments
    }
}

extension ClusterTables {
    /// The services that meet the condition, oldest first.
    func servicesByAge(where isIncluded: (Service) -> Bool) -> [Service] {
        var found: [(createdAt: Timestamp, id: ServiceID)] = []
        services.forEachUnordered { if isIncluded($0) { found.append(($0.meta.createdAt, $0.id)) } }
        return found.sorted(by: <).compactMap { services[$0.id] }
    }
}

extension ClusterTask {
    var isUnallocated: Bool { status.state == .new && isActive }

    /// Whether the task has addresses or ports, or is new, so that ``TaskReserve`` keeps addresses free for it.
    fileprivate var mayHaveAllocation: Bool { !networks.isEmpty || !ports.isEmpty || status.state == .new }
}
