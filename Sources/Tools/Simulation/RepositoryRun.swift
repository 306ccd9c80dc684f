import ClusterModel
import ClusterState
import LoopCore
import Orchestration
import Placing
import Primitives
import Recovering

/// Clusters that follow each other on one repository: each is backed up, copied in drills, and lost with all machines.
/// The control loops run without Raft, and agents obey at once.
final class RepositoryRun {
    static let location = "/backups"
    private static let settlingPasses = 12
    private static let answers = 20

    let chance: Chance
    unowned let world: Simulation
    private(set) var repository: [StoredBackup] = []
    private var checker = BackupChecker()
    var tables = ClusterTables()
    /// The nodes whose machines exist. Their reports are their disks.
    var machines: [NodeID] = []
    var now = Timestamp.zero + .seconds(1_700_000_000)

    init(in world: Simulation) {
        self.world = world
        chance = Chance(seed: world.options.seed ^ 0x4241_434b_5550_5321)
    }

    func play() throws {
        let specs = (1...chance.pick(1...3)).map(spec)
        try found(from: nil)
        for _ in 0..<3 {
            var states: [ClusterTables?] = [nil, tables]
            for spec in specs where tables.service(named: spec.name) == nil { try deploy(spec) }
            try answerWaitingTasks()
            try backUp()
            states.append(tables)
            if chance.percent(40) { try drill() }
            if chance.percent(40) { try takeOver() }
            try found(from: states[chance.pick(0...2)])
        }
    }

    private func spec(_ number: Int) -> ServiceSpec {
        let modes: [ServiceMode] = [
            .replicated(1), .replicated(2), .global, .replicatedJob(completions: 1, concurrent: 1),
        ]
        var spec = ServiceSpec(
            name: "app-\(number)", task: TaskSpec(container: ContainerSpec(image: "v1")),
            mode: modes[chance.pick(0...3)])
        let name = "data-\(number)" + (spec.mode == .replicated(2) && chance.percent(50) ? "-{{.Task.Slot}}" : "")
        let definition = VolumeDefinition(labels: [BackupPolicy.Label.repository.rawValue: Self.location])
        spec.task.container.mounts = [
            Mount(source: .volume(name: name, copiesImageContent: true, definition: definition), target: "/data")
        ]
        spec.labels[AwaitedData.label] = "true"
        spec.adaptToJob()
        return spec
    }

    func machine(_ number: Int) -> Node {
        Node(
            id: NodeID(using: &chance.random),
            spec: NodeSpec(role: number == 1 ? .manager : .worker, availability: .active),
            description: NodeDescription(
                hostname: "n\(number)", resources: Resources(), engineVersion: EngineVersion.simulated.description,
                volumes: []),
            status: NodeStatus(state: .ready))
    }

    func managerStatus() -> ManagerStatus { ManagerStatus(raftID: chance.seed() | 1, address: "192.0.2.1:2377") }

    // MARK: The operator

    /// Runs `init` or `restore` on new machines, and removes the lost ones.
    func found(from state: ClusterTables?) throws {
        var nodes = (1...chance.pick(1...3)).map(machine)
        nodes[0].manager = managerStatus()
        machines = nodes.map(\.id)
        world.trace("repository: \(state == nil ? "a new" : "a restored") cluster on \(nodes.count) machines")
        if let state {
            tables = try SoleManager(state).successor(staying: nodes.removeFirst(), at: now)
        } else {
            tables = ClusterTables()
            try apply([.create(.cluster(Cluster(id: ClusterID(using: &chance.random), addressPools: [])))])
        }
        let lost = tables.nodes.sorted.map(\.id).filter { !machines.contains($0) }
        try apply(nodes.map { .create(.node($0)) } + lost.map { .observeNode($0, NodeStatus(state: .down), nil) })
        try settle()
        try apply(lost.map { .delete(.node($0), version: nil) })
    }

    func deploy(_ spec: ServiceSpec) throws {
        world.trace("repository: deploy \(spec.name), \(spec.mode)")
        var search = BackupSearch(for: spec, replacing: nil, hasHook: false, in: tables)
        search.take(repository, of: Self.location) { LineageID(using: &chance.random) }
        guard var cluster = tables.cluster else { return }
        _ = cluster.awaited.add(search.awaited)
        var service = ServiceUpdates.created(ServiceID(using: &chance.random), spec, now: now)
        service.bind(search.bindings)
        try apply([.update(.cluster(cluster), bySpec: false), .create(.service(service))])
    }

    /// Runs `volume restore` for each waiting task, or `volume create` if all data of that name is back.
    private func answerWaitingTasks() throws {
        for _ in 0..<Self.answers {
            try settle()
            guard
                let task = tables.tasks.sorted.first(where: {
                    $0.status.state == .pending && $0.desiredState <= .running
                })
            else { return }
            guard task.status.cause == .volumeMissing, let name = task.status.causeSubject,
                let id = task.nodeID ?? chance.pick(machines), let node = tables.nodes[id],
                !disk(of: id).contains(where: { $0.name == name })
            else { throw Violation.liveness("no restore helps \(task.serviceName): \(task.status.error)") }
            let open = tables.backups(among: repository.filter { $0.volume == name }, toReturnTo: node)
            var data = VolumeData(identity: VolumeIdentity(lineage: LineageID(using: &chance.random)), origin: .user)
            if let identity = try choose(among: open, replacing: nil).identity,
                !volumes.contains(where: { $0.volume.data?.identity.lineage == identity.lineage })
            {
                data = VolumeData(
                    identity: identity.after(HandoverID(using: &chance.random)), origin: .restore, isWritten: true)
                world.coverage.note(.backupAwaited)
            }
            world.trace("repository: \(node.hostname)/\(name) by \(data.origin), after: \(task.status.error)")
            try put(NodeVolume(name: name, usedAt: now, data: data), on: id)
        }
        throw Violation.liveness("tasks still wait after \(Self.answers) restores")
    }

    private func choose(among all: [StoredBackup], replacing present: VolumeIdentity?) throws -> StoredBackup {
        let choice = Result {
            try BackupChoice(among: all, replacing: present, own: tables.cluster?.incarnation)?.backup
        }
        return try checker.checkChoice(choice, among: all, isOfProduction: present != nil)
    }

    func backUp() throws {
        for (node, var volume) in volumes {
            checker.noteProduction(save(volume, on: node, by: tables.cluster?.incarnation))
            volume.backup = BackupStatus(savedAt: now)
            try put(volume, on: node)
        }
    }

    /// Another cluster restores a volume, and backs its copy up.
    private func drill() throws {
        guard let original = chance.pick(volumes)?.volume else { return }
        let (copy, node) = (handedOver(original), NodeID(using: &chance.random))
        checker.noteDrill(save(copy, on: node, by: "\(node)"))
        _ = try choose(among: repository.filter { $0.volume == copy.name }, replacing: original.data?.identity)
        try backUp()
        if chance.percent(50) { checker.noteDrill(save(copy, on: node, by: "\(node)")) }
        world.coverage.note(.drillPassedOver)
    }

    /// A volume is handed over, and its former state is backed up last, as by a node that is cut off.
    private func takeOver() throws {
        guard let (node, former) = chance.pick(volumes) else { return }
        try put(handedOver(former), on: node)
        try backUp()
        _ = save(former, on: node, by: tables.cluster?.incarnation)
    }

    private func handedOver(_ volume: NodeVolume) -> NodeVolume {
        var next = volume
        if let data = volume.data { next.data?.identity = data.identity.after(HandoverID(using: &chance.random)) }
        return next
    }

    private func save(_ volume: NodeVolume, on node: NodeID, by incarnation: String?) -> StoredBackup {
        now = now + .seconds(1)
        var backup = StoredBackup(
            id: "\(repository.count)", repository: Self.location, volume: volume.name,
            host: tables.nodes[node]?.hostname ?? "spare", time: now)
        (backup.identity, backup.node, backup.incarnation) = (volume.data?.identity, node, incarnation)
        repository.append(backup)
        return backup
    }

    // MARK: The leader and the agents

    func disk(of node: NodeID) -> [NodeVolume] { tables.nodes[node]?.description?.volumes ?? [] }
    var volumes: [(node: NodeID, volume: NodeVolume)] {
        machines.flatMap { id in disk(of: id).map { (id, $0) } }
    }

    func put(_ volume: NodeVolume, on id: NodeID) throws {
        guard var node = tables.nodes[id] else { return }
        node.description?.volumes = (disk(of: id).filter { $0.name != volume.name } + [volume]).bounded
        try apply([.observeNode(id, node.status, node.description)])
    }

    func apply(_ changes: [Change]) throws {
        _ = try tables.apply(Transaction(changes, time: now), at: tables.index + 1).get()
    }

    func settle(passes: Int = settlingPasses) throws {
        var loops = ControlLoopKind.allCases.map { $0.makeLoop(hostRoutes: [], mtu: 1500) }
        for _ in 0..<passes {
            now = now + .seconds(10)
            for index in loops.indices {
                let output = loops[index].run(tables, changes: nil, now: now, random: &chance.random)
                // A loop repeats what the state refuses.
                for transaction in output.transactions { _ = tables.apply(transaction, at: tables.index + 1) }
            }
            for task in tables.tasks.sorted where task.status.state >= .assigned && !task.status.state.isTerminal {
                if let id = task.nodeID, machines.contains(id), let node = tables.nodes[id] {
                    try advance(task, on: node)
                }
            }
        }
    }

    private func advance(_ task: ClusterTask, on node: Node) throws {
        var status = task.status
        if task.desiredState > .running {
            status.state = .shutdown
        } else if status.state == .assigned {
            for name in tables.volumeNames(of: task, on: node) {
                let present = disk(of: node.id).named(name)?.data?.identity
                if present == nil { try checker.checkCreation(of: name, by: task, besides: volumes.map(\.volume)) }
                let identity = present ?? VolumeIdentity(lineage: LineageID(using: &chance.random))
                try put(
                    NodeVolume(
                        name: name, usedAt: now, usedBy: "\(task.serviceName).\(task.slot)",
                        data: VolumeData(identity: identity, isWritten: true)), on: node.id)
            }
            status.state = .ready
        } else if task.desiredState == .running, !tables.awaitsRecord(task) {
            status.state = tables.services[task.serviceID]?.spec.mode.isJob == true ? .complete : .running
        }
        status.timestamp = now
        if status.state != task.status.state { try apply([.observeTask(task.id, status)]) }
    }
}
