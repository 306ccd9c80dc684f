import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct UpdatesTests {
    /// Creates a service that runs `v1`, then updates it to `v2`.
    private func updating(
        replicas: UInt64 = 3, nodes: Int = 3, change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> (World, Service) {
        var world = try World(nodes: nodes)
        let web = try world.service(mode: .replicated(replicas), change: change)
        try world.settle(.replicas, .allocation, .scheduling)
        try world.playAgents()
        world.wait(.seconds(60))
        try world.update(web) { $0.task.container.image = "v2" }
        return (world, web)
    }

    private func step(_ world: inout World, _ duration: Duration = .seconds(1), failing image: String? = nil) throws {
        try world.settle(.nodes, .replicas, .restarts, .updates, .allocation, .scheduling, .reaping)
        try world.playAgents(failing: image)
        world.wait(duration)
    }

    private func images(_ world: World, _ service: Service) -> [String] {
        world.active(service).map(\.spec.container.image)
    }

    private func serving(_ world: World, _ service: Service) -> Int {
        world.active(service).count(where: \.status.isServing)
    }

    @Test func stopFirstReplacesAFewAtATimeAndCompletes() throws {
        var (world, web) = try updating(replicas: 4) { $0.update.parallelism = 2 }
        try world.run(.updates)
        #expect(try world.stored(web).update?.state == .updating)
        #expect(try world.stored(web).update?.message == "update in progress")
        try world.run(.updates)
        // The old tasks keep running until the new ones are ready.
        #expect(images(world, web).sorted() == ["v1", "v1", "v1", "v1", "v2", "v2"])
        #expect(world.active(web).filter(\.awaitsPredecessor).map(\.spec.container.image) == ["v2", "v2"])
        #expect(try world.run(.updates).transactions.isEmpty)
        for _ in 0..<40 {
            try step(&world)
            #expect(serving(world, web) >= 2)
        }
        #expect(images(world, web) == ["v2", "v2", "v2", "v2"])
        #expect(try world.stored(web).update?.state == .completed)
        #expect(try world.stored(web).update?.message == "update completed")
        #expect(try world.stored(web).update?.completedAt != nil)
        // Docker's clients wait for a change's tasks only while the service reports no finished update.
        var spec = try world.stored(web).spec
        spec.mode = .replicated(6)
        let scaled = ServiceUpdates.updated(try world.stored(web), to: spec, now: .zero)
        #expect(scaled.update == nil && scaled.previousSpec?.mode == .replicated(4))
    }

    /// The leader that started the update had a clock that was an hour ahead.
    @Test func r27AnUpdateStartedUnderAFastClockStillDetectsFailures() throws {
        var (world, web) = try updating { $0.update.failureAction = .pause }
        world.wait(.seconds(3600))
        try world.run(.updates)
        world.wait(.seconds(-3600))
        for _ in 0..<30 where try world.stored(web).update?.state != .paused { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
    }

    @Test func startFirstNeverHasFewerThanWanted() throws {
        var (world, web) = try updating(replicas: 3) { $0.update.order = .startFirst }
        for _ in 0..<60 {
            try step(&world)
            #expect(serving(world, web) >= 3)
            #expect(world.active(web).count <= 4)
        }
        #expect(images(world, web) == ["v2", "v2", "v2"])
        #expect(try world.stored(web).update?.state == .completed)
    }

    /// As in Docker, a new task is still monitored while the next ones are replaced.
    @Test func theNextTaskWaitsForTheDelayAndCompletionForTheMonitorPeriod() throws {
        var (world, web) = try updating(replicas: 2) {
            $0.update.monitor = .seconds(30)
            $0.update.delay = .seconds(20)
        }
        for _ in 0..<3 { try step(&world, .zero) }
        #expect(images(world, web) == ["v2", "v1"])
        let started = world.now
        world.wait(.seconds(19))
        let output = try world.run(.updates)
        #expect(output.transactions.isEmpty)
        #expect(output.wakeAt == started + .seconds(20))
        world.wait(.seconds(1))
        for _ in 0..<3 { try step(&world, .zero) }
        #expect(images(world, web) == ["v2", "v2"])
        world.wait(.seconds(29))
        try world.run(.updates)
        #expect(try world.stored(web).update?.state == .updating)
        world.wait(.seconds(1))
        try world.run(.updates)
        #expect(try world.stored(web).update?.state == .completed)
    }

    @Test(arguments: [UpdateOrder.stopFirst, .startFirst])
    func monitorPeriodsOfSuccessiveTasksOverlap(order: UpdateOrder) throws {
        var (world, web) = try updating(replicas: 10) {
            $0.update.order = order
            $0.update.monitor = .seconds(60)
        }
        for _ in 0..<35 {
            try step(&world)
            #expect(serving(world, web) >= (order == .startFirst ? 10 : 9))
            #expect(world.active(web).count <= 11)
        }
        // The last task's predecessor stays until the monitoring period is over.
        let left = order == .startFirst ? ["v1"] : []
        #expect(images(world, web).sorted() == left + [String](repeating: "v2", count: 10))
        #expect(try world.stored(web).update?.state == .updating)
        for _ in 0..<65 { try step(&world) }
        #expect(images(world, web) == [String](repeating: "v2", count: 10))
        #expect(try world.stored(web).update?.state == .completed)
    }

    /// Other tasks were replaced while the failed one was still monitored, and are rolled back with it.
    @Test func aFailureWhileOthersAreReplacedRollsAllOfThemBack() throws {
        var (world, web) = try updating(replicas: 5) {
            $0.update.failureAction = .rollback
            $0.update.monitor = .seconds(30)
            $0.rollback.delay = .seconds(2)
        }
        for _ in 0..<20 where images(world, web).count(where: { $0 == "v2" }) < 4 { try step(&world) }
        let first = try #require(world.active(web).first { $0.spec.container.image == "v2" && $0.status.isServing })
        let untouched = world.active(web).filter { $0.spec.container.image == "v1" }.map(\.id)
        try world.observe(first, .failed, error: "task: non-zero exit (1)")
        try world.settle(.updates)
        #expect(try world.stored(web).update?.state == .rollbackStarted)
        // The rollback skips tasks that were never replaced, so it does not wait for them.
        #expect(images(world, web).count { $0 == "v1" } == untouched.count + 1)
        for _ in 0..<60 { try step(&world) }
        #expect(try world.stored(web).update?.state == .rollbackCompleted)
        #expect(images(world, web) == [String](repeating: "v1", count: 5))
        #expect(serving(world, web) == 5)
        #expect(Set(untouched).isSubset(of: world.active(web).map(\.id)))
    }

    @Test func aFailurePausesWithTheReason() throws {
        var (world, web) = try updating { $0.task.restart.delay = .seconds(60) }
        for _ in 0..<10 { try step(&world, failing: "v2") }
        let update = try #require(try world.stored(web).update)
        let failed = try #require(world.tables.tasks(of: web.id).first { $0.hasFailed })
        #expect(update.state == .paused)
        #expect(
            update.message
                == "update paused due to failure or early termination of task \(failed.id): task: non-zero exit (1)")
        #expect(images(world, web) == ["v1", "v1", "v1"])
    }

    @Test func aFailureRollsBackAndKeepsWhatWasNotReplaced() throws {
        var (world, web) = try updating { $0.update.failureAction = .rollback }
        let untouched = world.active(web).suffix(2).map(\.id)
        for _ in 0..<40 { try step(&world, failing: "v2") }
        let service = try world.stored(web)
        #expect(service.update?.state == .rollbackCompleted)
        #expect(service.update?.message == "rollback completed")
        #expect(service.spec.task.container.image == "v1")
        #expect(service.previousSpec == nil)
        #expect(images(world, web) == ["v1", "v1", "v1"])
        #expect(serving(world, web) == 3)
        #expect(world.active(web).suffix(2).map(\.id) == untouched)
    }

    @Test func continueGoesOnPastFailures() throws {
        var (world, web) = try updating { $0.update.failureAction = .continue }
        for _ in 0..<60 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == ["v2", "v2", "v2"])
    }

    @Test func toleratedFailuresDoNotStop() throws {
        var (world, web) = try updating(replicas: 4) { $0.update.maxFailureRatio = 0.5 }
        try step(&world)
        let first = try #require(world.active(web).first { $0.spec.container.image == "v2" })
        try world.settle(.restarts, .updates)
        try world.observe(first, .failed)
        for _ in 0..<60 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
    }

    @Test func r32bAFailureAfterTheMonitorPeriodDoesNotFailTheUpdate() throws {
        var (world, web) = try updating { $0.update.delay = .seconds(100) }
        var loop = UpdatesLoop()
        func run(_ world: inout World) throws {
            for _ in 0..<3 {
                let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
                for transaction in output.transactions { try world.apply(transaction.changes) }
            }
        }
        try run(&world)
        try world.settle(.allocation, .scheduling)
        try world.playAgents()
        try run(&world)
        try world.playAgents()
        try world.settle(.restarts)
        try world.playAgents()
        try run(&world)
        world.wait(.seconds(6))
        try run(&world)
        let new = try #require(world.active(web).first)
        #expect(new.spec.container.image == "v2" && new.status.isServing)
        try world.observe(new, .failed)
        try run(&world)
        #expect(try world.stored(web).update?.state == .updating)
    }

    /// Runs one loop instance for the whole update, as a leader does. Call it after each event.
    private func look(_ world: inout World, _ loop: inout UpdatesLoop) throws {
        for _ in 0..<3 {
            let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
            for transaction in output.transactions { try world.apply(transaction.changes) }
        }
        try world.settle(.allocation, .scheduling)
    }

    @Test func aPermanentFailureAfterTheMonitorPeriodDoesNotBlockTheUpdate() throws {
        var (world, web) = try updating(replicas: 2) {
            $0.update.delay = .seconds(10)
            $0.task.restart.condition = .none
        }
        var loop = UpdatesLoop()
        for step in 0..<40 {
            try look(&world, &loop)
            try world.settle(.restarts)
            try world.playAgents()
            try look(&world, &loop)
            let survivor = world.active(web).first { $0.spec.container.image == "v2" && $0.status.isServing }
            if step == 8 { try world.observe(try #require(survivor), .failed) }
            world.wait(.seconds(1))
        }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == ["v2", "v2"])
    }

    /// The spec that paused the update would fail in the other slots too, until no task serves.
    @Test func whileAnUpdateIsPausedOldTasksAreReplacedByTheirOwnVersion() throws {
        var (world, web) = try updating(nodes: 4)
        for _ in 0..<10 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
        let old = world.active(web).filter { $0.spec.container.image == "v1" }
        try world.observe(try #require(old.first), .failed)
        let node = try #require(old.last?.nodeID.flatMap { world.tables.nodes[$0] })
        try world.update(node) { $0.status.state = .down }
        for _ in 0..<20 { try step(&world, failing: "v2") }
        #expect(images(world, web) == ["v1", "v1", "v1"] && serving(world, web) == 3)
        try world.update(web) { $0.mode = .replicated(4) }
        for _ in 0..<5 { try step(&world, failing: "v2") }
        #expect(images(world, web) == ["v1", "v1", "v1", "v1"] && serving(world, web) == 4)
    }

    /// The rolled-back tasks could never start.
    @Test func anAutomaticRollbackToARemovedSecretPausesInstead() throws {
        var world = try World(nodes: 2)
        let secret = Secret(id: SecretID(value: 7), name: "key", data: [1])
        try world.create(.secret(secret))
        let web = try world.service(mode: .replicated(2)) {
            $0.task.container.secrets = [FileReference(id: secret.id, name: "key", target: "key")]
            $0.update.failureAction = .rollback
        }
        for _ in 0..<3 { try step(&world) }
        try world.update(web) {
            $0.task.container.image = "v2"
            $0.task.container.secrets = []
        }
        try world.apply([.delete(.secret(secret.id), version: nil)])
        for _ in 0..<20 { try step(&world, failing: "v2") }
        let update = try #require(try world.stored(web).update)
        #expect(update.state == .paused && update.message.contains("needs the secret key, which was removed since"))
        #expect(images(world, web).contains("v1") && serving(world, web) == 1)
    }

    @Test(arguments: [1, 3])
    func aResumedUpdateReplacesPermanentlyFailedTasks(replicas: UInt64) throws {
        var (world, web) = try updating(replicas: replicas) { $0.task.restart.condition = .none }
        for _ in 0..<10 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
        world.wait(.seconds(60))
        try world.update(web) { _ in }
        for _ in 0..<60 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == [String](repeating: "v2", count: Int(replicas)))
        #expect(serving(world, web) == Int(replicas))
    }

    /// With the restart condition `any`, a successful exit also counts as a failure.
    @Test func aResumedUpdateReplacesTasksThatExhaustedTheirRestarts() throws {
        var (world, web) = try updating(replicas: 1) { $0.task.restart.maxAttempts = 1 }
        for _ in 0..<60 {
            try step(&world)
            for task in world.active(web) where task.spec.container.image == "v2" && task.status.state == .running {
                try world.observe(task, .complete)
            }
        }
        #expect(try world.stored(web).update?.state == .paused)
        try world.update(web) { _ in }
        for _ in 0..<60 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(serving(world, web) == 1)
    }

    @Test func aNodeThatRestartsAfterItsTurnDoesNotEndTheUpdate() throws {
        var world = try World(nodes: 3)
        let agent = try world.service("agent", mode: .global) {
            $0.update.delay = .seconds(60)
            $0.update.monitor = .seconds(5)
        }
        try step(&world)
        try step(&world)
        try world.update(agent) { $0.task.container.image = "v2" }
        var loop = UpdatesLoop()
        for _ in 0..<10 {
            try look(&world, &loop)
            try world.settle(.restarts)
            try world.playAgents()
            world.wait(.seconds(1))
        }
        let survivor = try #require(world.active(agent).first { $0.spec.container.image == "v2" })
        let node = try #require(survivor.nodeID.flatMap { world.tables.nodes[$0] })
        try world.update(node) { $0.status.state = .down }
        try world.settle(.nodes)
        try look(&world, &loop)
        try world.update(node) { $0.status.state = .ready }
        try world.observe(survivor, .failed)
        try look(&world, &loop)
        #expect(try world.stored(agent).update?.state == .updating)
    }

    /// A host port or a node's memory is released when the old task has stopped, however long that takes.
    @Test func aSlowStopDoesNotFailTheUpdate() throws {
        var (world, web) = try updating(replicas: 1, nodes: 1) {
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
            $0.task.container.stopGracePeriod = .seconds(300)
        }
        let old = try #require(world.active(web).first)
        for _ in 0..<20 {
            try world.settle(.replicas, .restarts, .updates, .allocation, .scheduling)
            world.wait(.seconds(10))
        }
        #expect(try world.stored(web).update?.state == .updating)
        try world.observe(old, .shutdown)
        for _ in 0..<20 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == ["v2"])
    }

    @Test(arguments: [[], [80]] as [[UInt16]]) func aTaskWithRoutesHasTwoGracePeriodsToStop(ports: [UInt16]) throws {
        var world = try World(nodes: 1)
        let web = try world.service {
            $0.task.httpPorts = ports
            $0.task.container.stopGracePeriod = .seconds(300)
        }
        let node = world.nodeIDs[0]
        let old = try world.task(of: web, on: node, .running) { $0.desiredState = .shutdown }
        let wait = PlacementWait(of: try world.task(of: web, .pending), web, since: world.now, now: world.now)
        let stop = Duration.seconds(ports.isEmpty ? 300 : 600)
        #expect(wait.deadline(behind: [old], world.tables) == world.now + stop + OrchestrationLimits.placementTimeout)
    }

    /// Begins the update, and stops the old tasks before a successor is prepared, as a swap of ports does.
    private func stopWithoutSuccessors(_ service: Service, in world: inout World) throws {
        try world.run(.updates)
        let service = try world.stored(service)
        for old in world.active(service) {
            var new = TaskFactory.task(of: service, slot: old.slotKey, now: world.now, random: &world.random)
            new.desiredState = .ready
            try world.apply([.update(old.desiring(.shutdown)), .create(.task(new))])
        }
    }

    /// The first slot's new task takes the node whose port is free, so that the second one waits for the first one's old task.
    @Test func aSlowStopInAnotherSlotDoesNotFailTheUpdate() throws {
        var (world, web) = try updating(replicas: 2, nodes: 2) {
            $0.update.parallelism = 2
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
            $0.task.container.stopGracePeriod = .seconds(300)
        }
        let old = world.active(web)
        try stopWithoutSuccessors(web, in: &world)
        func rest(steps: Int) throws {
            for _ in 0..<steps {
                try world.settle(.replicas, .restarts, .updates, .allocation, .scheduling)
                world.wait(.seconds(10))
            }
        }
        try rest(steps: 1)
        try world.observe(old[1], .shutdown)
        try rest(steps: 28)
        #expect(world.active(web).map(\.status.state) == [.assigned, .pending])
        #expect(try world.stored(web).update?.state == .updating)
        try world.observe(old[0], .shutdown)
        for _ in 0..<20 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(serving(world, web) == 2)
    }

    /// The placement timeout starts after the stop grace period, even if the old task never stops.
    @Test func aStopThatExceedsItsGracePeriodFailsTheUpdate() throws {
        var (world, web) = try updating(replicas: 1, nodes: 1) {
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
            $0.task.container.stopGracePeriod = .seconds(300)
        }
        try stopWithoutSuccessors(web, in: &world)
        for _ in 0..<44 {
            try world.settle(.replicas, .restarts, .updates, .allocation, .scheduling)
            world.wait(.seconds(10))
        }
        let update = try #require(try world.stored(web).update)
        #expect(update.state == .paused && update.message.contains("host-mode port already in use"))
    }

    @Test func aNodesClockThatIsBehindDoesNotEndTheMonitoring() throws {
        var (world, web) = try updating(replicas: 2) {
            $0.update.monitor = .seconds(10)
            $0.update.delay = .seconds(60)
        }
        var loop = UpdatesLoop()
        for _ in 0..<3 {
            try look(&world, &loop)
            try world.settle(.restarts)
            world.wait(.seconds(-50))
            try world.playAgents()
            world.wait(.seconds(50))
        }
        try look(&world, &loop)
        #expect(images(world, web) == ["v2", "v1"])
        world.wait(.seconds(9))
        try look(&world, &loop)
        let new = try #require(world.active(web).first)
        try world.observe(new, .failed)
        try look(&world, &loop)
        #expect(try world.stored(web).update?.state == .paused)
    }

    @Test func r32dAnUpdateSurvivesLeaderChanges() throws {
        var (world, web) = try updating(replicas: 5)
        // Every run uses a fresh loop, which simulates a leader change at each step.
        for _ in 0..<60 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == [String](repeating: "v2", count: 5))
    }

    @Test func aNewerSpecSupersedesAPausedUpdate() throws {
        var (world, web) = try updating()
        for _ in 0..<10 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
        try world.update(web) { $0.task.container.image = "v3" }
        for _ in 0..<60 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == ["v3", "v3", "v3"])
    }

    @Test func r32eAnUpdateDuringARollbackTakesOver() throws {
        var (world, web) = try updating { $0.update.failureAction = .rollback }
        for _ in 0..<30 where try world.stored(web).update?.state != .rollbackStarted {
            try step(&world, .milliseconds(100), failing: "v2")
        }
        #expect(try world.stored(web).update?.state == .rollbackStarted)
        try world.update(web) { $0.task.container.image = "v3" }
        for _ in 0..<60 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == ["v3", "v3", "v3"])
    }

    @Test func r32cScalingDuringAnUpdateKeepsItGoing() throws {
        var (world, web) = try updating()
        for _ in 0..<3 { try step(&world) }
        try world.update(web) { $0.mode = .replicated(6) }
        #expect(try world.stored(web).update?.state == .updating)
        #expect(try world.stored(web).previousSpec?.task.container.image == "v1")
        #expect(try world.stored(web).previousSpec?.mode == .replicated(6))
        for _ in 0..<60 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == [String](repeating: "v2", count: 6))
    }

    @Test func r32fAHostPortOnTheOnlyNodeIsStoppedFirst() throws {
        var (world, web) = try updating(replicas: 1, nodes: 1) {
            $0.update.order = .startFirst
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 80, mode: .host)]
        }
        try world.run(.updates)
        try world.run(.updates)
        #expect(
            try world.stored(web).update?.message
                == "update in progress: tasks are stopped first, because start-first finds no suitable node "
                + "(host-mode port already in use on 1 node)")
        for _ in 0..<20 { try step(&world) }
        #expect(images(world, web) == ["v2"])
        #expect(serving(world, web) == 1)
        #expect(try world.stored(web).update?.state == .completed)
    }

    /// Updates in quick succession: each waits for a port that the other service's tasks hold.
    @Test(arguments: [UpdateOrder.startFirst, .stopFirst], [false, true])
    func servicesExchangeTheirPorts(order: UpdateOrder, isQuick: Bool) throws {
        var world = try World(nodes: 2)
        try world.create(
            .network(Network(id: NetworkID(value: 500), spec: NetworkSpec(name: "ingress", isIngress: true))))
        func publish(_ port: UInt16) -> (inout ServiceSpec) -> Void {
            { $0.ports = [PortConfig(targetPort: 80, publishedPort: port)] }
        }
        let services = try [("a", 80), ("b", 81)].map { (name: String, port: UInt16) in
            try world.service(name, mode: .replicated(2)) {
                $0.update.order = order
                publish(port)(&$0)
            }
        }
        for _ in 0..<5 { try step(&world) }
        for (index, port) in [(1, 82), (0, 81), (1, 80)] as [(Int, UInt16)] {
            try world.update(services[index], change: publish(port))
            if !isQuick { try step(&world) }
        }
        for _ in 0..<60 { try step(&world) }
        for (service, port) in zip(services, [81, 80] as [UInt16]) {
            #expect(try world.stored(service).ports.map(\.publishedPort) == [port])
            #expect(try world.stored(service).update?.state == .completed)
            #expect(world.active(service).map { $0.ports.map(\.publishedPort) } == [[port], [port]])
            #expect(serving(world, service) == 2)
        }
    }

    /// The other service's failed tasks had the port that the update waits for.
    @Test func aCrashLoopingServiceDoesNotStallAnotherServicesUpdate() throws {
        var world = try World(nodes: 1)
        let web = try world.service("web")
        try world.settle(.replicas, .allocation, .scheduling)
        try world.playAgents()
        let port = PortConfig(targetPort: 80, publishedPort: 80, mode: .host)
        let other = try world.service("other") {
            $0.task.container.image = "bad"
            $0.task.restart.delay = .seconds(10)
            $0.ports = [port]
        }
        for _ in 0..<5 { try step(&world, failing: "bad") }
        try world.update(web) {
            $0.ports = [port]
            $0.task.reservations.memoryBytes = 1 << 50
        }
        for _ in 0..<100 { try step(&world, .seconds(2), failing: "bad") }
        #expect(world.tables.tasks(of: other.id).contains { $0.hasFailed })
        #expect(try world.stored(web).update?.state == .paused)
    }

    @Test func aTaskThatFitsNowherePausesTheUpdateInTheEnd() throws {
        var (world, web) = try updating(replicas: 2)
        try world.update(web) { $0.task.reservations.memoryBytes = 1 << 50 }
        for _ in 0..<100 { try step(&world, .seconds(2)) }
        let update = try #require(try world.stored(web).update)
        #expect(update.state == .paused)
        #expect(
            update.message.hasSuffix(
                ": no suitable node (insufficient resources on 3 nodes: 1048576 GiB of memory asked, at most 8 GiB free)"
                    + "; the old task runs on"))
        #expect(images(world, web) == ["v1", "v1"] && serving(world, web) == 2)
    }

    @Test func newConstraintsLeaveTasksThatSatisfyThem() throws {
        var world = try World(nodes: 3)
        let web = try world.service(mode: .replicated(3))
        try world.settle(.replicas, .allocation, .scheduling)
        try world.playAgents()
        let constraint = try Constraint(parsing: "node.hostname!=n2")
        let before = world.active(web)
        try world.update(web) { $0.task.placement.constraints = [constraint] }
        for _ in 0..<20 { try step(&world) }
        let after = world.active(web)
        #expect(after.count == 3)
        #expect(after.allSatisfy { $0.nodeID != world.nodeIDs[1] })
        #expect(Set(before.map(\.id)).intersection(after.map(\.id)).count == 2)
    }

    @Test func globalServicesAreUpdatedNodeByNode() throws {
        var world = try World(nodes: 3)
        let agent = try world.service("agent", mode: .global)
        try step(&world)
        try step(&world)
        try world.update(agent) { $0.task.container.image = "v2" }
        for _ in 0..<40 {
            try step(&world)
            #expect(serving(world, agent) >= 2)
        }
        #expect(images(world, agent) == ["v2", "v2", "v2"])
        #expect(try world.stored(agent).update?.state == .completed)
    }

    @Test func startFirstIsRefusedWhenTheOldTaskWasJustReplaced() throws {
        var (world, web) = try updating(replicas: 1) { $0.update.order = .startFirst }
        try world.run(.updates)
        var loop = UpdatesLoop()
        let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
        let node = try #require(world.active(web).first?.nodeID.flatMap { world.tables.nodes[$0] })
        try world.update(node) { $0.spec.availability = .drain }
        try world.settle(.nodes, .replicas)
        let changes = try #require(output.transactions.first).changes
        #expect(throws: TransactionRefusal.self) { try world.apply(changes) }
        // The old task, and the replacement that the Nodes loop created.
        #expect(images(world, web) == ["v1", "v1"])
    }

    @Test func aNodesClockThatIsAheadDoesNotHoldTheUpdateUp() throws {
        var (world, web) = try updating(replicas: 2)
        var loop = UpdatesLoop()
        for _ in 0..<30 {
            for _ in 0..<2 {
                let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
                for transaction in output.transactions { try world.apply(transaction.changes) }
            }
            try world.settle(.replicas, .restarts, .allocation, .scheduling)
            world.wait(.seconds(3600))
            try world.playAgents()
            world.wait(.seconds(-3598))
        }
        #expect(try world.stored(web).update?.state == .completed)
    }

    @Test func failuresCountEvenWithoutHistory() throws {
        var (world, web) = try updating(replicas: 2) { $0.update.maxFailureRatio = 0.5 }
        var cluster = try #require(world.tables.cluster)
        cluster.spec.taskHistoryLimit = 0
        try world.apply([.update(.cluster(cluster), bySpec: true)])
        for _ in 0..<60 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
        for task in world.active(web) { try world.observe(task, .running) }
        world.wait(OrchestrationLimits.failureWindow)
        try world.settle(.reaping)
        #expect(world.tables.tasks(of: web.id).count == 2)
    }

    /// Every slot keeps a serving task, whatever the update and the drain do to it.
    @Test(arguments: [0, 3, 8, 14]) func drainingANodeDuringAnUpdateKeepsEverySlotServing(at drained: Int) throws {
        var (world, web) = try updating { $0.update.order = .startFirst }
        let node = try #require(world.tables.nodes.sorted.first)
        for number in 0..<80 {
            if number == drained { try world.update(node) { $0.spec.availability = .drain } }
            try step(&world)
            #expect(Set(world.active(web).filter(\.status.isServing).map(\.slot)) == [1, 2, 3], "step \(number)")
            #expect(world.active(web).count <= 6)
        }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(images(world, web) == ["v2", "v2", "v2"])
        #expect(world.active(web).allSatisfy { $0.nodeID != node.id })
    }

    @Test func labelsOfTheServiceReplaceNothing() throws {
        var (world, web) = try updating()
        for _ in 0..<40 { try step(&world) }
        let before = try world.stored(web)
        try world.update(web) { $0.labels = ["team": "shop"] }
        try step(&world)
        #expect(try world.stored(web).taskVersion == before.taskVersion)
        #expect(try world.stored(web).update?.state == .completed)
        #expect(world.active(web).allSatisfy { $0.serviceVersion == before.taskVersion })
    }
}

@Suite struct ServiceUpdatesTests {
    @Test func onlyTaskRelevantSpecChangesBumpTheTaskVersion() {
        let spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "v1")))
        func changes(_ change: (inout ServiceSpec) -> Void) -> Bool {
            var new = spec
            change(&new)
            return ServiceUpdates.taskVersionChanges(spec, new)
        }
        #expect(!changes { $0.labels = ["a": "b"] })
        #expect(!changes { $0.mode = .replicated(9) })
        #expect(!changes { $0.update.parallelism = 7 })
        #expect(changes { $0.task.forceUpdate = 1 })
        #expect(changes { $0.ports = [PortConfig(targetPort: 80)] })
        #expect(changes { $0.endpointMode = .vip })
    }

    /// As in Docker: a manual rollback can be rolled back again, but an automatic one never returns to the failed spec.
    @Test func aManualRollbackCanBeUndoneButAnAutomaticOneCannot() throws {
        let now = Timestamp(nanoseconds: 5)
        let spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "v1")))
        var new = spec
        new.task.container.image = "v2"
        let service = Service(id: ServiceID(value: 1), spec: spec)
        let updated = ServiceUpdates.updated(service, to: new, now: now)
        #expect(updated.previousSpec == spec && updated.taskVersion > service.taskVersion)
        let back = ServiceUpdates.returned(updated, to: spec, now: now)
        #expect(back.spec == spec && back.previousSpec == new && back.taskVersion > updated.taskVersion)
        #expect(back.update?.state == .rollbackStarted)
        let failed = try ServiceUpdates.rolledBack(updated, in: ClusterTables(), now: now, message: "failed")
        #expect(failed.spec == spec && failed.previousSpec == nil && failed.update?.message == "failed")
        #expect(throws: Failure.self) {
            try ServiceUpdates.rolledBack(failed, in: ClusterTables(), now: now, message: "failed")
        }
    }
}
