import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

@Suite struct GuardedUndoTests {
    private var shop: Shop
    private let id: DeploymentID
    private let task: ClusterTask

    /// A deployment has failed while its store starts on a new image.
    init() throws {
        var shop = try Shop()
        try shop.write("store", image: "v1", by: nil, volume: "data")
        let id = try shop.submit(["store", "web"])
        try shop.write("store", image: "v2", by: id, volume: "data")
        try shop.write("web", image: "v2", by: id)
        let (node, store) = (try shop.world.node("n1"), try shop.service("store"))
        task = try shop.world.task(of: store, on: node.id, .starting)
        try shop.report(id) { ($0.phase, $0.cause) = (.rollingBack, Cause(DeploymentCause.timedOut)) }
        try shop.pass(seconds: 5)
        (self.shop, self.id) = (shop, id)
    }

    @Test mutating func `A start lasts until its period ends, whoever leads`() throws {
        #expect(shop[id]?.client == .detached && shop[id]?.turn == .released)
        shop.loop = DeploymentLoop()
        try shop.pass(seconds: 580)
        #expect(shop.images == ["api v1", "store v2", "web v1"])
        try shop.pass(seconds: 30)
        #expect(shop.images == ["api v1", "store v1", "web v1"] && shop[id]?.isFinished == true)
    }

    @Test mutating func `The restart of a failed task is not awaited`() throws {
        try shop.world.observe(task, .failed)
        let store = try shop.service("store")
        _ = try shop.world.task(of: store, on: task.nodeID, .starting)
        try shop.pass(seconds: 5)
        #expect(shop.images == ["api v1", "store v1", "web v1"])
    }

    @Test mutating func `Changes by hand during the wait stay`() throws {
        try shop.write("web", image: "v2", by: nil)
        try shop.write("store", image: "v3", by: nil, volume: "data")
        try shop.pass(seconds: 5)
        #expect(shop.images == ["api v1", "store v3", "web v2"] && shop[id]?.isFinished == true)
    }
}

/// A deployment has failed while its store starts with other settings, on the same image.
@Test(arguments: [TaskState.starting, .preparing])
func `A rollback waits for a started task whose image is unchanged`(state: TaskState) throws {
    var shop = try Shop()
    try shop.write("store", image: "v1", by: nil, volume: "old")
    let id = try shop.submit(["store"])
    try shop.write("store", image: "v1", by: id, volume: "data")
    let (node, store) = (try shop.world.node("n1"), try shop.service("store"))
    _ = try shop.world.task(of: store, on: node.id, state)
    try shop.report(id) { ($0.phase, $0.cause, $0.client) = (.rollingBack, Cause(DeploymentCause.timedOut), .detached) }
    try shop.pass(seconds: 585)
    #expect((try shop.service("store").spec.task == store.spec.task) == (state == .starting))
    try shop.pass(seconds: 30)
    #expect(try shop.service("store").spec.task != store.spec.task)
}
