import Primitives
import Testing

@testable import NodeNetwork

@Suite struct RoutingTablesTests {
    private let main = """
        Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
        eth0\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\t0\t0\t0
        tun0\t00000080\t00000000\t0001\t0\t0\t0\t00000080\t0\t0\t0
        eth1\t0000010A\t0100000A\t0003\t0\t0\t0\t0000FFFF\t0\t0\t0
        *\t0000060A\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
        swarm0\t000011AC\t0239FEA9\t0003\t0\t0\t0\t0000FFFF\t0\t0\t0
        """
    private let trie = """
        Id 52:
          +-- 0.0.0.0/0 2 0 2
             |-- 10.5.0.0
                /24 link UNICAST
                /16 universe UNICAST
             |-- 10.7.0.0
                /16 universe THROW
             |-- 172.17.0.0
                /16 universe UNICAST
        Main:
          |-- 10.1.0.0
             /16 universe UNICAST
        """

    @Test func `Only routes to other machines count, of all tables`() {
        let found = RoutingTables.destinations(main: Array(main.utf8), trie: Array(trie.utf8))
        #expect(found.map(\.description) == ["10.1.0.0/16", "10.5.0.0/24", "10.5.0.0/16"])
    }

    @Test(arguments: UInt64(1)...10) func `A damaged line costs no other line its route`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        for line in (main + "\n" + trie).split(separator: "\n") {
            let damaged = Array(line.utf8).filter { _ in Int.random(in: 0..<6, using: &random) > 0 }
            let found = RoutingTables.destinations(
                main: damaged + Array("\n\(main)".utf8), trie: Array("Id 1:\n".utf8) + damaged + Array("\n\(trie)".utf8)
            )
            #expect(Set(found.map(\.description)).isSuperset(of: ["10.1.0.0/16", "10.5.0.0/24", "10.5.0.0/16"]))
        }
    }
}
