import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// A leader whose loops follow changes, and nodes that obey its transfers. Nodes are called by their index.
struct TransferWorld {
    var world: World
    let ids: [NodeID]
    /// The most advanced stage that copies reach.
    var copyLimit = VolumeCopy.Stage.final
    /// Nodes that reject every task.
    var rejecting: Set<Int> = []
    /// Nodes that report nothing, although they are not down.
    var silent: Set<Int> = []
    /// Services whose image declares an anonymous volume.
    var anonymous: Set<ServiceID> = []
    /// Whether nodes report identities and their status as senders, as they do since 0.5.0.
    var hasIdentities = false
    /// How far the sources' clocks are from the leader's.
    var clockOffset = Duration.zero
    /// The volumes that tasks have created, and those kept under another name, as `HOST/NAME`.
    private(set) var created: [String] = []
    private(set) var keptAside: [String] = []
    var schedule = LoopSchedule(hostRoutes: [], mtu: 1398)
    /// How far the leader's wall clock has jumped ahead of its monotonic one.
    private var jumps = Duration.zero

    init(nodes: Int = 3) throws {
        world = try World(nodes: nodes)
        ids = world.nodeIDs
        for index in ids.indices {
            var description = try #require(node(index).description)
            description.volumes = []
            try apply([.observeNode(ids[index], node(index).status, description)])
        }
    }

    var tables: ClusterTables { world.tables }
    var phases: [VolumeTransfer.Phase] { tables.transfers.map(\.phase) }
    func node(_ index: Int) throws -> Node { try #require(tables.nodes[ids[index]]) }
    func transfer() throws -> VolumeTransfer { try #require(tables.transfers.last) }
    func index(of node: NodeID?) -> Int? { ids.firstIndex { $0 == node } }

    /// The nodes that report a volume of this name that is not a copy.
    func originals(_ name: String = "data") -> [Int] {
        ids.indices.filter { tables.nodes[ids[$0]]?.hasOriginal(name) == true }
    }

    /// The nodes of the service's active tasks by slot; nil for a task that does not run.
    func places(_ service: Service) -> [Int?] {
        world.active(service).map { $0.status.state == .running ? index(of: $0.nodeID) : nil }
    }

    // MARK: Operators

    mutating func apply(_ changes: [Change]) throws { schedule.onChanges(try world.apply(changes)) }

    static func mount(_ name: String, _ labels: [String: String] = [:]) -> Mount {
        let definition = VolumeDefinition(labels: labels)
        return Mount(source: .volume(name: name, copiesImageContent: true, definition: definition), target: "/v\(name)")
    }

    /// Creates a service and lets it start.
    @discardableResult
    mutating func deploy(
        _ name: String = "db", _ mounts: [Mount] = [mount("data")], _ change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> Service {
        var spec = ServiceSpec(name: name, task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .replicated(1))
        spec.task.container.mounts = mounts
        change(&spec)
        let service = Service(id: ServiceID(value: UInt128(1_000 + world.index)), spec: spec)
        if mounts.isEmpty { anonymous.insert(service.id) }
        try apply([.create(.service(service))])
        try play()
        return service
    }

    mutating func update(_ service: Service, _ change: (inout ServiceSpec) -> Void) throws {
        let service = try world.stored(service)
        var spec = service.spec
        change(&spec)
        try apply([.update(.service(ServiceUpdates.updated(service, to: spec, now: world.now)), bySpec: true)])
    }

    mutating func set(_ index: Int, _ availability: NodeAvailability) throws {
        var node = try node(index)
        node.spec.availability = availability
        try apply([.update(.node(node), bySpec: true)])
    }

    mutating func set(_ index: Int, isDown: Bool) throws {
        try apply([.observeNode(ids[index], NodeStatus(state: isDown ? .down : .ready, since: world.now), nil)])
    }

    mutating func remove(_ index: Int) throws { try apply([.delete(.node(ids[index]), version: nil)]) }

    mutating func move(_ name: String = "data", from: Int, to: Int, isForced: Bool = false) throws {
        let move = try VolumeMoves.start(
            name, from: ids[from], to: ids[to], bytesPerSecond: 0, isForced: isForced,
            id: TransferID(using: &world.random), in: tables, now: world.now)
        try store(move.cluster)
    }

    mutating func cancel(on source: Int) throws {
        try store(VolumeMoves.cancel("data", on: ids[source], in: tables, now: world.now))
    }

    mutating func store(_ cluster: Cluster) throws { try apply([.update(.cluster(cluster), bySpec: false)]) }

    /// The message of the failure that `body` throws; empty if it throws none.
    mutating func refusal(_ body: (inout TransferWorld) throws -> Void) -> String {
        do { try body(&self) } catch { return (error as? Failure)?.message ?? "\(error)" }
        return ""
    }

    // MARK: The leader

    mutating func jumpClock(by duration: Duration) {
        world.wait(duration)
        jumps += duration
    }

    /// Runs the loops until they are done. Fresh loops must then find nothing to do.
    mutating func settle() throws {
        let instant = Instant(nanoseconds: 1) + (world.now - Timestamp.zero - jumps)
        for _ in 0..<50 {
            let before = world.index
            schedule.beginPass()
            while let work = schedule.work(tables, now: world.now, instant: instant, random: &world.random) {
                for transaction in work.transactions { try apply(transaction.changes) }
                schedule.onOutcomes(of: work, refused: 0, at: instant)
            }
            guard world.index == before else { continue }
            // Fresh loops do not know of a jump.
            if jumps != .zero { return }
            for kind in [ControlLoopKind.volumes, .nodes, .replicas, .restarts, .scheduling] {
                var copy = world
                let left = try copy.run(kind, reach: schedule.reach).transactions.count
                #expect(left == 0, "a fresh \(kind) loop finds work")
            }
            return
        }
        Issue.record("the loops do not come to rest")
    }

    /// Lets the leader and the nodes take turns until nothing changes or `isDone` holds, every second for that long.
    mutating func play(for seconds: Int = 0, step: Int = 1, until isDone: (TransferWorld) -> Bool = { _ in false })
        throws
    {
        for second in stride(from: 0, through: seconds, by: step) {
            world.wait(second == 0 ? .milliseconds(1) : .seconds(step))
            var before: UInt64
            var turns = 0
            repeat {
                before = world.index
                turns += 1
                try #require(turns < 50, "the cluster does not come to rest")
                try settle()
                if isDone(self) { return }
                for index in ids.indices
                where tables.nodes[ids[index]]?.status.state == .ready && !silent.contains(index) {
                    try followOrders(index)
                    try runTasks(index)
                }
            } while world.index != before
        }
    }

    // MARK: Nodes

    mutating func report(_ index: Int, _ change: (inout [String: NodeVolume]) -> Void) throws {
        let node = try node(index)
        var volumes = Dictionary(uniqueKeysWithValues: node.volumes.map { ($0.name, $0) })
        change(&volumes)
        var description = try #require(node.description)
        description.volumes = Array(volumes.values).bounded
        if description != node.description { try apply([.observeNode(node.id, node.status, description)]) }
    }

    private func isUsed(_ name: String, on node: Node) -> Bool {
        tables.tasks(on: node.id).contains {
            $0.status.container != nil && !$0.status.state.isTerminal
                && tables.volumeNames(of: $0, on: node).contains(name)
        }
    }

    private mutating func followOrders(_ index: Int) throws {
        let node = try node(index)
        for volume in node.volumes {
            let sending = tables.transfers.filter { $0.phase.isSending && $0.volumes.contains(volume.name) }
            if hasIdentities {
                let sender = sending.contains { $0.source == node.id } ? volume.sender ?? SenderStatus(run: 1) : nil
                try report(index) { $0[volume.name]?.sender = sender }
            }
            let order = tables.transfers.first {
                volume.copy == nil
                    ? $0.source == node.id && $0.phase.isHandedOver && $0.volumes.contains(volume.name)
                    : $0.id == volume.copy?.transfer
            }
            if volume.copy == nil, order.map(tables.withholdsDeletion) == true { continue }
            if let copy = volume.copy, order?.phase.isHandedOver == true {
                try report(index) {
                    $0[volume.name]?.copy = nil
                    if let data = volume.data { $0[volume.name]?.data?.identity = data.identity.after(copy.transfer) }
                }
            } else if let kept = order?.keptAs {
                try report(index) { $0[volume.name]?.copy = kept }
            } else if order?.keepsCopy ?? (hasIdentities && sending.contains { $0.target == node.id }) {
                continue
            } else if !isUsed(volume.name, on: node) {
                let isAside = order == nil ? volume.copy?.dataTime != nil : order?.phase == .takenOver
                let isDeleted = order.map { $0.phase == .finished || $0.phase == .cancelled } ?? (volume.copy != nil)
                if isAside { keptAside.append("\(node.hostname)/\(volume.name)") }
                if isAside || isDeleted { try report(index) { $0[volume.name] = nil } }
            }
        }
        for transfer in tables.transfers where transfer.target == node.id && transfer.phase.isSending {
            guard let source = tables.nodes[transfer.source], source.status.state == .ready else { continue }
            for var volume in transfer.volumes.compactMap(source.volumes.named) {
                let held = try self.node(index).volumes.named(volume.name)
                var present = held?.copy
                if let held, held.copy?.dataTime != nil, !volume.continues(held) { continue }
                let hasBase = present.map { $0.transfer != transfer.id } ?? false
                if hasBase {
                    guard hasIdentities, copyLimit >= .consistent else { continue }
                    present = nil
                }
                volume.sender = nil
                let isFinal = transfer.phase == .switching && !transfer.volumes.contains { isUsed($0, on: source) }
                let stage = min(
                    copyLimit, isFinal ? .final : transfer.phase == .standby || hasBase ? .consistent : .caughtUp)
                guard present.map({ $0.stage < stage }) ?? true else { continue }
                volume.copy = VolumeCopy(
                    transfer: transfer.id, stage: stage, dataTime: stage >= .consistent ? world.now + clockOffset : nil)
                try report(index) { $0[volume.name] = volume }
            }
        }
    }

    private mutating func runTasks(_ index: Int) throws {
        for task in tables.tasks(on: ids[index]).sorted(by: { $0.id < $1.id })
        where !task.isUnassigned && !task.status.state.isTerminal {
            let node = try node(index)
            var names = tables.volumeNames(of: task, on: node)
            let isAnonymous = anonymous.contains(task.serviceID)
            if isAnonymous, names.isEmpty { names = ["anonymous"] }
            var status = TaskStatus(state: task.status.state, timestamp: world.now, container: task.status.container)
            if !task.isActive {
                status.state = .shutdown
            } else if status.state < .ready, rejecting.contains(index) {
                (status.state, status.error) = (.rejected, "no such image")
            } else if status.state < .ready {
                (status.state, status.container) = (.ready, ContainerStatus(containerID: "\(task.id)"))
                created += names.filter { node.volumes.named($0) == nil }.map { "\(node.hostname)/\($0)" }
                for name in names {
                    var volume = NodeVolume(
                        name: name, usedAt: world.now, usedBy: "\(task.serviceName).\(task.slot)",
                        service: isAnonymous ? task.serviceID : nil, copy: node.volumes.named(name)?.copy)
                    if hasIdentities {
                        let fresh = VolumeIdentity(lineage: LineageID(using: &world.random))
                        volume.data = node.volumes.named(name)?.data ?? VolumeData(identity: fresh, isWritten: true)
                        volume.sender = node.volumes.named(name)?.sender
                    }
                    try report(index) { $0[name] = volume }
                }
            } else if task.desiredState == .running, names.allSatisfy(node.hasOriginal) {
                (status.state, status.isServing) = (.running, true)
            }
            if status.state != task.status.state { try apply([.observeTask(task.id, status)]) }
        }
    }
}
