import ClusterModel
import ClusterState
import LoopCore
import Orchestration
import Primitives
import Testing

@Suite struct SidecarTests {
    private func sidecar(_ world: inout World, replicas: UInt64 = 1, change: (inout ServiceSpec) -> Void = { _ in })
        throws -> Service
    {
        let service = try world.service("app", mode: .replicated(replicas)) {
            $0.task.networks = [NetworkAttachmentSpec(network: PredefinedNetwork.loopback.id)]
            $0.task.container.labels[Sidecar.ownerLabel] = "vpn"
            change(&$0)
        }
        try world.settle(.replicas, .scheduling)
        return service
    }

    @Test func eachReplicaGetsOneOfTheOwner() throws {
        var world = try World(nodes: 3)
        let vpn = try world.service("vpn", mode: .replicated(2))
        let third = try world.task(of: vpn, slot: 3, on: world.nodeIDs[2], .running)
        let ninth = try world.task(of: vpn, slot: 9, on: world.nodeIDs[1], .running)
        let app = try sidecar(&world, replicas: 3)
        let tasks = world.active(app)
        #expect(tasks.map(\.ownerTask) == [ninth.id, nil, third.id])
        #expect(tasks.map(\.nodeID) == [ninth.nodeID, nil, third.nodeID])
        #expect(tasks[1].status.error.contains("has no replica for it"))
    }

    @Test(arguments: [true, false])
    func theOwnerMovesOnlyToANodeThatTakesItsSidecar(exists: Bool) throws {
        var world = try World(nodes: 2)
        let small = world.nodeIDs[0]
        let large = try world.node("large", memoryMiB: 65_536)
        let vpn = try world.service("vpn")
        let first = try world.task(of: vpn, on: small, .running)
        let app = try sidecar(&world) { $0.task.reservations.memoryBytes = (exists ? 32 : 128) << 30 }
        #expect(try world.stored(first).isActive == !exists)
        #expect(world.active(app).map(\.nodeID) == [exists ? large.id : nil])
    }

    @Test(arguments: ["not of the same stack", "not confined"])
    func aSidecarDoesNotJoinAcrossAGuard(reason: String) throws {
        var world = try World(nodes: 1)
        try world.service("vpn")
        let app = try sidecar(&world) {
            if reason == "not confined" { $0.task.isConfined = true } else { $0.labels[ClusterTask.stackLabel] = "a" }
        }
        let task = try #require(world.active(app).first)
        #expect(task.nodeID == nil && task.status.error.contains(reason))
    }
}
