import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

@Suite struct SparePortTests {
    private let open = PortConfig(targetPort: 80, mode: .host)

    private func converge(_ world: inout World) throws {
        for _ in 0..<60 {
            for kind in ControlLoopKind.allCases { try world.run(kind) }
            try world.playAgents()
            world.wait(.seconds(1))
        }
    }

    private func numbers(_ service: Service, _ world: World) -> [UInt16] {
        world.active(service).filter { $0.status.state == .running }.flatMap(\.ports).map(\.publishedPort).sorted()
    }

    @Test(
        arguments: [(1, [30_000, 32_766, 32_767]), (2, [30_000, 30_000, 32_767]), (3, [30_000, 30_000, 30_000])]
            as [(Int, [UInt16])])
    func `Only further tasks on a node get other numbers, also in updates`(nodes: Int, expected: [UInt16]) throws {
        var world = try World(nodes: nodes)
        let web = try world.service(mode: .replicated(3)) { $0.ports = [open] }
        try converge(&world)
        #expect(numbers(web, world) == expected)
        try world.update(web) { $0.task.container.image = "v2" }
        try converge(&world)
        #expect(world.active(web).allSatisfy { $0.spec.container.image == "v2" })
        #expect(numbers(web, world) == expected)
    }

    @Test func `Requested numbers are neither replaced nor given away`() throws {
        var world = try World(nodes: 1)
        _ = try world.service("idle", mode: .replicated(0)) {
            $0.ports = [PortConfig(targetPort: 80, publishedPort: 32_767, mode: .host)]
        }
        let web = try world.service(mode: .replicated(2)) { $0.ports = [open] }
        let fixed = try world.service("fixed", mode: .replicated(2)) {
            $0.ports = [open, PortConfig(targetPort: 81, publishedPort: 81, mode: .host)]
        }
        try converge(&world)
        #expect(numbers(web, world) == [30_000, 32_766])
        #expect(numbers(fixed, world) == [81, 30_001])
    }
}
