import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// The ports that new tasks are compared with, and updates to a version that lacks them.
@Suite struct ProvenPortsTests {
    private var world: World
    private let web: Service
    /// The ports by image. Tasks of other images lack a port, and serve all the same.
    private var ports: [String: [UInt16]] = ["v1": [80], "v2": [81], "silent": []]

    init() throws {
        var world = try World(nodes: 1)
        web = try world.service(mode: .replicated(2))
        self.world = world
    }

    private mutating func run(seconds: Int = 20) throws {
        for _ in 0..<seconds {
            try world.settle(.replicas, .restarts, .updates, .allocation, .scheduling, .reaping)
            for task in world.tables.tasks.sorted where !task.isUnassigned && !task.status.state.isTerminal {
                if task.desiredState != .running {
                    try world.observe(task, task.isActive ? .ready : .shutdown)
                } else if task.status.state < .running {
                    try report(ports[task.spec.container.image], of: task)
                }
            }
            world.wait(.seconds(1))
        }
    }

    @discardableResult
    private mutating func report(_ open: [UInt16]?, of task: ClusterTask) throws -> [StateChange] {
        var status = TaskStatus(
            state: .running, timestamp: world.now, container: ContainerStatus(containerID: "c"), isServing: true)
        status.container?.listeningPorts = open ?? []
        if open == nil {
            status.cause = .portClosed
            status.error = "port 80 is closed"
        }
        return try world.apply([.observeTask(task.id, status)])
    }

    private var proven: [UInt16]? { world.tables.services[web.id]?.provenPorts?.ports }
    private var update: UpdateStatus? { world.tables.services[web.id]?.update }
    private var told: [[UInt16]?] { world.active(web).map { $0.predecessorPorts?.ports } }

    @Test mutating func newTasksAreToldThePortsOfTheLastGoodVersion() throws {
        try run()
        try world.update(web) { $0.task.container.image = "v2" }
        try run()
        #expect(told == [[80], [80]])
        for replicas: UInt64 in [0, 1] {
            try world.update(web) { $0.mode = .replicated(replicas) }
            try run()
        }
        #expect(told == [[81]])
        try world.update(web) { $0.task.container.image = "silent" }
        try run()
        #expect(proven == [])
    }

    @Test(arguments: [true, false])
    mutating func withoutAPredecessorOnlyAStatedStartPeriodEndsTheWaitForARoute(isStated: Bool) throws {
        ports["v1"] = []
        try run()
        try world.update(web) {
            ($0.task.container.image, $0.update.order) = ("deaf", .startFirst)
            if isStated { $0.labels["swarm.readiness.start-period"] = "30s" }
        }
        try world.settle(.updates, .allocation, .scheduling)
        let new = world.active(web).filter { $0.spec.container.image == "deaf" }
        var status = TaskStatus(state: .starting, timestamp: world.now, error: "port 80 is closed")
        status.cause = .awaitingListener
        try world.apply(new.map { .observeTask($0.id, status) })
        world.wait(.seconds(700))
        try world.settle(.updates)
        #expect(update?.state == (isStated ? .paused : .updating))
    }

    @Test mutating func onlyPortsThatAllTasksHaveCount() throws {
        try run()
        var loop = UpdatesLoop()
        var random = SeededRandom(seed: 1)
        _ = loop.run(world.tables, changes: nil, now: world.now, random: &random)
        let rows: [(open: [[UInt16]], proven: [UInt16])] = [
            ([[80, 90, 40_001], [80, 90, 40_002]], [80, 90]), ([[], []], [80, 90]), ([[80], []], []),
        ]
        for row in rows {
            var changes: [StateChange] = []
            for (task, open) in zip(world.active(web), row.open) { changes += try report(open, of: task) }
            for _ in 0..<3 {
                let output = loop.run(world.tables, changes: changes, now: world.now, random: &random)
                changes = try world.apply(output.transactions.flatMap(\.changes))
                world.wait(.seconds(1))
            }
            #expect(proven == row.proven)
        }
    }

    @Test(arguments: [UpdateOrder.stopFirst, .startFirst], [30, 600, 900])
    mutating func aVersionThatLacksAPortFailsAfterItsStartPeriod(order: UpdateOrder, seconds: Int) throws {
        try run()
        try world.update(web) {
            ($0.task.container.image, $0.update.order) = ("deaf", order)
            if seconds != 600 { $0.labels["swarm.readiness.start-period"] = "\(seconds)s" }
        }
        try run(seconds: 10)
        world.wait(.seconds(seconds - 15))
        try run(seconds: 1)
        #expect(update?.state == .updating)
        try run()
        #expect(update?.state == .paused && update?.message.hasSuffix(": port 80 is closed") == true)
        #expect(world.active(web).map(\.spec.container.image) == ["v1", "v1"])
        #expect(proven == [80])
    }

    enum Repair: CaseIterable {
        case command, withoutCheck, otherVariable, otherPort, olderTaskServes, rollback, commit
    }

    @Test(arguments: Repair.allCases) mutating func onlyAPlainChangeOfTheCommandMayListenNowhere(_ repair: Repair)
        throws
    {
        try run()
        ports["v1"] = nil
        try world.update(web) {
            ($0.task.container.arguments, $0.update.order) = (["sleep"], .stopFirst)
            $0.update.parallelism = repair == .olderTaskServes ? 1 : 0
            if repair == .withoutCheck { $0.task.container.healthcheck = Healthcheck(test: ["NONE"]) }
            if repair == .otherVariable { $0.task.container.environment = ["A=1"] }
            if repair == .rollback { $0.update.failureAction = .rollback }
        }
        var service = try world.stored(web)
        service.author = Author(name: "ann", commit: repair == .commit ? "0a1b" : "")
        try world.apply([.update(.service(service), bySpec: false)])
        try run()
        let new = world.active(web).filter(\.status.lacksPort)
        try #require(!new.isEmpty)
        for task in new where repair != .otherPort {
            var status = task.status
            status.statedCause = Cause(TaskCause.portClosed, subject: TaskCause.nowhere)
            try world.apply([.observeTask(task.id, status)])
        }
        try run(seconds: 1)
        #expect(told.count(where: { $0 == [] }) == (repair == .command || repair == .withoutCheck ? 2 : 0))
    }
}
