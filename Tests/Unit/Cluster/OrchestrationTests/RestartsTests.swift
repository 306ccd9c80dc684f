import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct RestartsTests {
    /// The task could not be prepared, and its predecessor is still stopping.
    @Test func theSuccessorOfARejectedTaskAlsoWaitsForTheStoppingPredecessor() throws {
        var world = try World(nodes: 2)
        let web = try world.service { $0.task.restart.delay = .zero }
        let nodes = world.nodeIDs
        let old = try world.task(of: web, on: nodes[0], .running) { $0.desiredState = .shutdown }
        let next = try world.task(of: web, on: nodes[1], .preparing) { $0.desiredState = .ready }
        world.wait(.seconds(10))
        try world.observe(next, .rejected)
        try world.settle(.restarts)
        #expect(world.active(web).map(\.desiredState) == [.ready])
        try world.observe(old, .shutdown)
        try world.settle(.restarts)
        #expect(world.active(web).map(\.desiredState) == [.running])
    }

    @Test func aFailedTaskIsReplacedAfterTheDelay() throws {
        var world = try World()
        let web = try world.service()
        let old = try world.task(of: web, .failed)
        try world.run(.restarts)
        let successor = try #require(world.active(web).first)
        #expect(try world.stored(old).desiredState == .shutdown)
        #expect(successor.desiredState == .ready && successor.slot == 1)
        #expect(successor.notBefore == world.now + .seconds(5))
        let output = try world.run(.restarts)
        #expect(output == LoopOutput(wakeAt: successor.notBefore))
        world.wait(.seconds(5))
        try world.run(.restarts)
        #expect(try world.stored(successor).desiredState == .running)
    }

    /// The previous leader's clock was an hour ahead. Nothing waits for the new leader's clock to catch up.
    @Test func r27APreviousLeadersFastClockDoesNotDelayRestarts() throws {
        var world = try World()
        let web = try world.service(mode: .replicated(2)) { $0.task.restart.delay = .seconds(5) }
        world.wait(.seconds(3600))
        let running = try world.task(of: web, slot: 1, .running)
        try world.task(of: web, slot: 2, .failed)
        try world.run(.restarts)
        let waiting = try #require(world.active(web).first { $0.desiredState == .ready })
        world.wait(.seconds(-3600))
        try world.observe(running, .failed)
        try world.run(.restarts)
        #expect(try world.stored(waiting).desiredState == .running)
        let successor = try #require(world.active(web).first { $0.slot == 1 })
        #expect(successor.notBefore == world.now + .seconds(5))
    }

    /// A service may have thousands of slots.
    @Test func anEndedTaskTriggersACheckOfItsSlotOnly() throws {
        var world = try World()
        let web = try world.service(mode: .replicated(2)) { $0.task.restart.delay = .zero }
        let first = try world.task(of: web, slot: 1, .running)
        let second = try world.task(of: web, slot: 2, .running)
        var loop = RestartsLoop()
        func run(_ changes: [StateChange]?) -> [Change] {
            loop.run(world.tables, changes: changes, now: world.now, random: &world.random).transactions.flatMap(
                \.changes)
        }
        #expect(run(nil).isEmpty)
        let changes = try world.apply([first, second].map { .observeTask($0.id, TaskStatus(state: .failed)) })
        func replaced(_ changes: [Change]) -> [TaskID] {
            changes.compactMap { if case .update(.task(let task), _) = $0 { task.id } else { nil } }
        }
        #expect(replaced(run([changes[0]])) == [first.id])
        // The transaction may have been rejected, so the loop repeats it.
        #expect(replaced(run([])) == [first.id])
        #expect(replaced(run([changes[1]])) == [first.id, second.id])
    }

    @Test func aServiceChangeTriggersACheckOfTheSlotsWhoseTaskHasEnded() throws {
        var world = try World()
        let web = try world.service { $0.task.restart.condition = .none }
        try world.task(of: web, .failed)
        var loop = RestartsLoop()
        #expect(loop.run(world.tables, changes: nil, now: world.now, random: &world.random).transactions.isEmpty)
        var changed = web
        changed.spec.task.restart.condition = .any
        let changes = try world.apply([.update(.service(changed), bySpec: true)])
        #expect(loop.run(world.tables, changes: changes, now: world.now, random: &world.random).transactions.count == 1)
    }

    @Test(arguments: [
        (RestartCondition.none, TaskState.failed, false), (.none, .complete, false), (.onFailure, .complete, false),
        (.onFailure, .failed, true), (.onFailure, .rejected, true), (.any, .complete, true), (.any, .failed, true),
    ])
    func restartsFollowTheCondition(_ condition: RestartCondition, _ state: TaskState, _ isRestarted: Bool) throws {
        var world = try World()
        let web = try world.service { $0.task.restart.condition = condition }
        let old = try world.task(of: web, state)
        try world.run(.restarts)
        #expect(try world.stored(old).isActive == !isRestarted)
    }

    /// Restarts tasks until the policy gives up. Each task fails immediately.
    private func restarts(
        _ policy: RestartPolicy, reaping: Bool = false, reelecting: Bool = false
    ) throws -> (count: Int, world: World, service: Service) {
        var world = try World()
        let web = try world.service { $0.task.restart = policy }
        try world.run(.replicas)
        var count = 0
        for _ in 0..<40 {
            for task in world.active(web) where !task.status.state.isTerminal {
                try world.observe(task, .failed)
            }
            if try world.run(.restarts).transactions.isEmpty { break }
            count += 1
            if reaping { try world.settle(.reaping) }
            try world.run(.replicas)
            world.wait(max(policy.delay, .seconds(120)))
        }
        return (count, world, web)
    }

    @Test func r33RestartsStopAfterExactlyMaxAttempts() throws {
        #expect(try restarts(RestartPolicy(maxAttempts: 3)).count == 3)
        #expect(try restarts(RestartPolicy(maxAttempts: 8), reaping: true).count == 8)
    }

    @Test func r33AWindowShorterThanTheDelayStillStops() throws {
        let policy = RestartPolicy(delay: .seconds(5), maxAttempts: 3, window: .seconds(2))
        var world = try World()
        let web = try world.service { $0.task.restart = policy }
        try world.run(.replicas)
        var count = 0
        while count < 20 {
            // Each task runs for half a second once it may start.
            let task = try #require(world.active(web).first)
            if let start = task.notBefore { world.now = max(world.now, start) }
            world.wait(.milliseconds(500))
            try world.observe(task, .failed)
            if try world.run(.restarts).transactions.isEmpty { break }
            count += 1
        }
        #expect(count == 3)
    }

    @Test func attemptsOutsideTheWindowAreForgotten() throws {
        let policy = RestartPolicy(delay: .seconds(1), maxAttempts: 2, window: .seconds(60))
        var world = try World()
        let web = try world.service { $0.task.restart = policy }
        try world.run(.replicas)
        for _ in 0..<10 {
            world.wait(.seconds(100))
            try world.observe(try #require(world.active(web).first), .failed)
            #expect(try !world.run(.restarts).transactions.isEmpty)
        }
    }

    @Test func r33ANewSpecStartsCountingAnew() throws {
        var (_, world, web) = try restarts(RestartPolicy(maxAttempts: 2))
        try world.update(web) { $0.task.container.image = "v2" }
        try world.settle(.updates)
        let task = try #require(world.active(web).first)
        #expect(task.spec.container.image == "v2")
        try world.observe(task, .failed)
        #expect(try !world.run(.restarts).transactions.isEmpty)
    }

    @Test func repeatedFailuresBackOff() throws {
        var world = try World()
        let web = try world.service { $0.task.restart.delay = .seconds(5) }
        try world.run(.replicas)
        var delays: [Int64] = []
        for _ in 0..<6 {
            try world.observe(try #require(world.active(web).first), .failed)
            let now = world.now
            try world.run(.restarts)
            let next = try #require(world.active(web).first?.notBefore)
            delays.append((next - now).wholeMilliseconds / 1000)
            world.now = next
            try world.run(.restarts)
        }
        #expect(delays == [5, 5, 5, 10, 20, 40])
    }

    @Test(arguments: [TaskCause.containerLost, .machineShutdown])
    func aLostMachineAddsNothingToTheBackoff(cause: TaskCause) throws {
        var world = try World()
        let web = try world.service { $0.task.restart.delay = .seconds(5) }
        try world.run(.replicas)
        var delays: [Int64] = []
        for end in [TaskCause](repeating: cause, count: 5) + [TaskCause](repeating: .nonZeroExit, count: 4) {
            var status = TaskStatus(state: end == .machineShutdown ? .shutdown : .failed, timestamp: world.now)
            status.cause = end
            let task = try #require(world.active(web).first)
            try world.apply([.observeTask(task.id, status)])
            let now = world.now
            try world.run(.restarts)
            let next = try #require(world.active(web).first?.notBefore)
            delays.append((next - now).wholeMilliseconds / 1000)
            world.now = next
            try world.run(.restarts)
        }
        #expect(delays == [5, 5, 5, 5, 5, 5, 5, 5, 10])
    }

    @Test func backingOffReachesTheCeilingAndStaysThere() throws {
        var world = try World()
        let web = try world.service { $0.task.restart.delay = .zero }
        try world.run(.replicas)
        var delays: [Int64] = []
        for _ in 0..<20 {
            world.wait(.seconds(1))
            let task = try #require(world.active(web).first)
            try world.observe(task, .failed)
            let now = world.now
            try world.run(.restarts)
            try world.settle(.reaping)
            let next = world.active(web).first?.notBefore ?? now
            delays.append((next - now).wholeMilliseconds / 1000)
            world.now = next
            try world.run(.restarts)
        }
        #expect(delays == [0, 0, 0, 2, 4, 8, 16, 32] + [Int64](repeating: 60, count: 12))
        #expect(world.tables.tasks.count <= 11)
        // A long run resets the backoff.
        world.wait(.seconds(301))
        try world.observe(try #require(world.active(web).first), .failed)
        try world.run(.restarts)
        #expect(world.active(web).first?.notBefore == nil)
    }

    /// The node rejects each task before it runs, for example because the image is missing. The history keeps five
    /// tasks.
    @Test(arguments: [ServiceMode.replicated(1), .global])
    func r46RejectedTasksAreRetriedWithBackoff(_ mode: ServiceMode) throws {
        var world = try World(nodes: 1)
        let web = try world.service(mode: mode)
        let start = world.now
        var attempts: [Int64] = []
        for _ in 0..<300 {
            try world.settle(.replicas, .restarts, .updates, .allocation, .scheduling, .reaping)
            for task in world.active(web) where task.status.state == .assigned {
                attempts.append((world.now - start).wholeMilliseconds / 1000)
                try world.observe(task, .rejected, error: "no such image")
            }
            world.wait(.seconds(1))
        }
        // Each rejection is noticed a second later. The delays are 5, 5, 5, 10, 20, 40, 60 s.
        #expect(attempts == [0, 6, 12, 18, 29, 50, 91, 152, 213, 274])
        #expect(world.tables.tasks.count <= 10)
    }

    @Test func aNewSpecDoesNotWaitForTheOldOnesNextAttempt() throws {
        var world = try World(nodes: 1)
        let web = try world.service { $0.task.restart.delay = .seconds(600) }
        try world.task(of: web, on: world.nodeIDs[0], .rejected)
        try world.settle(.restarts, .allocation, .scheduling)
        #expect(world.active(web).map(\.status.state) == [.pending])
        try world.update(web) { $0.task.container.image = "v2" }
        try world.settle(.updates, .restarts, .allocation, .scheduling)
        let task = try #require(world.active(web).first)
        #expect(task.spec.container.image == "v2" && task.desiredState == .running && task.status.state == .assigned)
    }

    @Test func aPreparedTaskWaitsForItsPredecessor() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        let old = try world.task(of: web, on: world.nodeIDs[0], .running) { $0.desiredState = .shutdown }
        let new = try world.task(of: web, .ready) { $0.desiredState = .ready }
        #expect(try world.run(.restarts).transactions.isEmpty)
        try world.observe(old, .shutdown)
        try world.run(.restarts)
        #expect(try world.stored(new).desiredState == .running)
    }

    @Test func aPredecessorOnANodeThatIsDownIsNotWaitedFor() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        try world.task(of: web, on: world.nodeIDs[0], .running) { $0.desiredState = .shutdown }
        let new = try world.task(of: web, .ready) { $0.desiredState = .ready }
        try world.update(try #require(world.tables.nodes.sorted.first)) { $0.status.state = .down }
        try world.run(.restarts)
        #expect(try world.stored(new).desiredState == .running)
    }

    @Test func anOutdatedTaskRestartsWithItsOwnSpec() throws {
        var world = try World()
        let web = try world.service { $0.task.restart.delay = .zero }
        try world.task(of: web, .failed)
        try world.update(web) { $0.task.container.image = "v2" }
        try world.run(.restarts)
        let successor = try #require(world.active(web).first)
        #expect(successor.spec.container.image == "v1")
        #expect(successor.serviceVersion == web.taskVersion)
    }
}
