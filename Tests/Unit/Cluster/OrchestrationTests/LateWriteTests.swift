import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

/// Anonymous volumes that the managers learn of after they have placed the slot's next task.
@Suite struct LateWriteTests {
    enum Obstacle: CaseIterable {
        case nothing, unwritten, drainedNode, notSticky, rebalance, failedThere, noRoom
    }

    private var world: World
    private let home: NodeID
    private let other: NodeID

    init() throws {
        world = try World(nodes: 2)
        (home, other) = (world.nodeIDs[0], world.nodeIDs[1])
        for node in world.nodeIDs { try report([], on: node) }
    }

    private mutating func report(_ volumes: [NodeVolume], on id: NodeID) throws {
        let node = try #require(world.tables.nodes[id])
        var description = try #require(node.description)
        (description.engineVersion, description.volumes) = (EngineVersion.current.description, volumes)
        try world.apply([.observeNode(id, node.status, description)])
    }

    private func volume(of service: Service, slot: UInt64 = 1) -> NodeVolume {
        let identity = VolumeIdentity(lineage: LineageID(value: UInt128(slot)))
        let data = VolumeData(identity: identity, isWritten: true, target: "/data")
        var volume = NodeVolume(name: "0a1b\(slot)", usedAt: .zero, usedBy: "web.\(slot)", data: data)
        volume.service = service.id
        return volume
    }

    private mutating func addEndedTask(of service: Service, slot: UInt64 = 1, on node: NodeID) throws {
        try world.task(of: service, slot: slot, on: node, .shutdown) {
            ($0.desiredState, $0.status.container) = (.shutdown, ContainerStatus(containerID: "old"))
        }
    }

    @Test(arguments: Obstacle.allCases, [1, 2] as [UInt64])
    mutating func aPreparedTaskMakesWayForOneAtTheVolume(_ obstacle: Obstacle, replicas: UInt64) throws {
        let web = try world.service(mode: .replicated(replicas)) {
            if obstacle == .notSticky { $0.labels[SlotHomes.label] = "false" }
            $0.task.reservations.nanoCPUs = 1_000_000_000
        }
        if obstacle == .noRoom {
            let large = try world.service("large") { $0.task.reservations.nanoCPUs = 8_000_000_000 }
            try world.task(of: large, on: home, .running)
        }
        try addEndedTask(of: web, on: home)
        if obstacle == .failedThere {
            try world.task(of: web, on: home, .rejected) { $0.desiredState = .shutdown }
        }
        let target = other
        let prepared = try world.task(of: web, on: other, .ready) {
            ($0.desiredState, $0.status.container) = (.preparing, ContainerStatus(containerID: "new"))
            if obstacle == .rebalance { $0.preferredNode = target }
        }
        if obstacle != .unwritten { try report([volume(of: web)], on: home) }
        if obstacle == .drainedNode {
            try world.update(try #require(world.tables.nodes[home])) { $0.spec.availability = .drain }
        }
        // Without `BindingsLoop`, which may come too late.
        try world.settle(.restarts)
        guard obstacle == .nothing else {
            #expect(try world.stored(prepared).desiredState == .running)
            return
        }
        #expect(try !world.stored(prepared).isActive)
        try world.observe(prepared, .shutdown)
        try world.settle(.scheduling, .restarts)
        #expect(world.active(web).map(\.nodeID) == [home])
        #expect(world.active(web).map(\.desiredState) == [.running])
    }

    @Test mutating func replicasThatAreScaledDownHaveLostNothing() throws {
        let web = try world.service(mode: .replicated(2))
        for (slot, node) in [(1 as UInt64, home), (2, other)] {
            try addEndedTask(of: web, slot: slot, on: node)
            try world.task(of: web, slot: slot, on: node, .running) {
                $0.status.container = ContainerStatus(containerID: "new")
            }
            try report([volume(of: web, slot: slot)], on: node)
        }
        try world.update(web) { $0.mode = .replicated(1) }
        try world.settle(.bindings, .replicas)
        #expect(try world.stored(web).dataLosses == [])
    }
}
