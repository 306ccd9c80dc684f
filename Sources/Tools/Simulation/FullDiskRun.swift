import AgentCore
import ClusterModel
import ClusterState
import LoopCore
import NodeExchange
import Orchestration
import Primitives

/// A replica writes files of its own, the only node's disk fills up, and an operator updates the service. The node runs
/// an ``Agent``. As in ``RepositoryRun``, one state stands for Raft.
final class FullDiskRun {
    private static let step = Duration.seconds(1)
    private static let passes = 80
    private static let roomPasses: UInt64 = 10

    private let cluster: RepositoryRun
    private var chance: Chance { cluster.chance }
    private var loops = ControlLoopKind.allCases.map { $0.makeLoop(hostRoutes: [], mtu: 1500) }
    private var agent = Agent()
    private var sequence: UInt64 = 0
    /// Nil until the disk is full.
    private var disk: RoomChecker.FilledDisk?
    /// The tasks that have got a container, and those of them that have exited.
    private var created: Set<TaskID> = []
    private var exited: Set<TaskID> = []
    /// The tasks that wait for room, each with the pass in which it is prepared again at the latest.
    private var waiting: [TaskID: UInt64] = [:]
    private var instant: Instant { Instant(nanoseconds: (sequence + 1) * 1_000_000_000) }

    init(in world: Simulation) { cluster = RepositoryRun(in: world) }

    func play() throws {
        var node = cluster.machine(1)
        node.manager = cluster.managerStatus()
        var spec = ServiceSpec(
            name: "video", task: TaskSpec(container: ContainerSpec(image: "v1")), endpointMode: .dnsrr)
        spec.mode = .replicated(UInt64(chance.pick(1...3)))
        spec.update.order = chance.percent(80) ? .stopFirst : .startFirst
        spec.update.parallelism = UInt64(chance.pick(0...2))
        let mayStopFirst: Bool = spec.update.order == .startFirst && spec.update.parallelism != 2
        if mayStopFirst { spec.labels[UpdateOrder.fallbackLabel] = UpdateOrder.fallbackValue }
        let id = ServiceID(using: &chance.random)
        try cluster.apply([
            .create(.cluster(Cluster(id: ClusterID(using: &chance.random), addressPools: []))), .create(.node(node)),
            .create(.service(ServiceUpdates.created(id, spec, now: cluster.now))),
        ])
        for _ in 0..<10 { try tick() }
        guard let filler = chance.pick(cluster.tables.tasks.sorted.filter { $0.status.state == .running }),
            let service = cluster.tables.services[id], var description = node.description
        else { throw Violation.liveness("the service that is to fill the disk does not run") }
        let disk = RoomChecker.FilledDisk(
            filler: filler, files: DiskAmount(bytes: UInt64(chance.pick(1...40)) << 20, inodes: 10),
            missing: DiskAmount(bytes: UInt64(chance.pick(1...12)) << 20), hasNewImage: chance.percent(80),
            order: mayStopFirst ? .stopFirst : spec.update.order)
        self.disk = disk
        cluster.world.trace("full disk: \(filler.name) has \(disk.files), \(disk.missing) is missing")
        description.conditions = [NodeCondition(kind: .disk)]
        description.conditions[0].diskUsers = [
            DiskUser(task: filler.id, name: filler.name, bytes: disk.files.bytes, inodes: 10)
        ]
        spec.task.container.image = "v2"
        try cluster.apply([
            .observeNode(node.id, node.status, description),
            .update(.service(ServiceUpdates.updated(service, to: spec, now: cluster.now)), bySpec: true),
        ])
        for _ in 0..<Self.passes { try tick() }
        try RoomChecker.checkEnd(on: disk, cluster.tables, cluster.world.coverage)
    }

    private func tick() throws {
        for index in loops.indices {
            let output = loops[index].run(cluster.tables, changes: nil, now: cluster.now, random: &chance.random)
            for transaction in output.transactions {
                _ = cluster.tables.apply(transaction, at: cluster.tables.index + 1)
            }
        }
        sequence += 1
        let tasks = cluster.tables.tasks.sorted.filter { $0.status.state >= .assigned }
        let message = AssignmentMessage(
            kind: .complete, sequence: sequence, isLast: true, updates: tasks.map { .task($0) }, removals: [],
            managers: [], heartbeatPeriod: .seconds(5))
        var directives = agent.onAssignments(message, now: instant, wallClock: cluster.now)
        directives += agent.onTick(now: instant, wallClock: cluster.now)
        for (id, end) in waiting.sorted(by: { $0.key < $1.key }) where end <= sequence || hasRoom {
            waiting[id] = nil
            if let task = agent[id]?.task { directives += prepare(task, awaitsRoom: false) }
        }
        while !directives.isEmpty { directives += try perform(directives.removeFirst()) }
        agent.assertSound()
        cluster.now = cluster.now + Self.step
    }

    private func perform(_ directive: Agent.Directive) throws -> [Agent.Directive] {
        let (now, wallClock) = (instant, cluster.now)
        switch directive {
        case .prepare(let task, _, _): return prepare(task)
        case .cancelPreparation(let id): waiting[id]? = 0
        case .start(let id):
            guard created.contains(id) else { throw Violation.safety("task \(id) is started without a container") }
            return agent.onStarted(id, .success(ContainerStatus(containerID: "\(id)")), now: now, wallClock: wallClock)
        case .stop(let id, _, _):
            if let disk, !exited.contains(disk.filler.id) { try RoomChecker.checkStop(of: id, on: disk) }
            exited.insert(id)
            return agent.onExited(id, ContainerExit(code: 143, finishedAt: wallClock), now: now, wallClock: wallClock)
        case .remove(let id): agent.onRemoved(id)
        case .report(let id, let status):
            if let stored = cluster.tables.tasks[id]?.status.state, stored <= status.state, !stored.isTerminal {
                try cluster.apply([.observeTask(id, status)])
            }
        default: break
        }
        return []
    }

    private var hasRoom: Bool { disk.map { exited.contains($0.filler.id) && $0.isCorrectable } ?? true }

    private func prepare(_ task: ClusterTask, awaitsRoom: Bool = true) -> [Agent.Directive] {
        let (now, wallClock) = (instant, cluster.now)
        guard let disk, !hasRoom else {
            created.insert(task.id)
            let status = ContainerStatus(containerID: "\(task.id)")
            return agent.onPrepared(task.id, .success(status), now: now, wallClock: wallClock)
        }
        let cause: TaskCause = disk.hasNewImage ? .other : .imageUnavailable
        let deferred = agent.onDiskFull(
            task.id, cause: cause, missing: disk.missing, ownFiles: [disk.filler.id: disk.files], now: now,
            wallClock: wallClock)
        if let deferred { return deferred }
        if awaitsRoom,
            let reports = agent.onAwaitingRoom(
                task.id, cause: cause, missing: disk.missing, ownFiles: [disk.filler.id: disk.files])
        {
            waiting[task.id] = sequence + Self.roomPasses
            return reports
        }
        let failure = Failure(.resourceExhausted, "no space left on device")
        return agent.onPrepared(task.id, .failure(failure), cause: cause, now: now, wallClock: wallClock)
    }
}
