import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

/// Nodes that are slow, or that all connect at once.
@Suite struct ManyNodesTests {
    private var dispatcher = Dispatcher()
    private var tables = ClusterTables()
    private var index: UInt64 = 0
    private var now = Instant(nanoseconds: 0)
    private let clock = Timestamp(nanoseconds: 1)

    private mutating func apply(_ changes: [Change]) throws {
        index += 1
        let applied = try tables.apply(Transaction(changes, time: clock), at: index).get()
        _ = dispatcher.onChanges(applied, tables: tables)
    }

    private mutating func makeNodes(_ count: Int, heartbeat: Duration) throws -> [NodeID] {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        cluster.spec.heartbeatPeriod = heartbeat
        try apply([.create(.cluster(cluster))])
        let nodes = (0..<count).map { NodeID(value: UInt128(100 + $0)) }
        for node in nodes { try apply([.create(.node(Node(id: node, spec: NodeSpec(role: .worker))))]) }
        return nodes
    }

    /// Registers all nodes at the same instant.
    private mutating func register(_ nodes: [NodeID], sessions: UInt64) throws {
        for (number, node) in nodes.enumerated() {
            let directives = dispatcher.onRegister(
                SessionID(value: sessions + UInt64(number)), node: node,
                description: NodeDescription(hostname: "n\(number)", resources: Resources()), address: "10.0.0.1",
                tables: tables, now: now, wallClock: clock)
            for case .write(let changes) in directives { try apply(changes) }
        }
    }

    /// Ticks once a second, like a leader that is not delayed.
    private mutating func wait(_ seconds: Int) throws {
        for _ in 0..<seconds {
            now = now + .seconds(1)
            for case .write(let changes) in dispatcher.onTick(tables: tables, now: now, wallClock: clock) {
                try apply(changes)
            }
        }
    }

    private func count(_ state: NodeState) -> Int { tables.nodes.sorted.count { $0.status.state == state } }

    @Test mutating func r40ASlowNodeIsDownOnlyAfterThreeHeartbeatPeriods() throws {
        let nodes = try makeNodes(1, heartbeat: .seconds(25))
        try register(nodes, sessions: 1)
        for _ in 0..<5 {
            // The node's CPUs are saturated for a minute.
            try wait(60)
            #expect(count(.ready) == 1)
            dispatcher.onHeartbeat(SessionID(value: 1), now: now)
        }
        try wait(74)
        #expect(count(.ready) == 1)
        try wait(1)
        #expect(count(.down) == 1)
    }

    @Test mutating func r47SixHundredNodesThatRestartAtOnceAreAllUpAgain() throws {
        let nodes = try makeNodes(600, heartbeat: .seconds(5))
        try register(nodes, sessions: 1_000)
        #expect(count(.ready) == 600)
        // So many silent nodes are an outage: they get 30 s more, and then 20 go down every 10 s.
        try wait(44)
        #expect(count(.down) == 0)
        try wait(1)
        #expect(count(.down) == 20)
        try wait(290)
        #expect(count(.down) == 600)
        try register(nodes, sessions: 2_000)
        #expect(count(.ready) == 600)
        for _ in 0..<6 {
            try wait(5)
            for number in 0..<600 { dispatcher.onHeartbeat(SessionID(value: 2_000 + UInt64(number)), now: now) }
        }
        #expect(count(.ready) == 600)
    }
}
