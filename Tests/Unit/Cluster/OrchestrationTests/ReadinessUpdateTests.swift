import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Updates of services with a readiness check.
@Suite struct ReadinessUpdateTests {
    /// Creates two ready replicas of `v1`, then updates the service to `v2`.
    private func updating(change: (inout ServiceSpec) -> Void = { _ in }) throws -> (World, Service) {
        var world = try World(nodes: 2)
        let web = try world.service(mode: .replicated(2)) {
            $0.task.container.readiness = Readiness(.tcp(80), startPeriod: .seconds(60))
            change(&$0)
        }
        for _ in 0..<3 { try step(&world) }
        world.wait(.seconds(60))
        try world.update(web) { $0.task.container.image = "v2" }
        return (world, web)
    }

    private func step(_ world: inout World, readyImages: Set<String> = ["v1", "v2"]) throws {
        try world.settle(.nodes, .replicas, .restarts, .updates, .allocation, .scheduling, .reaping)
        for task in world.tables.tasks.sorted where !task.isUnassigned && !task.status.state.isTerminal {
            guard task.isActive, task.desiredState == .running else {
                try world.observe(task, task.isActive ? .ready : .shutdown)
                continue
            }
            let isReady = readyImages.contains(task.spec.container.image)
            if task.status.state == .running, task.status.isServing == isReady { continue }
            let status = TaskStatus(
                state: .running, timestamp: world.now, error: isReady ? "" : "not ready: refused",
                container: ContainerStatus(containerID: "c", isReady: isReady), isServing: isReady)
            try world.apply([.observeTask(task.id, status)])
        }
        world.wait(.seconds(1))
    }

    private func images(_ world: World, _ service: Service) -> [String] {
        world.active(service).map(\.spec.container.image).sorted()
    }

    @Test(arguments: [UpdateOrder.stopFirst, .startFirst])
    func theNextTaskIsReplacedOnceTheFirstIsReady(order: UpdateOrder) throws {
        var (world, web) = try updating { $0.update.order = order }
        for _ in 0..<40 { try step(&world, readyImages: ["v1"]) }
        #expect(images(world, web) == (order == .startFirst ? ["v1", "v1", "v2"] : ["v1", "v2"]))
        #expect(try world.stored(web).update?.state == .updating)
        #expect(world.active(web).count(where: \.status.isServing) == (order == .startFirst ? 2 : 1))
        for _ in 0..<30 { try step(&world) }
        #expect(images(world, web) == ["v2", "v2"])
        #expect(try world.stored(web).update?.state == .completed)
    }

    @Test func aTaskThatNeverBecomesReadyFailsTheUpdate() throws {
        var (world, web) = try updating { $0.update.failureAction = .pause }
        for _ in 0..<55 { try step(&world, readyImages: ["v1"]) }
        #expect(try world.stored(web).update?.state == .updating)
        for _ in 0..<15 { try step(&world, readyImages: ["v1"]) }
        let update = try #require(try world.stored(web).update)
        #expect(update.state == .paused && update.message.hasSuffix(": not ready: refused"), "\(update)")
        // Repeating the update restarts the start period.
        try world.update(web) { _ in }
        for _ in 0..<30 { try step(&world, readyImages: ["v1"]) }
        #expect(try world.stored(web).update?.state == .updating)
        for _ in 0..<40 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
    }

    /// With `start_period: 0s`, a task is still probed a few times before it counts as failed.
    @Test func aStartPeriodThatIsTooShortFailsNoUpdateByItself() throws {
        var (world, web) = try updating { $0.task.container.readiness?.startPeriod = .zero }
        for _ in 0..<8 { try step(&world, readyImages: ["v1"]) }
        #expect(try world.stored(web).update?.state == .updating)
        var other = world
        for _ in 0..<30 { try step(&world) }
        #expect(try world.stored(web).update?.state == .completed)
        for _ in 0..<30 { try step(&other, readyImages: ["v1"]) }
        #expect(try other.stored(web).update?.state == .paused)
    }

    @Test func aReadinessFailureTriggersTheConfiguredRollback() throws {
        var (world, web) = try updating { $0.update.failureAction = .rollback }
        for _ in 0..<100 { try step(&world, readyImages: ["v1"]) }
        #expect(images(world, web) == ["v1", "v1"])
        #expect(try world.stored(web).update?.state == .rollbackCompleted)
    }
}
