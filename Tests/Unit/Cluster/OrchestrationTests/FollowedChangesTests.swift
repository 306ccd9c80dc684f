import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration
@testable import Placing

/// Loops process only what has changed. Once they are done, a fresh loop that scans everything must find no work
/// either.
@Suite struct FollowedChangesTests {
    private struct Leader {
        var world: World
        private var schedule = LoopSchedule(hostRoutes: [], mtu: 1398)
        private var loads = NodeLoads()
        /// Changes not yet passed to `loads`.
        private var untold: [StateChange] = []
        private let instant = Instant(nanoseconds: 1)
        private let net = NetworkID(value: 500)

        init(seed: UInt64) throws {
            world = try World(nodes: 4)
            world.random = SeededRandom(seed: seed)
            // Only six addresses for tasks, so some tasks wait for one to be released.
            let spec = NetworkSpec(name: "net", subnet: IPv4Network("10.9.0.0/29"))
            try world.create(.network(Network(id: net, spec: spec)))
        }

        mutating func apply(_ changes: [Change]) throws {
            let applied = try world.apply(changes)
            schedule.onChanges(applied)
            untold += applied
        }

        /// Returns the node loads that the scheduler tracks incrementally, and those computed from all tasks.
        mutating func countedLoads() -> (followed: [String], counted: [String]) {
            // The state may be newer than the changes that `loads` has seen.
            if Bool.random(using: &world.random) { _ = loads.all(world.tables) }
            loads.follow(untold)
            untold = []
            let counted = world.tables.nodes.sorted.map { NodeLoad($0, world.tables) }
            return (loads.all(world.tables).map(describe), counted.map(describe))
        }

        private func describe(_ load: NodeLoad) -> String {
            let services = world.tables.servicesWithTasks.sorted().map { service in
                let versions = Set(world.tables.tasks(of: service).map(ServiceVersion.init)).sorted()
                return "\(load.tasks(of: service)) \(versions.map { load.failures(of: $0, now: world.now) })"
            }
            let ports = Set(world.tables.tasks.sorted.flatMap { OccupiedPort.all(of: $0.ports) }.map(\.port)).sorted()
            let free = ports.map { load.isFree(OccupiedPort(port: $0, protocol: .tcp, binding: .everywhere)) }
            return "\(load.node.id) \(load.reserved) \(load.taskCount) \(load.occupancy) \(services) \(free)"
        }

        mutating func settle() throws {
            for _ in 0..<100 {
                schedule.beginPass()
                var hasWork = false
                while let work = schedule.work(
                    world.tables, now: world.now, instant: instant, random: &world.random)
                {
                    hasWork = true
                    for transaction in work.transactions { try apply(transaction.changes) }
                    schedule.onOutcomes(of: work, refused: 0, at: instant)
                }
                #expect(schedule.contradiction(to: world.tables) == nil)
                if !hasWork { return }
            }
            Issue.record("the loops do not come to rest")
        }

        private mutating func pick<T>(_ values: [T]) -> T? { values.randomElement(using: &world.random) }
        private mutating func number(_ range: ClosedRange<UInt64>) -> UInt64 {
            .random(in: range, using: &world.random)
        }

        private mutating func create(_ number: UInt128) throws {
            var spec = ServiceSpec(
                name: "s\(number)", task: TaskSpec(container: ContainerSpec(image: "v1")),
                mode: self.number(0...4) == 0 ? .global : .replicated(self.number(1...5)))
            spec.update = UpdateConfig(parallelism: self.number(0...2), failureAction: .continue, monitor: .seconds(1))
            spec.task.restart.delay = .seconds(Int64(self.number(0...2)))
            if Bool.random(using: &world.random) { spec.task.networks = [NetworkAttachmentSpec(network: net)] }
            if Bool.random(using: &world.random) { spec.task.reservations.nanoCPUs = 100_000_000 }
            if Bool.random(using: &world.random) { spec.ports = [PortConfig(targetPort: 80, mode: .host)] }
            try apply([.create(.service(Service(id: ServiceID(value: 1_000 + number), spec: spec)))])
        }

        private mutating func update(_ service: Service, _ change: (inout ServiceSpec) -> Void) throws {
            var spec = service.spec
            change(&spec)
            try apply([.update(.service(ServiceUpdates.updated(service, to: spec, now: world.now)), bySpec: true)])
        }

        /// Simulates agents' status reports for some of their tasks.
        private mutating func report() throws {
            for task in world.tables.tasks.sorted where !task.isUnassigned && !task.status.state.isTerminal {
                guard number(0...2) > 0 else { continue }
                let next: [TaskState] =
                    task.isActive
                    ? task.desiredState < .running
                        ? [.preparing, .ready] : [.starting, .running, .running, .failed, .complete]
                    : [.shutdown]
                guard let state = pick(next), state > task.status.state else { continue }
                let status = TaskStatus(state: state, timestamp: world.now, isServing: state == .running)
                try apply([.observeTask(task.id, status)])
            }
        }

        mutating func disturb(step: Int) throws {
            world.wait(.milliseconds(Int64(number(0...2_000))))
            let service = pick(world.tables.services.sorted)
            switch (number(0...14), service, pick(world.tables.nodes.sorted)) {
            case (0, _, _) where world.tables.services.count < 5, (_, nil, _): try create(UInt128(step))
            case (1, let service?, _): try apply([.delete(.service(service.id), version: nil)])
            case (2, let service?, _), (3, let service?, _):
                let replicas = number(0...5)
                if service.spec.mode.kind == .replicated { try update(service) { $0.mode = .replicated(replicas) } }
            case (4, let service?, _): try update(service) { $0.task.forceUpdate += 1 }
            case (5, _, var node?), (6, _, var node?):
                node.spec.availability = node.spec.availability == .active ? .drain : .active
                try apply([.update(.node(node), bySpec: true)])
            case (7, _, let node?), (8, _, let node?):
                var status = node.status
                status.state = status.state == .ready ? .down : .ready
                status.since = world.now
                try apply([.observeNode(node.id, status, nil)])
            case (9, _, _): world.wait(.seconds(400))
            default: try report()
            }
        }

        /// Returns the work found by fresh instances of the loops that depend only on the state.
        func leftToDo() -> [ControlLoopKind: Transaction] {
            var random = SeededRandom(seed: 1)
            var found: [ControlLoopKind: Transaction] = [:]
            for kind in [ControlLoopKind.volumes, .nodes, .replicas, .restarts, .allocation, .scheduling, .reaping] {
                var loop = kind.makeLoop(hostRoutes: [], mtu: 1398)
                let output = loop.run(world.tables, changes: nil, now: world.now, random: &random)
                found[kind] = output.transactions.first
            }
            return found
        }
    }

    @Test(arguments: 0..<12 as Range<UInt64>) func incrementalLoopsLeaveNoWorkForAFullScan(seed: UInt64) throws {
        var leader = try Leader(seed: seed)
        var tasks = 0
        for step in 0..<100 {
            try leader.disturb(step: step)
            try leader.settle()
            tasks = max(tasks, leader.world.tables.tasks.count)
            let loads = leader.countedLoads()
            #expect(loads.followed == loads.counted, "step \(step)")
            let left = leader.leftToDo()
            #expect(left.isEmpty, "step \(step)")
            if !left.isEmpty { return }
        }
        #expect(tasks > 4)
    }
}
