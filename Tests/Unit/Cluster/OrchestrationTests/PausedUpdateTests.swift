import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// While an update is paused, slots in which the new version failed return to the previous version.
@Suite struct PausedUpdateTests {
    /// A service that runs `v1`.
    private func running(
        replicas: UInt64 = 3, history: UInt64 = 5, change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> (World, Service) {
        var world = try World(nodes: 3)
        var cluster = try #require(world.tables.cluster)
        cluster.spec.taskHistoryLimit = history
        try world.apply([.update(.cluster(cluster), bySpec: true)])
        let web = try world.service(mode: .replicated(replicas), change: change)
        for _ in 0..<3 { try step(&world) }
        world.wait(.seconds(60))
        return (world, web)
    }

    /// Like `running`, then updates the service to `v2`.
    private func updating(
        replicas: UInt64 = 3, change: (inout ServiceSpec) -> Void = { _ in }
    ) throws -> (World, Service) {
        var (world, web) = try running(replicas: replicas, change: change)
        try world.update(web) { $0.task.container.image = "v2" }
        return (world, web)
    }

    private func step(_ world: inout World, failing image: String? = nil) throws {
        try world.settle(.nodes, .replicas, .restarts, .updates, .allocation, .scheduling, .reaping)
        try world.playAgents(failing: image)
        world.wait(.seconds(1))
    }

    private func serving(_ world: World, _ service: Service) -> [String] {
        world.active(service).filter(\.status.isServing).map(\.spec.container.image)
    }

    @Test(arguments: [1, 3], UpdateOrder.allCases)
    func allReplicasServeAgainUntilTheUpdateIsResumed(replicas: UInt64, order: UpdateOrder) throws {
        var (world, web) = try updating(replicas: replicas) { $0.update.order = order }
        for _ in 0..<15 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
        #expect(serving(world, web) == [String](repeating: "v1", count: Int(replicas)))
        #expect(world.active(web).count == replicas)
        let failed = world.tables.tasks(of: web.id).filter(\.hasFailed)
        #expect(!failed.isEmpty && failed.allSatisfy { $0.status.error == "task: non-zero exit (1)" })
        // The new version is not retried.
        let tasks = world.tables.tasks(of: web.id).count
        for _ in 0..<100 { try step(&world, failing: "v2") }
        #expect(world.tables.tasks(of: web.id).count == tasks)
        try world.update(web) { _ in }
        for _ in 0..<40 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
        #expect(serving(world, web) == [String](repeating: "v2", count: Int(replicas)))
    }

    private func undoCrashes(_ spec: inout ServiceSpec) { spec.labels[OwnLabel.undoesCrashes.name] = "true" }

    @Test(arguments: [1, 3], UpdateOrder.allCases)
    func aDeployedServiceGoesBackByItselfAfterACrash(replicas: UInt64, order: UpdateOrder) throws {
        var (world, web) = try updating(replicas: replicas) {
            undoCrashes(&$0)
            $0.update.order = order
        }
        for _ in 0..<30 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .rollbackCompleted)
        #expect(try world.stored(web).spec.task.container.image == "v1")
        #expect(serving(world, web) == [String](repeating: "v1", count: Int(replicas)))
    }

    /// The restart of the crashed task is due before the rollback's monitoring period ends.
    @Test(arguments: UpdateOrder.allCases, [true, false])
    func aVersionThatIsRolledBackStartsNoTask(order: UpdateOrder, hadLabel: Bool) throws {
        var (world, web) = try running(replicas: 1) {
            if hadLabel { undoCrashes(&$0) }
            $0.task.restart.delay = .seconds(1)
            $0.update.order = order
            $0.rollback.order = order
        }
        try world.update(web) {
            undoCrashes(&$0)
            $0.task.container.image = "v2"
        }
        for _ in 0..<30 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .rollbackCompleted)
        #expect(world.tables.tasks(of: web.id).count(where: \.hasFailed) == 1)
        #expect(serving(world, web) == ["v1"])
    }

    enum LateEnd: CaseIterable {
        case crash, withoutLabel, exitWithZero, besideData, afterLongRun, longAfterUpdate, whileDependencyIsDown
        case afterHook, afterCompletedService, afterLongMonitor, whileDependencyHasNoReplicas
    }

    /// Stores in the stack's revision that a hook or another service runs before this one.
    private func keepMigration(before service: Service, isHook: Bool, _ world: inout World) throws {
        var dependency = ServiceProcedure.Dependency(service: "other")
        dependency.condition = isHook ? .healthy : .completed
        var procedure = ServiceProcedure(service: service.spec.name)
        procedure.dependencies = [dependency]
        if isHook { procedure.hook = ServiceProcedure.Hook() }
        var history = RevisionHistory(ofStack: "shop", in: world.tables, now: world.now)
        history.keep([procedure])
        var random = SeededRandom(seed: 3)
        let changes = history.changes(in: world.tables) { RevisionID(using: &random) }
        try world.apply(changes)
    }

    /// Each task of `v2` outlasts the monitoring period, and ends after 8 s.
    @Test(arguments: LateEnd.allCases) func onlyEarlyCrashesUndoACompletedUpdate(end: LateEnd) throws {
        var (world, web) = try running(replicas: 1) {
            if end != .withoutLabel { undoCrashes(&$0) }
            $0.labels[ClusterTask.stackLabel] = "shop"
            $0.labels[ServiceSpec.dependenciesLabel] = "other"
        }
        let other: Service = try world.service("shop_other") {
            $0.labels[ClusterTask.stackLabel] = "shop"
            if end == .besideData {
                $0.task.container.mounts = [Mount(source: .volume(name: "db", copiesImageContent: true), target: "/db")]
            }
            $0.task.restart.delay = .seconds(600)
        }
        for _ in 0..<3 { try step(&world) }
        try world.update(web) {
            $0.task.container.image = "v2"
            if end == .afterLongMonitor { $0.update.monitor = .seconds(600) }
        }
        for _ in 0..<15 { try step(&world) }
        if end == .afterLongMonitor { world.wait(.seconds(600)) }
        if end == .whileDependencyHasNoReplicas { try world.update(other) { $0.mode = .replicated(0) } }
        for _ in 0..<3 { try step(&world) }
        if end == .afterHook || end == .afterCompletedService {
            try keepMigration(before: web, isHook: end == .afterHook, &world)
        }
        #expect(try world.stored(web).update?.state == .completed)
        if end == .afterLongRun { world.wait(.seconds(130)) }
        if end == .longAfterUpdate { world.wait(.seconds(3600)) }
        if end == .whileDependencyIsDown { try world.observe(world.active(other)[0], .failed) }
        // Unlike the fresh ones of `step`, this loop has to learn of a crash from the changes.
        var loop = UpdatesLoop()
        var isUndone: Bool = false
        for _ in 0..<5 where !isUndone {
            _ = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
            let status = TaskStatus(state: end == .exitWithZero ? .complete : .failed, timestamp: world.now)
            let changes: [StateChange] = try world.apply([.observeTask(world.active(web)[0].id, status)])
            let output: LoopOutput = loop.run(world.tables, changes: changes, now: world.now, random: &world.random)
            isUndone = !output.transactions.isEmpty
            for _ in 0..<40 where serving(world, web).isEmpty { try step(&world) }
            for _ in 0..<8 { try step(&world) }
        }
        let stored: Service = try world.stored(web)
        #expect(isUndone == (end == .crash))
        #expect(stored.update?.state == (end == .crash ? .rollbackCompleted : .completed))
        #expect(serving(world, web) == [end == .crash ? "v1" : "v2"])
    }

    @Test func aServiceDoesNotGoBackToAVersionThatCrashedToo() throws {
        var (world, web) = try running(replicas: 1, change: undoCrashes)
        for _ in 0..<3 {
            try world.observe(world.active(web)[0], .failed, error: "task: non-zero exit (1)")
            while serving(world, web).isEmpty { try step(&world) }
        }
        try world.update(web) { $0.task.container.image = "v2" }
        for _ in 0..<15 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
    }

    @Test func aServiceDoesNotGoBackToAnUpdateThatFoundNoNode() throws {
        var (world, web) = try running(replicas: 1, change: undoCrashes)
        let nowhere = Constraint(key: .hostname, .equal("nowhere"))
        try world.update(web) { $0.task.placement.constraints = [nowhere] }
        for _ in 0..<3 { try step(&world) }
        try world.update(web) {
            $0.task.placement.constraints = []
            $0.task.container.image = "v2"
        }
        for _ in 0..<15 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
        #expect(serving(world, web) == ["v1"])
    }

    /// The first replica runs the new image, and may have migrated the database, when the second one crashes.
    @Test(arguments: [true, false], [true, false])
    func aNewImageThatRunsBesideADatabaseIsNotUndone(hasDatabase: Bool, crashesToo: Bool) throws {
        var (world, web) = try running(replicas: 2, change: undoCrashes)
        if hasDatabase {
            _ = try world.service("db", mode: .replicated(1)) {
                $0.task.container.mounts = [Mount(source: .volume(name: "db", copiesImageContent: true), target: "/db")]
            }
        }
        try world.update(web) {
            $0.task.container.image = "v2"
            $0.update.parallelism = 2
            $0.update.monitor = .seconds(20)
        }
        while serving(world, web) != ["v2", "v2"] { try step(&world) }
        let new = world.active(web)
        try world.observe(new[1], .failed, error: "task: non-zero exit (1)")
        for _ in 0..<3 { try step(&world) }
        #expect(try world.stored(web).update?.state == (hasDatabase ? .updating : .rollbackStarted))
        #expect(!hasDatabase || world.active(web).contains { $0.id == new[0].id })
        if crashesToo, hasDatabase {
            try world.observe(world.active(web)[0], .failed, error: "task: non-zero exit (1)")
        }
        for _ in 0..<40 { try step(&world) }
        #expect(try world.stored(web).update?.state == (hasDatabase && !crashesToo ? .paused : .rollbackCompleted))
    }

    /// The previous version's tasks are gone, and their spec with them.
    @Test(arguments: [8080, 8081] as [UInt16]) func aFailedSlotRevertsEvenWithoutTaskHistory(port: UInt16) throws {
        var (world, web) = try running(replicas: 1, history: 0) {
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 8080, mode: .host)]
        }
        try world.update(web) {
            $0.task.container.image = "v2"
            $0.ports[0].publishedPort = port
        }
        for _ in 0..<15 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
        #expect(serving(world, web) == ["v1"])
        #expect(world.active(web)[0].ports.map(\.publishedPort) == [8080])
    }

    @Test func aPausedUpdateKeepsItsRunningNewTasks() throws {
        var (world, web) = try updating { $0.update.delay = .seconds(6) }
        while serving(world, web).count(where: { $0 == "v2" }) < 2 { try step(&world) }
        let new = world.active(web).filter { $0.spec.container.image == "v2" }
        try world.observe(new[1], .failed, error: "task: non-zero exit (1)")
        for _ in 0..<10 { try step(&world) }
        #expect(try world.stored(web).update?.state == .paused)
        #expect(serving(world, web) == ["v2", "v1", "v1"] && world.active(web)[0].id == new[0].id)
    }

    /// Once a leader has seen the new task run for the monitoring period, later failures do not count against the
    /// update.
    @Test func aTaskThatPassedMonitoringRestartsWithTheNewSpec() throws {
        var (world, web) = try updating { $0.update.maxFailureRatio = 0.5 }
        var loop = UpdatesLoop()
        func step(_ world: inout World) throws {
            for _ in 0..<3 {
                let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
                for transaction in output.transactions { try world.apply(transaction.changes) }
                try world.settle(.nodes, .replicas, .restarts, .allocation, .scheduling)
            }
            try world.playAgents()
            world.wait(.seconds(1))
        }
        func fail(slot: Int) throws { try world.observe(world.active(web)[slot - 1], .failed) }
        while serving(world, web) != ["v2", "v1", "v1"] { try step(&world) }
        // This failure is tolerated, and the successor passes the monitoring period.
        try fail(slot: 1)
        while serving(world, web) != ["v2", "v2", "v2"] { try step(&world) }
        for _ in 0..<3 { try step(&world) }
        try fail(slot: 3)
        for _ in 0..<8 { try step(&world) }
        #expect(try world.stored(web).update?.state == .paused)
        #expect(serving(world, web) == ["v2", "v2", "v1"])
        try fail(slot: 1)
        for _ in 0..<8 { try step(&world) }
        #expect(serving(world, web) == ["v2", "v2", "v1"])
        // The task fails again within the monitoring period.
        try fail(slot: 1)
        for _ in 0..<8 { try step(&world) }
        #expect(serving(world, web) == ["v1", "v2", "v1"])
    }

    @Test func aRollbackAfterTwoFailedUpdatesReturnsToTheVersionThatWorked() throws {
        var (world, web) = try updating()
        for _ in 0..<15 { try step(&world, failing: "v2") }
        try world.update(web) { $0.task.container.image = "v3" }
        for _ in 0..<15 { try step(&world, failing: "v3") }
        #expect(try world.stored(web).previousSpec?.task.container.image == "v1")
    }

    /// A user rolls back to a version that no longer works.
    @Test func aFailedManualRollbackKeepsTheRunningVersion() throws {
        var (world, web) = try updating()
        for _ in 0..<40 { try step(&world) }
        #expect(serving(world, web) == ["v2", "v2", "v2"])
        let service = try world.stored(web)
        let back = ServiceUpdates.returned(service, to: try #require(service.previousSpec), now: world.now)
        try world.apply([.update(.service(back), bySpec: true)])
        for _ in 0..<15 { try step(&world, failing: "v1") }
        #expect(try world.stored(web).update?.state == .rollbackPaused)
        #expect(serving(world, web) == ["v2", "v2", "v2"])
    }

    /// The version that an automatic rollback left has failed too.
    @Test func aFailedAutomaticRollbackKeepsRetryingTheOldSpec() throws {
        var (world, web) = try updating(replicas: 1) { $0.update.failureAction = .rollback }
        for _ in 0..<30 where try world.stored(web).update?.state != .rollbackStarted {
            try step(&world, failing: "v2")
        }
        for _ in 0..<30 { try step(&world, failing: "v1") }
        #expect(try world.stored(web).update?.state == .rollbackPaused)
        #expect(world.active(web).map(\.spec.container.image) == ["v1"])
        for _ in 0..<60 { try step(&world) }
        #expect(serving(world, web) == ["v1"])
    }

    /// A completed task of the previous version is not rerun, whatever its other tasks do.
    @Test func completedWorkIsNotDoneAgain() throws {
        var (world, web) = try running(replicas: 2) { $0.task.restart.condition = .onFailure }
        try world.observe(world.active(web)[0], .complete)
        try world.update(web) { $0.task.container.image = "v2" }
        for _ in 0..<15 { try step(&world, failing: "v2") }
        #expect(try world.stored(web).update?.state == .paused)
        #expect(world.active(web).map(\.spec.container.image) == ["v2", "v1"])
    }
}
