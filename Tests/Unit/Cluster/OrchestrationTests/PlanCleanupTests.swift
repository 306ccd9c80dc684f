import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

/// The leader's removal of networks, secrets and configs for a client that is gone.
@Suite struct PlanCleanupTests {
    private var shop: Shop

    init() throws { shop = try Shop() }

    private var secrets: [String] { shop.world.tables.secrets.sorted.map(\.name).sorted() }

    private mutating func secret(_ name: String, of stack: String = "shop") throws -> SecretID {
        var secret = Secret(id: SecretID(using: &shop.world.random), name: name, data: [1])
        secret.labels = [ClusterTask.stackLabel: stack]
        try shop.world.create(.secret(secret))
        return secret.id
    }

    /// Deploys `web` with the new secret `key`, up to the wait for its task.
    private mutating func deploy(pruning surplus: [SecretID]) throws -> DeploymentID {
        let key = try secret("key")
        var spec = try shop.service("web").spec
        spec.task.container.secrets = [FileReference(id: key, name: "key", target: "key")]
        var plan = DeploymentPlan(services: [PlannedService("web", .update, spec: spec)])
        (plan.surplusObjects, plan.createdObjects) = ((surplus + [key]).map(ObjectKey.secret), [.secret(key)])
        let id = try shop.submit(["web"])
        let stored = try #require(shop[id])
        try shop.world.apply(
            try shop.queue.submission(of: plan, for: stored, now: shop.world.now) { RevisionID(value: 7) })
        try shop.pass(seconds: 8)
        return id
    }

    private mutating func converge() throws {
        try shop.world.task(of: try shop.service("web"), .running)
        try shop.pass(seconds: 45)
    }

    @Test mutating func `A success prunes the stack's unused objects, in as many transactions as it takes`() throws {
        var surplus = [try secret("foreign", of: "bank")]
        for number in 0..<250 { surplus.append(try secret("old\(number)")) }
        let id = try deploy(pruning: surplus + surplus)
        try converge()
        #expect(shop[id]?.phase == .succeeded && secrets == ["foreign", "key"])
    }

    @Test mutating func `A rollback prunes nothing, and removes what the deployment has created`() throws {
        let old = try secret("old")
        let id = try deploy(pruning: [old])
        try shop.pass(seconds: 120)
        #expect(shop[id]?.isRolledBack == true && secrets == ["old"])
    }

    @Test mutating func `Objects stay for a newer deployment, with a warning`() throws {
        let old = try secret("old")
        let id = try deploy(pruning: [old])
        _ = try shop.submit(["api"])
        try converge()
        #expect(shop[id]?.phase == .succeeded && secrets == ["key", "old"])
        #expect(shop[id]?.warnings.contains { $0.contains("were not removed") } == true)
    }
}
