import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

@Suite struct NodesTests {
    @Test func tasksOfADownNodeAreReplacedElsewhere() throws {
        var world = try World(nodes: 2)
        let web = try world.service()
        let lost = try #require(world.tables.nodes.sorted.first)
        let old = try world.task(of: web, on: lost.id, .running)
        let since = world.now
        try world.update(lost) {
            $0.status.state = .down
            $0.status.since = since
        }
        let output = try world.run(.nodes)
        #expect(try world.stored(old).desiredState == .shutdown)
        #expect(try world.stored(old).status.state == .running)
        #expect(output.wakeAt == world.now + OrchestrationLimits.orphanDelay)
        try world.settle(.replicas, .allocation, .scheduling)
        #expect(world.active(web).map(\.nodeID) == [world.nodeIDs[1]])
    }

    /// A node that returns in time keeps its tasks.
    @Test func r30ReplaceAfterDelaysReplacingTheTasksOfADownNode() throws {
        var world = try World(nodes: 2)
        let web = try world.service { $0.labels = [Disconnect.replaceAfter.label: "5m"] }
        let lost = try #require(world.tables.nodes.sorted.first)
        let old = try world.task(of: web, on: lost.id, .running)
        let since = world.now
        func observe(_ state: NodeState) throws {
            try world.apply([.observeNode(lost.id, NodeStatus(state: state, since: since), nil)])
        }
        try observe(.down)
        #expect(try world.run(.nodes) == LoopOutput(wakeAt: since + .seconds(300)))
        world.wait(.seconds(299))
        try observe(.ready)
        try world.settle(.nodes, .replicas, .allocation, .scheduling)
        #expect(world.active(web) == [old])
        try observe(.down)
        world.wait(.seconds(1))
        try world.settle(.nodes, .replicas, .allocation, .scheduling)
        #expect(try world.stored(old).desiredState == .shutdown)
        #expect(world.active(web).map(\.nodeID) == [world.nodeIDs[1]])
    }

    /// The old task keeps running on the lost node until that node stops it.
    @Test func anUpdateAlsoWaitsForReplaceAfterWhenTheOldTasksNodeIsDown() throws {
        var world = try World(nodes: 2)
        let web = try world.service {
            $0.labels = [Disconnect.replaceAfter.label: "5m", Disconnect.stopAfter.label: "2m"]
        }
        let old = try world.task(of: web, on: world.nodeIDs[0], .running)
        let since = world.now
        try world.apply([.observeNode(world.nodeIDs[0], NodeStatus(state: .down, since: since), nil)])
        // Scaling down and up again starts no second task either.
        var scaled = world
        for replicas in [0, 1] as [UInt64] {
            try scaled.update(web) { $0.mode = .replicated(replicas) }
            try scaled.settle(.nodes, .replicas, .restarts, .allocation, .scheduling)
        }
        #expect(scaled.active(web).map(\.desiredState) == [.ready])
        try world.update(web) { $0.task.container.image = "v2" }
        try world.settle(.nodes, .replicas, .restarts, .updates, .allocation, .scheduling)
        let next = try #require(world.active(web).first { $0.id != old.id })
        #expect(next.nodeID == world.nodeIDs[1] && next.awaitsPredecessor)
        try world.observe(next, .ready)
        try world.settle(.updates)
        #expect(world.active(web).map(\.id) == [next.id])
        #expect(try world.run(.restarts) == LoopOutput(wakeAt: since + .seconds(300)))
        world.now = since + .seconds(300)
        try world.run(.restarts)
        #expect(try world.stored(next).desiredState == .running)
    }

    @Test func invalidDisconnectLabelsAreRejected() throws {
        let world = try World(nodes: 1)
        for (label, value, fault) in [
            (Disconnect.stopAfter.label, "5s", "would stop whenever another manager leads"),
            (Disconnect.replaceAfter.label, "24h", "is a duration below 24 hours"),
            ("swarm.disconnect.never", "1m", "is not known"),
        ] {
            let spec = ServiceSpec(
                name: "web", labels: [label: value], task: TaskSpec(container: ContainerSpec(image: "a")))
            let failure = #expect(throws: Failure.self) { try ServiceValidation.validate(spec, in: world.tables) }
            #expect(failure?.message.contains(fault) == true)
        }
    }

    @Test func tasksOfADownNodeAreOrphanedAfterADay() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        let lost = try #require(world.tables.nodes.sorted.first)
        let old = try world.task(of: web, on: lost.id, .running)
        let since = world.now
        try world.update(lost) {
            $0.status.state = .down
            $0.status.since = since
        }
        world.wait(OrchestrationLimits.orphanDelay)
        try world.run(.nodes)
        let task = try world.stored(old)
        #expect(task.status.state == .orphaned && !task.status.isServing)
        #expect(task.status.message == "orphaned: its node has been down for 24 hours")
        #expect(try world.run(.nodes).transactions.isEmpty)
    }

    @Test func aRemovedNodeOrphansItsTasksAtOnce() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        let node = world.nodeIDs[0]
        let old = try world.task(of: web, on: node, .running)
        try world.apply([.delete(.node(node), version: nil)])
        try world.run(.nodes)
        #expect(try world.stored(old).status.state == .orphaned)
        #expect(try world.stored(old).desiredState == .shutdown)
    }

    @Test func drainMovesTasksAwayAndPauseDoesNot() throws {
        var world = try World(nodes: 2)
        let web = try world.service(mode: .replicated(2))
        let nodes = world.tables.nodes.sorted
        let drained = try world.task(of: web, slot: 1, on: nodes[0].id, .running)
        let paused = try world.task(of: web, slot: 2, on: nodes[1].id, .running)
        let ended = try world.task(of: web, slot: 2, on: nodes[0].id, .complete)
        try world.update(nodes[0]) { $0.spec.availability = .drain }
        try world.update(nodes[1]) { $0.spec.availability = .pause }
        try world.run(.nodes)
        #expect(try world.stored(drained).desiredState == .shutdown)
        #expect(try world.stored(paused).desiredState == .running)
        #expect(try world.stored(ended).desiredState == .running)
    }

    @Test func aTaskStaysWhereOnlyItsFormerConstraintsFail() throws {
        var world = try World()
        let node = try world.node("n1", labels: ["ssd": "yes"])
        let constraint = try Constraint(parsing: "node.labels.ssd==yes")
        let web = try world.service { $0.task.placement.constraints = [constraint] }
        let task = try world.task(of: web, on: node.id, .running)
        try world.update(web) { $0.task.placement.constraints = [] }
        try world.update(node) { $0.spec.labels = [:] }
        try world.settle(.nodes, .updates)
        #expect(try world.stored(task).isActive)
        // Once the constraint is restored, the task is outdated.
        try world.update(web) { $0.task.placement.constraints = [constraint] }
        #expect(try world.stored(web).isOutdated(try world.stored(task), on: world.tables.nodes[node.id]))
    }

    @Test func aNodeThatLostItsLabelLosesTheTasksThatNeedIt() throws {
        var world = try World()
        let node = try world.node("n1", labels: ["ssd": "yes"])
        let constraint = try Constraint(parsing: "node.labels.ssd==yes")
        let web = try world.service { $0.task.placement.constraints = [constraint] }
        let task = try world.task(of: web, on: node.id, .running)
        try world.run(.nodes)
        #expect(try world.stored(task).isActive)
        try world.update(node) { $0.spec.labels = [:] }
        try world.run(.nodes)
        #expect(try world.stored(task).desiredState == .shutdown)
    }
}

@Suite struct ReapingTests {
    @Test func tasksOfARemovedServiceAreDeletedOnceTheyHaveStopped() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        let running = try world.task(of: web, slot: 1, on: world.nodeIDs[0], .running)
        let pending = try world.task(of: web, slot: 2, .pending)
        let ended = try world.task(of: web, slot: 2, on: world.nodeIDs[0], .failed)
        try world.apply([.delete(.service(web.id), version: nil)])
        try world.settle(.reaping)
        #expect(try world.stored(running).desiredState == .remove)
        #expect(world.tables.tasks[pending.id] == nil)
        #expect(world.tables.tasks[ended.id] == nil)
        try world.observe(running, .shutdown)
        try world.settle(.reaping)
        #expect(world.tables.tasks.count == 0)
    }

    @Test func tasksOfARemovedServiceOnARemovedNodeGoAtOnce() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        try world.task(of: web, on: world.nodeIDs[0], .running)
        try world.apply([
            .delete(.service(web.id), version: nil), .delete(.node(world.nodeIDs[0]), version: nil),
        ])
        try world.settle(.reaping)
        #expect(world.tables.tasks.count == 0)
    }

    @Test func theNewestEndedTasksOfASlotAreKept() throws {
        var world = try World(nodes: 1)
        let web = try world.service()
        var ended: [TaskID] = []
        for _ in 0..<9 {
            world.wait(.seconds(1))
            ended.append(try world.task(of: web, on: world.nodeIDs[0], .failed) { $0.desiredState = .shutdown }.id)
        }
        try world.task(of: web, on: world.nodeIDs[0], .running)
        // The backoff needs these tasks while their failures are recent.
        let output = try world.run(.reaping)
        #expect(output == LoopOutput(wakeAt: world.now + OrchestrationLimits.failureWindow))
        world.wait(OrchestrationLimits.failureWindow)
        try world.settle(.reaping)
        #expect(world.tables.tasks(of: web.id).filter { !$0.isActive }.map(\.id) == ended.suffix(5).sorted())
    }

    /// Otherwise the node would let a prune remove the volumes that the next task needs.
    @Test func withoutHistoryTheLastTaskStaysUntilTheNextOneHasItsVolumes() throws {
        var world = try World(nodes: 1)
        var cluster = try #require(world.tables.cluster)
        cluster.spec.taskHistoryLimit = 0
        try world.apply([.update(.cluster(cluster), bySpec: true)])
        var loop = ReapingLoop()
        func reap(_ changes: [StateChange]?) throws {
            let output = loop.run(world.tables, changes: changes, now: world.now, random: &world.random)
            for transaction in output.transactions { try world.apply(transaction.changes) }
        }
        func end(_ service: Service) throws -> ClusterTask {
            try world.task(of: service, on: world.nodeIDs[0], .shutdown) {
                $0.desiredState = .shutdown
                $0.status.container = ContainerStatus(containerID: "c")
            }
        }
        let web = try world.service("web")
        let formerOfWeb = try end(web)
        try world.task(of: web, .pending)
        let rows = Mount(source: .volume(name: "rows", copiesImageContent: true), target: "/rows")
        let db = try world.service("db") { $0.task.container.mounts = [rows] }
        let former = try end(db)
        let next = try world.task(of: db, .pending)
        try reap(nil)
        #expect(world.tables.tasks[formerOfWeb.id] == nil && world.tables.tasks[former.id] != nil)
        try reap([])
        var status = TaskStatus(state: .ready, timestamp: world.now)
        status.container = ContainerStatus(containerID: "d")
        var assigned = next
        assigned.nodeID = world.nodeIDs[0]
        assigned.status.state = .assigned
        try world.apply([.update(assigned)])
        try reap(try world.apply([.observeTask(next.id, status)]))
        #expect(world.tables.tasks[former.id] == nil)
    }

    @Test func historyReachesBeyondTheRestartAttempts() throws {
        var world = try World(nodes: 1)
        let web = try world.service { $0.task.restart.maxAttempts = 8 }
        for _ in 0..<12 {
            world.wait(.seconds(1))
            try world.task(of: web, on: world.nodeIDs[0], .failed) { $0.desiredState = .shutdown }
        }
        try world.task(of: web, on: world.nodeIDs[0], .running)
        try world.settle(.reaping)
        #expect(world.tables.tasks.count == 10)
    }

    /// `service scale web=1` does not remove the logs of the stopped tasks.
    @Test func theLastTasksOfScaledDownSlotsAreKept() throws {
        var world = try World(nodes: 1)
        let web = try world.service(mode: .replicated(1))
        let node = world.nodeIDs[0]
        try world.task(of: web, slot: 1, on: node, .running)
        try world.task(of: web, slot: 2, on: node, .failed) { $0.desiredState = .shutdown }
        var stopping: [ClusterTask] = []
        for slot in 2...8 as ClosedRange<UInt64> {
            world.wait(.seconds(1))
            stopping.append(try world.task(of: web, slot: slot, on: node, .running) { $0.desiredState = .remove })
        }
        try world.settle(.reaping)
        #expect(world.tables.tasks(of: web.id).count == 8, "what has failed there before is gone")
        for task in stopping { try world.observe(task, .shutdown) }
        try world.settle(.reaping)
        let kept = world.tables.tasks(of: web.id).filter { !$0.isActive }
        #expect(kept.map(\.id).sorted() == stopping.suffix(5).map(\.id).sorted())
        // These tasks are the slots' history when the service is scaled up again.
        try world.update(web) { $0.mode = .replicated(8) }
        try world.settle(.replicas, .reaping)
        #expect(world.active(web).count == 8 && world.tables.tasks(of: web.id).count == 13)
        try world.apply([.delete(.service(web.id), version: nil)])
        for task in world.tables.tasks.sorted where !task.status.state.isTerminal { try world.observe(task, .shutdown) }
        try world.settle(.reaping)
        #expect(world.tables.tasks.count == 0)
    }
}
