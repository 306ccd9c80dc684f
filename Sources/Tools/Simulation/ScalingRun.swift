import ClusterModel
import ClusterState
import Orchestration
import Placing
import Primitives

/// An operator scales, updates and redeploys a service whose replicas write to one named volume, while leaders change
/// and nodes go down. Nodes report the volume late. As in ``StopRun``, one state stands for Raft.
final class ScalingRun {
    private static let volume: String = "uploads"
    private static let operations: Int = 12
    /// More seconds than all replicas need to be replaced.
    private static let settlingSteps: Int = 120

    private let cluster: RepositoryRun
    private var chance: Chance { cluster.chance }
    private var tables: ClusterTables { cluster.tables }
    private var loops: LoopSchedule = LoopSchedule(hostRoutes: [], mtu: 1500)
    private var checker: CommonVolumeChecker = CommonVolumeChecker()
    private var steps: UInt64 = 0

    init(in world: Simulation) { cluster = RepositoryRun(in: world) }

    func play() throws {
        var nodes = (1...3).map(cluster.machine)
        nodes[0].manager = cluster.managerStatus()
        let own = Cluster(id: ClusterID(using: &chance.random), addressPools: [])
        try apply([.create(.cluster(own))] + nodes.map { .create(.node($0)) })
        try deploy()
        for _ in 0..<Self.operations {
            try run(chance.pick(1...10))
            try operate()
        }
        for node in nodes { try set(.ready, node.id) }
        try run(Self.settlingSteps)
        try checker.checkRunning(tables)
    }

    // MARK: The operator

    private func deploy() throws {
        var spec = ServiceSpec(
            name: "web", task: TaskSpec(container: ContainerSpec(image: "v1")),
            mode: .replicated(UInt64(chance.pick(1...3))))
        spec.task.container.mounts = [
            Mount(source: .volume(name: Self.volume, copiesImageContent: true), target: "/up")
        ]
        if chance.percent(50) { spec.update.order = .startFirst }
        try apply([.create(.service(ServiceUpdates.created(ServiceID(using: &chance.random), spec, now: cluster.now)))])
    }

    private func operate() throws {
        guard let service = tables.services.sorted.first, let node = chance.pick(tables.nodes.sorted) else { return }
        var spec = service.spec
        // Only a task knows the place of a volume that its node has not reported.
        let isReported = !tables.holders(ofVolume: Self.volume).isEmpty
        switch chance.pick(0...5) {
        case 0, 1:
            if isReported { try set(node.status.state == .ready ? .down : .ready, node.id) }
            return
        case 2 where isReported:
            cluster.world.trace("operator: removes and deploys the service")
            try apply([.delete(.service(service.id), version: nil)])
            return try deploy()
        case 3 where isReported: spec.task.container.image += "1"
        default: spec.mode = .replicated(UInt64(chance.pick(isReported ? 0...5 : 3...5)))
        }
        cluster.world.trace("operator: \(spec.mode) of \(spec.task.container.image)")
        try apply([.update(.service(ServiceUpdates.updated(service, to: spec, now: cluster.now)), bySpec: true)])
    }

    private func set(_ state: NodeState, _ node: NodeID) throws {
        cluster.world.trace("node \(node) is \(state)")
        try apply([.observeNode(node, NodeStatus(state: state, since: cluster.now), nil)])
    }

    // MARK: The cluster

    private func apply(_ changes: [Change]) throws {
        loops.onChanges(try cluster.tables.apply(Transaction(changes, time: cluster.now), at: tables.index + 1).get())
    }

    private func run(_ count: Int) throws {
        for _ in 0..<count {
            steps += 1
            cluster.now = cluster.now + .seconds(1)
            if chance.percent(3) { loops = LoopSchedule(hostRoutes: [], mtu: 1500) }
            let instant = Instant(nanoseconds: steps * 1_000_000_000)
            loops.beginPass()
            while let work = loops.work(tables, now: cluster.now, instant: instant, random: &chance.random) {
                let results = work.transactions.map {
                    try? cluster.tables.apply($0, at: cluster.tables.index + 1).get()
                }
                let changes = results.flatMap { $0 ?? [] }
                try checker.check(changes, cluster.world.coverage)
                loops.onChanges(changes)
                loops.onOutcomes(of: work, refused: results.count { $0 == nil }, at: instant)
            }
            for task in tables.tasks.sorted where chance.percent(70) { try advance(task) }
        }
    }

    /// Takes the next step of a task, or reports its volume, as its agent would.
    private func advance(_ task: ClusterTask) throws {
        guard task.status.state >= .assigned, !task.status.state.isTerminal,
            let node = task.nodeID.flatMap({ tables.nodes[$0] }), node.status.state == .ready
        else { return }
        if task.status.state >= .ready, var description = node.description, description.volumes == [],
            chance.percent(30)
        {
            description.volumes = [NodeVolume(name: Self.volume, usedAt: cluster.now, usedBy: "web.\(task.slot)")]
            try apply([.observeNode(node.id, node.status, description)])
        }
        let next: TaskState =
            task.desiredState > .running
            ? .shutdown : task.status.state >= .ready && task.desiredState == .running ? .running : .ready
        guard next > task.status.state else { return }
        var status = TaskStatus(state: next, timestamp: cluster.now)
        status.isServing = next == .running
        status.container = ContainerStatus(containerID: "\(task.id)")
        try apply([.observeTask(task.id, status)])
    }
}
