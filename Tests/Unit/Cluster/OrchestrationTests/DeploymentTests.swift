import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

@Suite struct DeploymentTests {
    private var shop: Shop

    init() throws { shop = try Shop() }

    private func cause(_ id: DeploymentID) -> DeploymentCause? { shop[id]?.cause?.kind(DeploymentCause.self) }

    // MARK: Turns

    @Test mutating func `Deployments get the turn in the order of their submission`() throws {
        let (first, second, third) = (try shop.submit(), try shop.submit(), try shop.submit())
        #expect([first, second, third].map { shop[$0]?.turn } == [.held, .queued, .queued])
        #expect(throws: Failure.self) { try shop.write("web", image: "v2", by: second) }
        try shop.watch(first)
        try shop.report(third)
        try shop.report(second)
        #expect([first, second, third].map { shop[$0]?.turn } == [.released, .held, .queued])
        #expect(shop[first]?.onlyWaitsForTasks == true && shop[second]?.onlyWaitsForTasks == false)
    }

    @Test mutating func `The state refuses a second holder of the turn`() throws {
        _ = try shop.submit()
        let id = try shop.submit()
        var second = try #require(shop[id])
        second.turn = .held
        #expect(throws: TransactionRefusal.self) { try shop.world.apply([.update(second)]) }
    }

    @Test mutating func `A cancelled deployment writes nothing, and is not undone`() throws {
        let id = try shop.submit()
        try shop.write("api", image: "v2", by: id)
        var cancelled = try #require(shop[id])
        cancelled.cancel(by: "bob", now: shop.world.now)
        try shop.world.apply([.update(cancelled)])
        #expect(throws: Failure.self) { try shop.write("web", image: "v2", by: id) }
        try shop.report(id) { ($0.phase, $0.turn) = (.applying, .queued) }
        try shop.pass(seconds: 60)
        #expect(cause(id) == .cancelled && shop.images == ["api v2", "web v1"])
    }

    @Test mutating func `Late reports and those of other users change nothing`() throws {
        let id = try shop.submit()
        try shop.watch(id)
        try shop.report(id) { ($0.renewals, $0.phase, $0.turn) = (1, .applying, .queued) }
        #expect(shop[id]?.phase == .watching && shop[id]?.turn == .released)
        #expect(throws: Failure.self) { try shop.report(id) { $0.author.name = "bob" } }
    }

    // MARK: Verdicts

    @Test mutating func `The leader rolls back at a client's verdict, before a queued deployment writes`() throws {
        let id = try shop.submit()
        try shop.write("api", image: "v2", by: id)
        let queued = try shop.submit()
        try shop.report(id) { report in
            report.phase = .rollingBack
            report.cause = Cause(DeploymentCause.tasksFailed)
            report.client = .detached
        }
        try shop.report(queued)
        #expect(shop[queued]?.turn == .queued)
        try shop.pass(seconds: 3)
        #expect(shop.images == ["api v1", "web v1"] && cause(id) == .tasksFailed && shop[id]?.isRolledBack == true)
    }

    /// No task runs, so the leader's own watch would fail.
    @Test(arguments: [nil, DeploymentCause.timedOut])
    mutating func `The leader prunes at a client's verdict that its services stay`(failure: DeploymentCause?) throws {
        let id = try shop.submit(["api"]) { $0.steps.append(.init(.removal, "web")) }
        try shop.write("api", image: "v2", by: id)
        try shop.watch(id)
        try shop.report(id) { report in
            report.mark(.watch, "", failure == nil ? .done : .running, at: .zero)
            report.cause = failure.map { Cause($0) }
            report.client = .detached
        }
        try shop.pass(seconds: 3)
        #expect(shop.images == ["api v2"] && shop[id]?.isFinished == true && cause(id) == failure)
    }

    @Test mutating func `A continuation undoes the changes of an attempt whose record has ended`() throws {
        let first = try shop.submit()
        try shop.write("api", image: "v2", by: first)
        try shop.write("new", image: "v2", by: first)
        try shop.report(first) { $0.phase = .failed }
        let second = try shop.submit()
        var report = try #require(shop[second])
        report.renewals += 1
        try shop.world.apply(try shop.queue.accept(report, continuing: shop[first]?.returnTo, now: shop.world.now))
        try shop.write("web", image: "v3", by: second)
        try shop.pass(seconds: 40)
        #expect(shop.images == ["api v1", "web v1"])
    }

    // MARK: Clients that vanish

    @Test mutating func `A half deployment is rolled back once its client stays silent`() throws {
        let id = try shop.submit()
        try shop.write("api", image: "v2", by: id)
        try shop.write("new", image: "v2", by: id)
        try shop.pass(seconds: 100, renewing: id)
        try shop.pass(seconds: 25)
        #expect(shop[id]?.turn == .released && shop.images == ["api v2", "new v2", "web v1"])
        try shop.pass(seconds: 10)
        #expect(shop.images == ["api v1", "web v1"] && cause(id) == .abandoned && shop[id]?.isRolledBack == true)
        #expect(throws: Failure.self) { try shop.write("web", image: "v2", by: id) }
    }

    @Test mutating func `A new leader gives the client its whole time again`() throws {
        let id = try shop.submit()
        try shop.pass(seconds: 8)
        shop.loop = DeploymentLoop()
        shop.world.wait(.seconds(3600))
        try shop.pass(seconds: 8)
        #expect(shop[id]?.turn == .held)
    }

    @Test mutating func `Without a rollback, a client that wakes up goes on`() throws {
        let id = try shop.submit { $0.rollsBack = false }
        try shop.write("api", image: "v2", by: id)
        try shop.pass(seconds: 40)
        #expect(cause(id) == .abandoned)
        try shop.write("web", image: "v2", by: id)
        #expect(shop[id]?.phase == .applying && cause(id) == nil && shop.images == ["api v2", "web v2"])
    }

    @Test mutating func `The next deployment takes over a half one, and answers for both`() throws {
        let first = try shop.submit()
        try shop.write("api", image: "v2", by: first)
        let second = try shop.submit()
        try shop.pass(seconds: 12, renewing: second)
        #expect(shop[second]?.turn == .held && cause(first) == .superseded && shop.images == ["api v2", "web v1"])
        try shop.write("web", image: "v3", by: second)
        try shop.pass(seconds: 40)
        #expect(shop.images == ["api v1", "web v1"])
    }

    @Test(arguments: [["api", "web"], ["api"]])
    mutating func `A deployment over an unproven one undoes both if it has all of its services`(names: [String]) throws
    {
        let first = try shop.submit()
        for name in ["api", "web"] { try shop.write(name, image: "v2", by: first) }
        try shop.watch(first)
        let second = try shop.submit(names)
        try shop.write("api", image: "v3", by: second)
        try shop.watch(second)
        try shop.pass(seconds: 100, renewing: first)
        #expect(shop.images == (names.count == 2 ? ["api v1", "web v1"] : ["api v2", "web v2"]))
    }

    @Test(arguments: [true, false])
    mutating func `A job that a newer rollback restores counts only if it has run`(hasRun: Bool) throws {
        var spec = ServiceSpec(
            name: "job", labels: [ClusterTask.stackLabel: "shop"],
            task: TaskSpec(container: ContainerSpec(image: "v1")),
            mode: .replicatedJob(completions: 1, concurrent: 1))
        let first = try shop.submit(["job"]) { $0.rollsBack = false }
        let job = ServiceUpdates.created(ServiceID(value: 77), spec, now: shop.world.now)
        try shop.propose(.create(.service(job)), by: first)
        let node = try shop.world.node("n1")
        try shop.world.task(of: job, on: node.id, hasRun ? .complete : .failed)
        try shop.watch(first)
        let second = try shop.submit(["job"])
        spec.task.container.image = "v2"
        let next = ServiceUpdates.updated(try shop.service("job"), to: spec, now: shop.world.now)
        try shop.propose(.update(.service(next), bySpec: true), by: second)
        try shop.pass(seconds: 40, renewing: first)
        try #require(shop[second]?.isRolledBack == true && shop.images.contains("job v1"))
        try shop.pass(seconds: 60)
        #expect(shop[first]?.isFinished == true && cause(first) == (hasRun ? nil : .superseded))
    }

    @Test mutating func `A deployment of other services leaves a half one to the leader`() throws {
        let first = try shop.submit()
        try shop.write("api", image: "v2", by: first)
        let second = try shop.submit(["other"])
        try shop.pass(seconds: 12, renewing: second)
        try shop.write("other", image: "v1", by: second)
        try shop.report(second) { $0.phase = .succeeded }
        try shop.pass(seconds: 25)
        #expect(shop.images == ["api v1", "other v1", "web v1"] && cause(first) == .abandoned)
    }

    @Test mutating func `Nothing is undone after another client has completed the deployment`() throws {
        let id = try shop.submit()
        try shop.write("api", image: "v2", by: id)
        try shop.write("web", image: "v2", by: nil)
        try shop.pass(seconds: 40)
        #expect(shop.images == ["api v2", "web v2"] && shop[id]?.isFinished == true)
    }

    @Test mutating func `The deployment of a removed user is rolled back`() throws {
        let id = try shop.submit { $0.user = UserID(value: 5) }
        try shop.write("api", image: "v2", by: id)
        try shop.pass(seconds: 40)
        #expect(shop.images == ["api v1", "web v1"] && shop[id]?.isRolledBack == true)
        let (ended, now) = (try #require(shop[id]), shop.world.now)
        #expect(shop.queue.restoring(after: ended, now: now) == ["api"])
        #expect(shop.queue.restoring(after: ended, now: now + DeploymentLimits.rollbackTimeout) == [])
    }

    @Test mutating func `A removed deployer's rollback restores nothing that the policy forbids`() throws {
        try shop.write("api", image: "v1", by: nil, volume: "other_data")
        let id = try shop.submit { ($0.user, $0.isOfAdministrator) = (UserID(value: 5), false) }
        try shop.write("api", image: "v2", by: id)
        try shop.pass(seconds: 40)
        #expect(shop.images == ["api v2", "web v1"] && shop[id]?.message.contains("The rollback failed") == true)
    }

    @Test mutating func `A renamed service stops before its former self gets the volume back`() throws {
        try shop.write("db", image: "db", by: nil, volume: "data")
        let id = try shop.submit(["postgres"])
        try shop.propose(.delete(.service(try shop.service("db").id), version: nil), by: id)
        try shop.write("postgres", image: "db", by: id, volume: "data")
        let node = try shop.world.node("n1")
        let task = try shop.world.task(of: try shop.service("postgres"), on: node.id, .running)
        try shop.pass(seconds: 50)
        #expect(shop.images == ["api v1", "web v1"])
        try shop.world.observe(task, .shutdown)
        try shop.pass(seconds: 5)
        #expect(shop.images == ["api v1", "db db", "web v1"] && shop[id]?.isRolledBack == true)
    }

    // MARK: The leader's watch

    @Test mutating func `A whole deployment succeeds without its client, and prunes`() throws {
        let id = try shop.submit(["api"]) { $0.steps.append(.init(.removal, "web")) }
        try shop.write("api", image: "v2", by: id)
        try shop.watch(id)
        try shop.pass(seconds: 40)
        #expect(shop[id]?.phase == .watching && shop.images == ["api v2", "web v1"])
        try shop.world.task(of: try shop.service("api"), .running)
        try shop.pass(seconds: 15)
        #expect(shop[id]?.phase == .succeeded && shop.images == ["api v2"])
    }

    @Test mutating func `The time without a leader does not count toward the timeout`() throws {
        let id = try shop.submit()
        try shop.write("api", image: "v2", by: id)
        try shop.watch(id)
        shop.world.wait(.seconds(3600))
        shop.loop.steadySince = shop.world.now
        try shop.pass(seconds: 50)
        #expect(shop[id]?.phase == .watching)
        try shop.pass(seconds: 30)
        #expect(cause(id) == .timedOut && shop.images == ["api v1", "web v1"])
    }

    @Test mutating func `A rollback keeps what users have changed meanwhile`() throws {
        let id = try shop.submit()
        try shop.write("api", image: "v2", by: id)
        try shop.write("web", image: "v2", by: id)
        try shop.watch(id)
        try shop.write("web", image: "v3", by: nil)
        try shop.write("extra", image: "v1", by: nil)
        var api = try shop.service("api")
        api.spec.mode = .replicated(4)
        try shop.propose(.update(.service(api), bySpec: true), by: nil)
        try shop.pass(seconds: 90)
        #expect(shop.images == ["api v1", "extra v1", "web v3"] && cause(id) == .timedOut)
        #expect(try shop.service("api").spec.mode == .replicated(4))
    }

    @Test mutating func `A commit supersedes an older one that waits, and a command does not`() throws {
        let first = try shop.submit { $0.author.commit = "a" }
        try shop.write("web", image: "v2", by: first)
        try shop.watch(first)
        try shop.watch(try shop.submit())
        #expect(shop[first]?.phase == .watching)
        let second = try shop.submit { $0.author.commit = "b" }
        #expect(cause(first) == .superseded && shop[second]?.changes.map(\.name) == ["web"])
    }

    @Test mutating func `A commit does not inherit a change that another command has replaced`() throws {
        let first = try shop.submit { $0.author.commit = "a" }
        try shop.write("web", image: "v2", by: first)
        try shop.watch(first)
        let byHand = try shop.submit()
        try shop.write("web", image: "v3", by: byHand)
        try shop.watch(byHand)
        let second = try shop.submit { $0.author.commit = "b" }
        #expect(cause(first) == .superseded && shop[second]?.changes == [])
    }

    // MARK: History

    @Test mutating func `The history is bounded, and goes with the stack`() throws {
        let ids = try (0..<15).map { _ in try shop.submit { $0.phase = .succeeded } }
        let failed = try shop.submit { $0.phase = .failed }
        try shop.pass(seconds: 1)
        #expect(shop.world.tables.deployments(ofStack: "shop").map(\.id) == ids.suffix(9) + [failed])
        try shop.world.apply(shop.world.tables.services.sorted.map { .delete(.service($0.id), version: nil) })
        try shop.pass(seconds: 1)
        #expect(shop.world.tables.deployments.sorted.map(\.id) == [failed])
        shop.world.wait(DeploymentLimits.orphanRetention)
        try shop.pass(seconds: 1)
        #expect(shop.world.tables.deployments.count == 0)
    }

    @Test mutating func `A removed stack keeps no failure that a success has followed`() throws {
        _ = try shop.submit { $0.phase = .failed }
        _ = try shop.submit { $0.phase = .succeeded }
        try shop.pass(seconds: 1)
        #expect(shop.world.tables.deployments.count == 2)
        try shop.world.apply(shop.world.tables.services.sorted.map { .delete(.service($0.id), version: nil) })
        try shop.pass(seconds: 1)
        #expect(shop.world.tables.deployments.count == 0)
    }

    @Test mutating func `An author's unfinished deployments are limited`() throws {
        let detached = try shop.submit { ($0.client, $0.phase, $0.rollsBack) = (.detached, .watching, false) }
        for _ in 0..<DeploymentLimits.unfinishedPerAuthor { _ = try shop.submit() }
        #expect(shop[detached]?.isFinished == true)
        #expect(throws: Failure.self) { try shop.submit() }
    }

    @Test func `Texts are cut, and the log keeps its end`() {
        var deployment = StoredDeployment.blank
        deployment.log = (0..<5000).map { "line \($0)" }
        deployment.warnings = deployment.log
        deployment.message = String(repeating: "ä", count: 100_000)
        deployment.clip()
        #expect(deployment.log.last == "line 4999" && deployment.warnings.first == "line 0")
        let limit = DeploymentLimits.logBytes + DeploymentLimits.warningBytes + DeploymentLimits.messageBytes
        #expect(deployment.estimatedBytes < limit)
    }
}
