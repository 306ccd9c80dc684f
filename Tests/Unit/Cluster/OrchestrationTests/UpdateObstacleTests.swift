import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// Updates whose new tasks find no node.
@Suite struct UpdateObstacleTests {
    private func play(_ world: inout World, seconds: Int) throws {
        let loops: [ControlLoopKind] = [.nodes, .replicas, .restarts, .updates, .allocation, .scheduling, .reaping]
        for _ in 0..<seconds {
            for _ in 0..<4 { for kind in loops { try world.run(kind) } }
            try world.playAgents()
            world.wait(.seconds(1))
        }
    }

    private func serving(_ world: World, _ service: Service) -> [String] {
        world.active(service).filter(\.status.isServing).map(\.spec.container.image)
    }

    @Test(arguments: UpdateOrder.allCases) func aReplicaOnAnUnheardNodeHoldsBackNoOthers(order: UpdateOrder) throws {
        var world = try World(nodes: 3)
        let db = try world.service("db", mode: .replicated(3)) {
            $0.labels = [SlotHomes.label: "true"]
            $0.update.order = order
        }
        let nodes = world.nodeIDs
        for (index, node) in nodes.enumerated() {
            try world.task(of: db, slot: UInt64(index + 1), on: node, .running) {
                $0.status.container = ContainerStatus(containerID: "c\(index)")
            }
        }
        var status = NodeStatus(state: .down, since: world.now)
        status.cause = .heartbeatFailure
        try world.apply([.observeNode(nodes[0], status, nil)])
        try world.update(db) { $0.task.container.image = "v2" }
        try play(&world, seconds: 40)
        #expect(try world.stored(db).update?.state == .completed)
        #expect(serving(world, db) == ["v1", "v2", "v2"])
        try world.apply([.observeNode(nodes[0], NodeStatus(state: .ready, since: world.now), nil)])
        try play(&world, seconds: 20)
        #expect(serving(world, db) == ["v2", "v2", "v2"])
    }

    private func mount(_ device: String) -> Mount {
        let definition = VolumeDefinition(options: ["type": "none", "o": "bind", "device": device])
        return Mount(source: .volume(name: "data", copiesImageContent: true, definition: definition), target: "/v")
    }

    @Test func newVolumeOptionsReachReplicasThatFillAllNodes() throws {
        var world = try World(nodes: 2)
        let web = try world.service(mode: .replicated(2)) {
            $0.task.container.mounts = [mount("/one")]
            $0.task.placement.maxReplicasPerNode = 1
            $0.update = UpdateConfig(parallelism: 2, order: .startFirst)
        }
        try play(&world, seconds: 3)
        try world.update(web) {
            $0.task.container.mounts = [mount("/two")]
            $0.task.container.image = "v2"
        }
        try play(&world, seconds: 30)
        #expect(serving(world, web) == ["v2", "v2"])
        #expect(try world.stored(web).update?.state == .completed)
    }

    @Test func newVolumeOptionsInAVersionThatFitsNowhereStopOnlyOneNode() throws {
        var world = try World(nodes: 3)
        let web = try world.service(mode: .replicated(3)) { $0.task.container.mounts = [mount("/one")] }
        try play(&world, seconds: 3)
        try world.update(web) {
            $0.task.container.mounts = [mount("/two")]
            $0.task.reservations.memoryBytes = 64 << 30
        }
        try play(&world, seconds: 10)
        #expect(serving(world, web).count == 2)
        world.wait(OrchestrationLimits.placementTimeout)
        try play(&world, seconds: 10)
        #expect(try world.stored(web).update?.state == .paused)
        #expect(serving(world, web).count == 3)
    }

    @Test func anUpdateThatLeavesAGlobalServiceNoNodeGetsAWarning() throws {
        var world = try World(nodes: 2)
        let agent = try world.service("agent", mode: .global)
        try play(&world, seconds: 3)
        func warnings(_ hostname: String) -> [String] {
            var spec = agent.spec
            spec.task.placement.constraints = [Constraint(key: .hostname, .equal(hostname))]
            return world.tables.warningsOfPlacement(updating: agent, to: spec)
        }
        #expect(warnings("n2").isEmpty && warnings("n22").count == 1)
    }
}
