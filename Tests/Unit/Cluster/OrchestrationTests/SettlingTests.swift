import ClusterModel
import Deploying
import Primitives
import Testing

@Suite struct SettlingTests {
    private static func time(_ milliseconds: Int) -> Timestamp { .zero + .milliseconds(1_000_000 + milliseconds) }

    private func task(_ id: String, _ state: TaskState = .running, since: Int) -> TaskFacts {
        var task = TaskFacts(id: id, name: "web.1", slot: 1, node: "n1")
        (task.state, task.createdAt, task.since) = (state, Self.time(since), Self.time(since))
        if state == .failed { task.desiredState = .shutdown }
        return task
    }

    private func web(_ tasks: [TaskFacts], _ update: UpdateState? = nil) -> ServiceFacts {
        var facts = ServiceFacts(id: "web", name: "web", mode: .replicated(1), tasks: tasks)
        facts.update = update.map { ServiceFacts.Update($0, "") }
        return facts
    }

    /// - Returns: the milliseconds after which the deployment succeeds.
    private func success(
        _ action: PlannedService.Action, besides others: [PlannedService] = [], _ facts: (Int) -> ServiceFacts
    ) -> Int? {
        let plan = DeploymentPlan(services: others + [PlannedService("web", action)])
        var watch = StackWatch(stack: "shop", timeout: .seconds(10), plan: plan)
        return stride(from: 0, through: 10_000, by: 100).first { now in
            watch.judge([facts(now)], at: .milliseconds(now), date: Self.time(now)).verdict == .converged
        }
    }

    @Test(arguments: [(-60_000, 0), (-300, 700), (60_000, 1000)])
    func anUnchangedDeploymentWaitsOnlyForYoungTasks(since: Int, expected: Int) {
        #expect(success(.keep) { _ in web([task("a", since: since)]) } == expected)
    }

    @Test(arguments: [(-60_000, 0), (-300, 700)])
    func anUnchangedDeploymentWaitsForADetachedChangeWithoutNewTasks(update: Int, expected: Int) {
        var service = web([task("a", since: -60_000)])
        service.updatedAt = Self.time(update)
        #expect(success(.keep) { _ in service } == expected)
    }

    @Test func aDeploymentThatOnlyPrunesSettles() {
        let removal = PlannedService("admin", .remove)
        #expect(success(.keep, besides: [removal]) { _ in web([task("a", since: -60_000)]) } == 1000)
    }

    @Test func anUnchangedServiceThatHasJustFailedSettles() {
        #expect(success(.keep) { _ in web([task("a", .failed, since: -9000), task("b", since: -4000)]) } == 1000)
    }

    /// The node's clock may be behind, and a change without new tasks has yet to reach the nodes.
    @Test func aChangeSettlesWhateverTheAgeOfItsTasks() {
        #expect(success(.update) { _ in web([task("a", since: -60_000)]) } == 1000)
    }

    @Test(arguments: [(5500, 5500), (500, 1500), (900, 1500)])
    func theManagersWatchCountsAsSettling(completion: Int, expected: Int) {
        let found = success(.update) { now in
            web([task("a", now < 500 ? .starting : .running, since: 0)], now < completion ? .updating : .completed)
        }
        #expect(found == expected)
    }

    @Test(arguments: [(5000, 5500), (5800, 5800), (7500, 6500)])
    func aWithdrawnPredecessorMayStillGetClients(stop: Int, expected: Int) {
        let found = success(.update) { now in
            var old = task("old", now < stop ? .running : .shutdown, since: -60_000)
            (old.isCurrent, old.desiredState) = (false, now < 5000 ? .running : .shutdown)
            return web([old, task("a", since: 0)], now < 5500 ? .updating : .completed)
        }
        #expect(found == expected)
    }

    /// The first task has failed after 8 s, and its restart runs from the start of this wait.
    @Test(arguments: [(PlannedService.Action.update, 12_000), (.keep, 5000)])
    func aRestartedTaskHasToOutlastTheCrashOfItsUpdate(action: PlannedService.Action, expected: Int) {
        var crashed: TaskFacts = task("a", .failed, since: -5000)
        crashed.createdAt = Self.time(-13_000)
        var service: ServiceFacts = web([crashed, task("b", since: 0)], .completed)
        service.monitor = .seconds(5)
        let plan = DeploymentPlan(services: [PlannedService("web", action)])
        var watch = StackWatch(stack: "shop", timeout: .seconds(300), plan: plan)
        let found: Int? = stride(from: 0, through: 30_000, by: 100).first { now in
            watch.judge([service], at: .milliseconds(now), date: Self.time(now)).verdict == .converged
        }
        #expect(found == expected)
    }

    @Test func aTaskThatFailsWhileSettlingIsNoSuccess() {
        let found = success(.update) { now in web([task("a", now < 900 ? .running : .failed, since: 0)], .completed) }
        #expect(found == nil)
    }
}
