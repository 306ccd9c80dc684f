import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

@Suite struct AddressPoolTests {
    private func subnets(_ text: String) throws -> [IPv4Network] {
        try text.split(separator: " ").map { try #require(IPv4Network(String($0))) }
    }

    private static let choices: [(String, String, String, Bool)] = [
        ("10.0.0.0/8", "10.0.0.0/23 10.0.2.9/32", "10.0.3.0/24", true),
        ("10.0.0.0/8", "10.0.0.0/16", "10.184.0.0/24", true),
        ("10.0.0.0/8", "10.0.0.0/9 10.128.0.0/9", "172.16.128.0/24", true),
        ("10.0.0.0/8", "10.0.0.0/8 172.16.0.0/12", "192.168.128.0/24", true),
        ("10.0.0.0/8", "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16", "10.184.0.0/24", false),
        ("10.0.0.0/8 198.18.0.0/16", "10.0.0.0/8", "198.18.0.0/24", true),
        ("10.20.0.0/16", "10.0.0.0/8 10.20.0.0/24", "10.20.1.0/24", true),
        ("10.20.0.0/16", "10.20.0.0/16", "10.20.0.0/24", false),
    ]

    @Test func `Automatic subnets avoid routes as far as the pools allow`() throws {
        for (pools, routes, expected, isClear) in Self.choices {
            let world = try World(pools: try subnets(pools))
            var allocator = NetworkAllocator(world.tables, hostRoutes: [], routes: try subnets(routes))
            #expect(allocator.canAvoidRoutes == isClear, "\(routes)")
            let allocation = try allocator.allocate(NetworkSpec(name: "back"), mtu: 1398)
            #expect(allocation.subnet.description == expected, "\(routes)")
        }
    }

    @Test(arguments: UInt64(1)...20) func `A bounded report covers every private route`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let routes = (0..<Int(seed) * 50).compactMap { _ in
            IPv4Network(
                address: IPv4Address(value: UInt32.random(in: 0x0a00_0000...0x0b40_0000, using: &random)),
                prefixLength: UInt8.random(in: 8...32, using: &random))
        }
        let report = NodeRoutes(routes + [.everything]).bounded
        #expect(report.destinations.count <= NodeRoutes.maximumDestinations && report.bounded == report)
        #expect(!report.destinations.contains(.everything))
        for route in routes.filter(NodeRoutes.isPrivate) {
            let covering = report.destinations.filter { $0.overlaps(route) && $0.prefixLength <= route.prefixLength }
            #expect(covering.contains { $0.isWideRoute == route.isWideRoute }, "\(route)")
        }
    }
}
