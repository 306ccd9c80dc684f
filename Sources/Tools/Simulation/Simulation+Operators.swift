import ClusterMessages
import ClusterModel
import ClusterState
import Orchestration
import Placing
import Primitives

/// Operator actions on services and nodes, and checks of their expected results.
extension Simulation {
    private static let interval: Microseconds = 500_000
    static let network = NetworkID(value: 3)
    /// Networks that are created and removed. There are few, so that a removed network's VNI and subnet get reused.
    private static let spareNetworks = ["net-1", "net-2", "net-3"]

    static func nodeID(_ number: Int) -> NodeID { NodeID(value: UInt128(100 + number)) }

    func planOperations() {
        scheduler.after(Self.interval) { [self] in
            if let process = leader, process.duties != nil {
                operate(process)
                if isCalm || actsByChance { try operateOnBadDay(through: process) }
            }
            planOperations()
        }
    }

    private func operate(_ process: ManagerProcess) {
        let tables = process.tables
        replaceRemoved(tables)
        if tables.cluster == nil {
            propose(foundation, through: process)
        } else if let newcomer = agents.first(where: { tables.nodes[$0.id] == nil && !$0.isLeaving }) {
            // A removed node rejoins under a new id.
            propose([.create(.node(newcomer.joining))], through: process)
        } else if isCalm {
            if deploymentsProblem == nil { propose(restorations(tables), through: process) }
        } else if options.isScripted {
            return
        } else if options.hasSchedules, !tables.services.sorted.contains(where: \.spec.mode.isJob) {
            propose([.create(.service(newJob(nextValue(), [])))], through: process)
        } else if chance.perMinute(options.nodeRemovals, every: Self.interval) {
            if let agent = chance.pick(agents) { remove(agent.id, through: process) }
        } else if chance.perMinute(options.volumeOperations, every: Self.interval) {
            propose(volumeOperation(tables), through: process)
        } else if chance.perMinute(options.listenerOperations, every: Self.interval) {
            propose(listenerOperation(tables), through: process)
        } else if options.kind == .sidecars, chance.perMinute(options.sidecarOperations, every: Self.interval) {
            propose(sidecarOperation(tables), through: process)
        } else if options.hasCommands, chance.perMinute(Self.commandOperationsPerMinute, every: Self.interval) {
            propose(commandOperation(tables), through: process)
        } else if chance.perMinute(options.quorumOperations, every: Self.interval) {
            propose(quorumOperation(tables), through: process)
        } else if chance.perMinute(options.operations, every: Self.interval) {
            let (changes, interest) = operation(tables)
            propose(changes, through: process, as: interest)
        }
    }

    /// - Parameters:
    ///   - interest: the coverage case to count once the changes are applied.
    ///   - completion: is told whether they were.
    func propose(
        _ changes: [Change], through process: ManagerProcess, as interest: Interest? = nil,
        completion: @escaping (Bool) -> Void = { _ in }
    ) {
        if changes.isEmpty { return }
        let changes = VolumeRivals(process.tables).marking(changes)
        noteProposal(changes, in: process.tables)
        let transaction = Transaction(changes, time: wallClock(of: process.id)).checked
        process.propose(transaction) { [self] outcome in
            guard case .success = outcome else { return completion(false) }
            if let interest { coverage.note(interest) }
            completion(true)
        }
    }

    /// Force-removes a node without its machine knowing. The machine is later wiped and joins again.
    func remove(_ node: NodeID, through process: ManagerProcess) {
        guard let node = process.tables.nodes[node] else { return }
        let time = wallClock(of: process.id)
        process.propose(Transaction(process.tables.changes(removing: node, at: time), time: time))
    }

    private func replaceRemoved(_ tables: ClusterTables) {
        for agent in agents where tables.roster.isRevoked(agent.id) && !agent.isLeaving {
            trace("node \(agent.description.hostname) is removed")
            replaceLater(agent)
        }
    }

    func replaceLater(_ agent: SimulatedAgent) {
        agent.isLeaving = true
        scheduler.after(chance.pick(100_000...(options.isBadDay && !isCalm ? 60_000_000 : 4_000_000))) { [self] in
            replaceAgent(agent.id)
        }
    }

    private var foundation: [Change] {
        // A small subnet, so that an address freed too early is soon allocated again.
        var spec = NetworkSpec(name: "net")
        spec.subnet = IPv4Network("10.20.0.0/27")
        let pools = [IPv4Network("10.0.0.0/8")].compactMap { $0 }
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: pools, subnetPrefixLength: 26)
        cluster.spec.heartbeatPeriod = .seconds(options.heartbeatSeconds)
        let nodes = agents.map { Change.create(.node($0.joining)) }
        return [
            .create(.cluster(cluster)),
            .create(
                .network(Network(id: NetworkID(value: 2), spec: NetworkSpec(name: "ingress", isIngress: true)))),
            .create(.network(Network(id: Self.network, spec: spec))),
        ] + nodes
    }

    // MARK: Fault phase

    /// - Returns: the changes to propose, and the coverage case they count as.
    private func operation(_ tables: ClusterTables) -> ([Change], Interest?) {
        checkCheckouts(tables)
        if options.networkPercent > 0, chance.percent(options.networkPercent) { return (networkChange(tables), nil) }
        let services = tables.services.sorted.filter { !$0.isCommand }
        if services.count < options.services, chance.percent(60) {
            if options.hasFolders, chance.percent(30) { deleteUnusedFolders(tables) }
            return (newStack(room: options.services - services.count, tables).map { .create(.service($0)) }, nil)
        }
        if let release = folderRelease(tables) { return (release, nil) }
        guard let service = chance.pick(services), let node = chance.pick(workers(tables)) else { return ([], nil) }
        switch chance.pick(0...9) {
        case 0, 1: return (set(.drain, node), .nodeDrained)
        case 2, 3: return (workers(tables).flatMap { set(.active, $0) }, nil)
        case 4: return (removal(ofStackWith: service, tables), .serviceRemoved)
        case 5, 6:
            guard case .replicated = service.spec.mode, service.spec.task.database == nil else { return ([], nil) }
            let replicas = UInt64(chance.pick(0...6))
            return (update(service) { $0.mode = .replicated(replicas) }, .serviceScaled)
        case 7:
            guard case .replicated = service.spec.mode, chance.percent(50) else {
                return (update(service) { $0.task.forceUpdate += 1 }, nil)
            }
            var balanced = service
            balanced.rebalance = Rebalance(startedAt: time, message: "")
            return ([.update(.service(balanced), bySpec: false)], .serviceRebalanced)
        default:
            let images = service.spec.mode.isJob ? [Self.jobImage, "bad"] : ["v1", "v2", "v3", "bad", "missing"]
            let image = chance.pick(images) ?? "v1"
            let changesNames = chance.percent(20)
            let change = update(service) {
                $0.task.container.image = image
                if changesNames { $0.hasStableNames.toggle() }
            }
            return (change, .serviceUpdated)
        }
    }

    /// One service, or two equal ones, which get their ports and addresses before either has a task.
    private func newStack(room: Int, _ tables: ClusterTables) -> [Service] {
        let first = newService(tables)
        guard room > 1, !first.spec.ports.isEmpty, first.spec.task.database == nil, options.kind == .services,
            chance.percent(50)
        else { return [first] }
        let number = nextValue()
        var spec = first.spec
        spec.name = "service-\(number)"
        return [first, Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)]
    }

    /// Removes the service with the networks that only it uses, while its tasks still run, as `stack rm` does.
    private func removal(ofStackWith service: Service, _ tables: ClusterTables) -> [Change] {
        let own = spareNetworks(tables).filter { network in
            let users = tables.services.sorted.filter { $0.spec.task.networks.contains { $0.network == network.id } }
            return users.map(\.id) == [service.id]
        }
        return [Change.delete(.service(service.id), version: nil)] + own.map(\.removal)
    }

    /// Creates or removes a network. Only one that no service uses can be removed.
    private func networkChange(_ tables: ClusterTables) -> [Change] {
        let spares = spareNetworks(tables)
        let unused = spares.filter { network in
            !tables.services.sorted.contains { $0.spec.task.networks.contains { $0.network == network.id } }
        }
        // Prefer a network whose last tasks are still stopping.
        let left = unused.filter { network in
            tables.tasks.sorted.contains { task in
                !task.status.state.isTerminal && task.networks.contains { $0.network == network.id }
            }
        }
        if chance.percent(50), let network = chance.pick(left.isEmpty ? unused : left) {
            return [network.removal]
        }
        let names = Self.spareNetworks.filter { name in !spares.contains { $0.spec.name == name } }
        guard let name = chance.pick(names) else { return [] }
        let id = NetworkID(value: UInt128(1_000 + nextValue()))
        return [.create(.network(Network(id: id, spec: NetworkSpec(name: name))))]
    }

    private func spareNetworks(_ tables: ClusterTables) -> [Network] {
        tables.networks.sorted.filter { Self.spareNetworks.contains($0.spec.name) && !$0.isRemoved }
    }

    private func newService(_ tables: ClusterTables) -> Service {
        let number = nextValue()
        var spec = ServiceSpec(
            name: "service-\(number)", task: TaskSpec(container: ContainerSpec(image: "v1")),
            mode: chance.percent(20) ? .global : .replicated(UInt64(chance.pick(1...5))))
        spec.task.restart.delay = .milliseconds(chance.pick([0, 200, 2_000]) ?? 0)
        if chance.percent(70) {
            let spare = options.networkPercent > 0 ? chance.pick(spareNetworks(tables)) : nil
            spec.task.networks = [NetworkAttachmentSpec(network: spare?.id ?? Self.network)]
        }
        if options.jobPercent > 0, chance.percent(options.jobPercent) { return newJob(number, spec.task.networks) }
        if chance.percent(40) || options.listenerOperations > 0 { spec.ports = [PortConfig(targetPort: 80)] }
        spec.endpointMode = number % 3 == 0 ? .dnsrr : .vip
        if number % 3 == 1 { spec.hasStableNames = true }
        spec.update = updateConfig([.pause, .continue, .rollback])
        spec.rollback = updateConfig([.pause, .continue])
        if options.ailments > 0, chance.percent(70) {
            spec.update = UpdateConfig(monitor: .seconds(3), order: .startFirst)
            spec.rollback = spec.update
        }
        if options.listenerOperations > 0, spec.mode == .global { startFirstWhereItFits(&spec) }
        if options.listenerOperations > 0, number % 2 == 0 { spec.labels[OwnLabel.undoesCrashes.name] = "true" }
        if options.limitsReplicas, spec.mode != .global { spec.task.placement.maxReplicasPerNode = 1 }
        if options.volumePercent > 0, chance.percent(options.volumePercent) { giveVolume(to: &spec, tables) }
        if options.kind == .sidecars, chance.percent(40) { spec.mode = .replicated(1) }
        if options.hasFolders { giveFolder(to: &spec, tables) }
        if options.kind == .quorums { makeMember(of: &spec) }
        return Service(id: ServiceID(value: UInt128(1_000 + number)), spec: spec)
    }

    /// Gives the spec a volume that no service uses now; a removed service may have used it.
    private func giveVolume(to spec: inout ServiceSpec, _ tables: ClusterTables) {
        let taken = tables.services.sorted.compactMap { $0.spec.task.container.mounts.first?.folderName }
        guard let name = chance.pick(["volume-1", "volume-2", "volume-3"].filter { !taken.contains($0) }) else {
            return
        }
        spec.mode = .replicated(1)
        spec.task.container.mounts = [Mount(source: .volume(name: name, copiesImageContent: true), target: "/data")]
    }

    private func updateConfig(_ actions: [UpdateFailureAction]) -> UpdateConfig {
        let action = chance.pick(actions) ?? .pause
        return UpdateConfig(
            parallelism: UInt64(chance.pick(1...3)), delay: .milliseconds(chance.pick([0, 500]) ?? 0),
            failureAction: action, monitor: .milliseconds(chance.pick([0, 1_500]) ?? 0),
            // No start-first with `continue`: failed tasks stay active and would pile up.
            order: action != .continue && chance.percent(50) ? .startFirst : .stopFirst)
    }

    func workers(_ tables: ClusterTables) -> [Node] { tables.nodes.sorted.filter { !isMachine($0.id) } }

    func set(_ availability: NodeAvailability, _ node: Node) -> [Change] {
        var node = node
        guard node.spec.availability != availability else { return [] }
        node.spec.availability = availability
        return [.update(.node(node), bySpec: true)]
    }

    func update(_ service: Service, _ change: (inout ServiceSpec) -> Void) -> [Change] {
        var spec = service.spec
        change(&spec)
        // The API refuses a second run of a job that forbids it.
        if spec.schedule != nil, let tables = leader?.tables,
            (try? ServiceUpdates.accepted(spec, for: service, in: tables, now: time)) == nil
        {
            return []
        }
        return [.update(.service(ServiceUpdates.updated(service, to: spec, now: time)), bySpec: true)]
    }

    /// The operators' wall clock.
    var time: Timestamp { Timestamp(nanoseconds: Int64(1_700_000_000_000_000 + now) * 1000) }

    // MARK: Calm phase

    /// Reactivates all nodes, and gives every service a working image and an existing network.
    private func restorations(_ tables: ClusterTables) -> [Change] {
        if case let paired = sidecarRestorations(tables), !paired.isEmpty { return paired }
        var changes = workers(tables).flatMap { set(.active, $0) }
        for service in tables.services.sorted where !service.spec.mode.isJob || options.deployments == 0 {
            if service.isCommand { continue }
            if service.spec.schedule != nil {
                changes += unscheduling(service, tables)
                continue
            }
            let isStuck = [.paused, .rollbackPaused].contains(service.update?.state)
            // The network was removed while the service's creation was in flight.
            let isCutOff =
                service.spec.task.hasInterfaces
                && service.spec.task.networks.contains { tables.networks[$0.network]?.isRemoved ?? true }
            let image = service.spec.mode.isJob ? Self.jobImage : "good"
            // Only a start shows which data a database has.
            let all = ServiceMode.replicated(UInt64(slots(of: service).count))
            let isIdle = service.spec.task.database != nil && service.spec.mode != all
            if service.spec.task.container.image != image || isStuck || isCutOff || isIdle {
                changes += update(service) {
                    $0.task.container.image = image
                    if options.hasFolders { $0.task.placement.constraints = [] }
                    if isIdle { $0.mode = all }
                    if isCutOff { $0.task.networks = [NetworkAttachmentSpec(network: Self.network)] }
                }
            }
        }
        return changes
    }

    /// Describes a difference between the desired and the actual state; nil if there is none.
    var servicesProblem: String? {
        if agents.isEmpty { return nil }
        if badDay.vacating != nil { return "a node is being removed" }
        if let deploymentsProblem { return deploymentsProblem }
        guard let tables = leader?.tables, tables.cluster != nil else { return "there is no cluster yet" }
        for node in workers(tables) where node.status.state != .ready || node.spec.availability != .active {
            return "node \(node.hostname) is \(node.status.state), \(node.spec.availability)"
        }
        for service in tables.services.sorted { if let problem = problem(of: service, tables) { return problem } }
        for task in tables.tasks.sorted where tables.services[task.serviceID] == nil {
            return "task \(task.id) is left without a service"
        }
        if let network = tables.networks.sorted.first(where: \.isRemoved) {
            return "the removed network \(network.spec.name) is still there"
        }
        for agent in agents {
            if agent.isEnding || agent.isLeaving { return "\(agent.description.hostname) is shutting down" }
            guard tables.nodes[agent.id] != nil else { return "\(agent.description.hostname) is not a node yet" }
            for (id, container) in agent.containers.sorted(by: { $0.key < $1.key }) {
                guard let task = tables.tasks[id] else { return "a container of task \(id) is left, an orphan" }
                if container.state == .running, task.desiredState > .running {
                    return "the container of task \(id) runs on, which is to be \(task.desiredState)"
                }
            }
        }
        return conditionsProblem(tables) ?? sidecarsProblem(tables) ?? volumesProblem(tables) ?? upgradeProblem(tables)
    }

    private func problem(of service: Service, _ tables: ClusterTables) -> String? {
        let all = tables.tasks(of: service.id).filter { $0.desiredState <= .running }
        // A replica that waits for room keeps its old version as a fallback until the new one has been prepared.
        let waiting = Set(all.filter { $0.nodeID == nil && $0.awaitsPredecessor }.map { TaskSlot(of: $0) })
        let active = all.filter { $0.nodeID != nil || $0.awaitsPredecessor || !waiting.contains(TaskSlot(of: $0)) }
        let wanted: Int
        switch service.spec.mode {
        case .replicated(let replicas): wanted = Int(replicas)
        case .global: wanted = workers(tables).count
        case .replicatedJob, .globalJob: return problem(ofJob: service, tables)
        }
        // Replicas beyond the nodes' limit wait, and must not keep the others from being updated.
        let limit = Int(service.spec.task.placement.maxReplicasPerNode)
        let room = limit == 0 ? wanted : min(wanted, limit * workers(tables).count)
        let updated = active.filter { $0.spec.container.image == "good" }
        let good = updated.count(where: \.status.isServing)
        if active.count != wanted || updated.count != wanted || good != room {
            let states = active.map { "\($0.slot):\($0.status.state):\($0.spec.container.image):\($0.status.error)" }
            return
                "\(service.spec.name) has \(good) good ones of \(active.count) tasks, \(room) of \(wanted) are wanted "
                + "(\(states.joined(separator: " "))), update \(service.update.map { "\($0.state)" } ?? "none")"
        }
        if let task = active.first(where: { $0.status.isServing && !isContainerRunning(of: $0) }) {
            return "task \(task.id) of \(service.spec.name) is said to serve, and its container does not run"
        }
        switch service.update?.state {
        case .completed?, .rollbackCompleted?, nil: return nil
        case let state?: return "the update of \(service.spec.name) is \(state)"
        }
    }

    private func isContainerRunning(of task: ClusterTask) -> Bool {
        agents.contains { $0.id == task.nodeID && $0.containers[task.id]?.state == .running }
    }
}

extension SimulatedAgent {
    /// The node as the managers store it when it joins.
    fileprivate var joining: Node { Node(id: id, spec: NodeSpec(role: .worker), description: description) }
}
