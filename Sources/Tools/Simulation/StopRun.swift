import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// An operator stops, changes and starts a stack, while leaders change and a node reboots. As in ``RepositoryRun``, one
/// state stands for Raft, but the loops follow its changes as in a leader.
final class StopRun {
    static let stack = "shop"
    private static let step = Duration.seconds(1)
    /// More steps than the whole stack needs to stop or to start.
    private static let patience = 100

    private let cluster: RepositoryRun
    private var chance: Chance { cluster.chance }
    private var tables: ClusterTables { cluster.tables }
    private var loops = LoopSchedule(hostRoutes: [], mtu: 1500)
    private var checker = StopChecker()
    private var steps: UInt64 = 0

    init(in world: Simulation) { cluster = RepositoryRun(in: world) }

    func play() throws {
        var nodes = (1...2).map(cluster.machine)
        nodes[0].manager = cluster.managerStatus()
        let record = StackRecord(id: StackID(using: &chance.random), name: Self.stack)
        try apply(
            [
                .create(.cluster(Cluster(id: ClusterID(using: &chance.random), addressPools: []))),
                .create(.stack(record)),
            ]
                + nodes.map { .create(.node($0)) })
        try add("db")
        try add("migrate", after: "db") { $0.task.restart.condition = .none }
        try add("seed", after: "db") { $0.mode = .replicatedJob(completions: 1, concurrent: 1) }
        try add("web", after: "migrate,seed") { [chance] in $0.mode = .replicated(UInt64(chance.pick(1...3))) }
        try add("proxy", after: "web") { $0.mode = .global }
        try add("report", after: "db") {
            $0.mode = .replicatedJob(completions: 1, concurrent: 1)
            $0.labels[JobSchedule.Label.times.rawValue] = "* * * * *"
        }
        try run(chance.pick(1...30))
        for _ in 0..<2 {
            try set(stopped: true)
            // A start may overtake the stop.
            let isAwaited = chance.percent(70)
            try run(isAwaited ? Self.patience : chance.pick(0...6))
            if isAwaited { try checker.checkStopped(tables, cluster.world.coverage) }
            if chance.percent(50) { try update(chance.percent(50) ? "web" : "migrate") }
            if isAwaited, chance.percent(50) { try reboot(nodes[1].id) }
            try set(stopped: false)
            try run(chance.percent(70) ? Self.patience : chance.pick(0...10))
        }
        try run(Self.patience)
        try checker.checkStarted(tables)
    }

    // MARK: The operator

    private func add(_ key: String, after: String? = nil, _ change: (inout ServiceSpec) -> Void = { _ in }) throws {
        var spec = ServiceSpec(
            name: "\(Self.stack)_\(key)", task: TaskSpec(container: ContainerSpec(image: "v1")), endpointMode: .dnsrr)
        spec.labels = [ClusterTask.stackLabel: Self.stack]
        spec.task.container.labels = spec.labels
        spec.labels[ServiceSpec.dependenciesLabel] = after
        change(&spec)
        spec.adaptToJob()
        try apply([.create(.service(ServiceUpdates.created(ServiceID(using: &chance.random), spec, now: cluster.now)))])
    }

    private func set(stopped: Bool) throws {
        guard var record = tables.stack(named: Self.stack) else {
            throw Violation.safety("the stack has lost its record")
        }
        cluster.world.trace("operator: \(stopped ? "stops" : "starts") the stack")
        (record.stoppedAt, record.startedAt) = stopped ? (cluster.now, nil) : (nil, cluster.now)
        try apply([.update(.stack(record), bySpec: false)])
    }

    private func update(_ key: String) throws {
        guard let service = tables.service(named: "\(Self.stack)_\(key)") else {
            throw Violation.safety("\(key) is gone")
        }
        var spec = service.spec
        spec.task.container.image += "1"
        try apply([.update(.service(ServiceUpdates.updated(service, to: spec, now: cluster.now)), bySpec: true)])
        try run(chance.pick(0...3))
    }

    private func reboot(_ id: NodeID) throws {
        for state in [NodeState.down, .ready] {
            var status = NodeStatus(state: state)
            status.since = cluster.now
            try apply([.observeNode(id, status, nil)])
            try run(chance.pick(1...5))
        }
    }

    // MARK: The cluster

    private func apply(_ changes: [Change]) throws {
        loops.onChanges(try cluster.tables.apply(Transaction(changes, time: cluster.now), at: tables.index + 1).get())
    }

    private func run(_ count: Int) throws {
        for _ in 0..<count {
            (steps, cluster.now) = (steps + 1, cluster.now + Self.step)
            if chance.percent(3) { loops = LoopSchedule(hostRoutes: [], mtu: 1500) }
            let instant = Instant(nanoseconds: steps * 1_000_000_000)
            loops.beginPass()
            while let work = loops.work(tables, now: cluster.now, instant: instant, random: &chance.random) {
                let seen = tables
                let results = work.transactions.map {
                    try? cluster.tables.apply($0, at: cluster.tables.index + 1).get()
                }
                let changes = results.flatMap { $0 ?? [] }
                try checker.check(changes, decidedOn: seen, at: cluster.now, cluster.world.coverage)
                loops.onChanges(changes)
                loops.onOutcomes(of: work, refused: results.count { $0 == nil }, at: instant)
            }
            for task in tables.tasks.sorted where chance.percent(70) { try advance(task) }
        }
    }

    /// Takes the next step of a task, as its agent would.
    private func advance(_ task: ClusterTask) throws {
        guard task.status.state >= .assigned, !task.status.state.isTerminal else { return }
        let next: TaskState? =
            switch task.status.state {
            case _ where task.desiredState > .running: .shutdown
            case .running: task.isOfJob || task.spec.restart.condition == .none ? .complete : nil
            case .ready: task.desiredState == .running ? .running : nil
            default: .ready
            }
        guard let next else { return }
        if next == .complete { try checker.noteCompletion(of: task, tables) }
        var status = TaskStatus(state: next, timestamp: cluster.now)
        (status.isServing, status.container) = (next == .running, ContainerStatus(containerID: "\(task.id)"))
        try apply([.observeTask(task.id, status)])
    }
}
