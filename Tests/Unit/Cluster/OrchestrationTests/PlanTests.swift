import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// The leader's execution of plans. `SwarmCommandsTests` has the output of both shells of the machine.
@Suite struct PlanTests {
    private var shop: Shop

    init() throws { shop = try Shop() }

    private func step(_ name: String, _ image: String = "v2", hasHook: Bool = false) -> PlannedService {
        let task = TaskSpec(container: ContainerSpec(image: image))
        let present = shop.world.tables.service(named: name)
        let spec = ServiceSpec(name: name, labels: [ClusterTask.stackLabel: "shop"], task: task)
        var step = PlannedService(name, present == nil ? .create : .update, spec: spec)
        step.former = present.map { StoredDeployment.ServiceChange(name, to: $0.spec) }
        guard hasHook else { return step }
        var job = spec
        (job.name, job.mode) = (ServiceSpec.nameOfHook(for: name), .replicatedJob(completions: 1, concurrent: 1))
        (job.labels[ServiceSpec.hookLabel], job.task.restart.condition) = (name, .none)
        step.hook = PlannedService.Hook(job: job)
        return step
    }

    private mutating func submit(_ steps: PlannedService..., change: (inout StoredDeployment) -> Void = { _ in }) throws
        -> DeploymentID
    {
        let id = try shop.submit(steps.map(\.name), change)
        try store(DeploymentPlan(services: steps), for: id)
        return id
    }

    /// - Parameter limit: the number of transactions after which the API dies.
    private mutating func store(_ plan: DeploymentPlan, for id: DeploymentID, limit: Int = 100) throws {
        for _ in 0..<limit {
            let (revision, stored) = (RevisionID(using: &shop.world.random), try #require(shop[id]))
            let changes = try shop.queue.submission(of: plan, for: stored, now: shop.world.now, startsStack: true) {
                revision
            }
            if changes.isEmpty { return }
            try shop.world.apply(changes)
        }
    }

    /// Each second has a new leader.
    private mutating func passLeaders(seconds: Int) throws {
        for _ in 0..<seconds {
            shop.loop = DeploymentLoop()
            try shop.pass(seconds: 0)
        }
    }

    private mutating func endHook(_ state: TaskState) throws {
        try shop.world.task(of: try shop.service("web_pre-deploy"), state)
    }

    private func count(_ kind: DeploymentEvent.Kind, _ id: DeploymentID) -> Int? {
        shop[id]?.events.count { $0.kind == kind }
    }

    private func cause(_ id: DeploymentID) -> DeploymentCause? { shop[id]?.cause?.kind(DeploymentCause.self) }

    @Test mutating func `After a takeover, a rollback restores a pruned service with a user's change`() throws {
        let abandoned = try shop.submit()
        try shop.write("web", image: "v2", by: abandoned)
        try shop.write("api", image: "hotfix", by: nil)
        try shop.report(abandoned) { $0.client = .detached }
        let id = try submit(PlannedService("api", .remove), step("web", "v3", hasHook: true))
        try shop.pass(seconds: 10)
        #expect(shop.images == ["web v2", "web_pre-deploy v3"])
        try endHook(.failed)
        try shop.pass(seconds: 45)
        #expect(shop[id]?.isRolledBack == true && shop.images == ["api hotfix", "web v1"])
    }

    @Test mutating func `A plan is completed without its client by changing leaders, and starts its hook once`() throws
    {
        let id = try submit(step("api", "a2"), step("web", hasHook: true))
        try passLeaders(seconds: 20)
        #expect(shop.images == ["api a2", "web v1", "web_pre-deploy v2"])
        try shop.pass(seconds: 35)
        #expect(shop[id]?.client == .silent && shop[id]?.turn == .held)
        try endHook(.complete)
        try passLeaders(seconds: 10)
        #expect(shop.images == ["api a2", "web v2"] && count(.hookStarted, id) == 1)
        for name in ["api", "web"] { try shop.world.task(of: try shop.service(name), .running) }
        try shop.pass(seconds: 40)
        #expect(shop[id]?.phase == .succeeded && shop.world.tables.revisions(of: .deployment(id)).isEmpty)
        #expect(shop.world.tables.revisions(of: .stack("shop")).map(\.number) == [1, 2])
    }

    @Test mutating func `A failed hook is rolled back without the client, and a retry runs the plan again`() throws {
        let id = try submit(step("api", "a2"), step("web", hasHook: true))
        try shop.pass(seconds: 5)
        try endHook(.failed)
        try shop.pass(seconds: 40)
        #expect(shop.images == ["api v1", "web v1"] && cause(id) == .tasksFailed && shop[id]?.isRolledBack == true)
        var caller = StoredDeployment(id: DeploymentID(value: 1), stack: "shop", author: Author(name: "bob"))
        caller.isOfAdministrator = true
        let retry = try shop.queue.retry(of: try #require(shop[id]), by: caller)
        try shop.world.apply(try shop.queue.accept(retry.report, now: shop.world.now))
        try store(retry.plan, for: caller.id)
        try shop.pass(seconds: 6)
        try endHook(.complete)
        try shop.pass(seconds: 6)
        #expect(shop.images == ["api a2", "web v2"] && shop.world.tables.revisions(of: .deployment(id)).isEmpty)
    }

    @Test(arguments: [(TaskState.complete, "v2"), (.failed, "v1")])
    mutating func `A plan starts a stopped stack, but not the versions that it replaces`(hook: TaskState, image: String)
        throws
    {
        var record = StackRecord(id: StackID(value: 9), name: "shop")
        record.stoppedAt = shop.world.now
        try shop.world.create(.stack(record))
        _ = try submit(step("web", hasHook: true))
        func images(_ shop: inout Shop) throws -> [String] {
            try shop.pass(seconds: 5)
            try shop.world.settle(.replicas)
            return try ["api", "web"].flatMap { shop.world.active(try shop.service($0)).map(\.spec.container.image) }
        }
        #expect(try images(&shop) == ["v1"])
        try endHook(hook)
        #expect(try images(&shop) == ["v1", image])
        #expect(try shop.service("web").isRollingOut == (hook == .complete))
    }

    @Test mutating func `An administrator's retry keeps a deployer's limits`() throws {
        let id = try submit(step("web")) { $0.isOfAdministrator = false }
        try shop.report(id) { ($0.phase, $0.cause) = (.failed, Cause(DeploymentCause.cancelled)) }
        var caller = StoredDeployment(id: DeploymentID(value: 1), stack: "shop", author: Author(name: "root"))
        caller.isOfAdministrator = true
        #expect(try !shop.queue.retry(of: try #require(shop[id]), by: caller).report.isOfAdministrator)
    }

    @Test mutating func `A plan in parts begins when it is whole`() throws {
        var plan = DeploymentPlan(services: (0..<8).map { step("new\($0)") })
        for index in plan.services.indices {
            plan.services[index].spec?.task.container.environment = ["A=" + String(repeating: "a", count: 200_000)]
        }
        let id = try shop.submit(plan.services.map(\.name))
        try store(plan, for: id, limit: 2)
        try shop.pass(seconds: 3)
        #expect(shop[id]?.hasPlan == false && shop.images.count == 2)
        try store(plan, for: id)
        #expect(shop.world.tables.plan(of: try #require(shop[id])) == plan)
        try shop.pass(seconds: 15)
        #expect(shop.images.count == 10)
    }

    @Test mutating func `A renewal leaves the execution alone, and a report with a cause stops it`() throws {
        let id = try submit(step("api", "a2"), step("web", hasHook: true))
        try shop.pass(seconds: 5)
        try shop.report(id) { ($0.phase, $0.turn, $0.steps) = (.preparing, .released, []) }
        #expect(shop[id]?.isExecuting == true && shop[id]?.turn == .held && shop[id]?.steps.count == 3)
        try shop.report(id) { $0.cause = Cause(DeploymentCause.tasksFailed) }
        try endHook(.complete)
        try shop.pass(seconds: 5)
        #expect(shop.images == ["api a2", "web v1", "web_pre-deploy v2"])
    }

    @Test mutating func `Each step needs the author's present rights`() throws {
        let id = try submit(step("api")) { $0.user = UserID(value: 5) }
        try shop.pass(seconds: 40)
        #expect(shop.images == ["api v1", "web v1"] && cause(id) == .refused)
        #expect(shop[id]?.message.contains("was removed") == true)
    }

    @Test mutating func `A plan that waits lets a newer deployment write, and does not overwrite it`() throws {
        var web = step("web")
        web.dependencies = [PlannedService.Dependency("api", .healthy)]
        let first = try submit(step("api"), web)
        try shop.pass(seconds: 8, renewing: first)
        #expect(shop[first]?.turn == .released)
        _ = try submit(step("web", "v3"))
        try shop.pass(seconds: 5, renewing: first)
        #expect(shop.images == ["api v2", "web v3"] && shop[first]?.events.last?.failureCause == .superseded)
    }

    @Test mutating func `A rollback returns to what a user had set while the plan waited`() throws {
        let id = try submit(step("api", "a2"), step("web", hasHook: true))
        try shop.pass(seconds: 5)
        try shop.write("web", image: "hotfix", by: nil)
        try endHook(.complete)
        try shop.pass(seconds: 6)
        #expect(shop.images == ["api a2", "web v2"])
        try shop.pass(seconds: 120)
        #expect(shop.images == ["api v1", "web hotfix"] && shop[id]?.isRolledBack == true)
    }

    @Test mutating func `A plan goes on beside a newer deployment that would not undo it`() throws {
        var web = step("web")
        web.dependencies = [PlannedService.Dependency("api", .healthy)]
        let first = try submit(step("api"), web)
        try shop.pass(seconds: 15)
        let second = try shop.submit { $0.rollsBack = false }
        #expect(shop[second]?.turn == .held && shop[first]?.isExecuting == true)
    }

    @Test mutating func `A plan fails without an unchanged service, and is not retried`() throws {
        let id = try submit(PlannedService("api", .keep), step("web"))
        try shop.world.apply([.delete(.service(try shop.service("api").id), version: nil)])
        try shop.pass(seconds: 40)
        #expect(shop.images == ["web v1"] && cause(id) == .superseded)
        #expect(shop.queue.obstacle(toRetrying: try #require(shop[id])) != nil)
    }

    @Test mutating func `A client that leaves after a failed hook does not start the plan again`() throws {
        let id = try submit(step("web", hasHook: true))
        try shop.pass(seconds: 3)
        try endHook(.failed)
        try shop.pass(seconds: 2)
        var report = try #require(shop[id])
        (report.renewals, report.client) = (report.renewals + 1, .detached)
        try shop.world.apply(try shop.queue.accept(report, seenEvents: report.events.count, now: shop.world.now))
        try shop.pass(seconds: 5)
        #expect(cause(id) == .tasksFailed && count(.hookStarted, id) == 1)
    }

    @Test(
        arguments: [
            (.healthy, false, 300, "api is not healthy: after 300 s 0 of 1 tasks are healthy; web is not deployed"),
            (.healthy, true, 300, "api is not healthy: after 300 s 0 of 1 tasks are healthy; web is deployed anyway"),
            (.started, false, 60, "api has not started: after 60 s 0 of 1 tasks have started; web is deployed anyway"),
        ] as [(ServiceProcedure.Dependency.Condition, Bool, Int, String)])
    mutating func `Each condition has its timeout, which an outage starts again`(
        condition: ServiceProcedure.Dependency.Condition, isOptional: Bool, seconds: Int, text: String
    ) throws {
        var web = step("web")
        web.dependencies = [PlannedService.Dependency("api", condition)]
        web.dependencies[0].isOptional = isOptional
        let id = try submit(PlannedService("api", .keep), web) { $0.timeout = .seconds(300) }
        try shop.pass(seconds: 3)
        shop.world.wait(.seconds(3600))
        shop.loop.steadySince = shop.world.now
        try shop.pass(seconds: seconds - 1, renewing: id)
        #expect(shop[id]?.events.last?.kind == .awaitsDependencies)
        try shop.pass(seconds: 5, renewing: id)
        #expect(shop[id]?.events.flatMap { $0.kind.isFailure ? [$0.detail] : $0.warnings } == [text])
        #expect(shop.images == ["api v1", text.hasSuffix("anyway") ? "web v2" : "web v1"])
    }
}
