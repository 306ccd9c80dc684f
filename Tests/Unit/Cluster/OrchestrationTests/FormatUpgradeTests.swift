import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

/// A cluster in the format of the last release.
@Suite struct FormatUpgradeTests {
    private var world: World
    private let last: EngineVersion = .lastRelease
    private let next: EngineVersion = StateFormat.since

    init() throws {
        world = try World()
        world.tables.restore(index: world.tables.index, lastRemoval: 0, format: 1)
    }

    private func description(_ version: String) -> NodeDescription {
        NodeDescription(hostname: "n", resources: Resources(), engineVersion: version)
    }

    @discardableResult
    private mutating func node(_ name: String, runs version: String, _ state: NodeState = .ready) throws -> NodeID {
        let node = try world.tables.nodes.sorted.first { $0.hostname == name } ?? world.node(name)
        var told = description(version)
        told.hostname = name
        try world.apply([.observeNode(node.id, NodeStatus(state: state), told)])
        return node.id
    }

    /// Runs the leader's loops until they rest.
    private mutating func lead(_ schedule: inout LoopSchedule) throws {
        let instant = Instant(nanoseconds: 0)
        for _ in 0..<5 {
            schedule.beginPass()
            while let work = schedule.work(world.tables, now: world.now, instant: instant, random: &world.random) {
                schedule.onOutcomes(of: work, refused: 0, at: instant)
                for transaction in work.transactions { schedule.onChanges(try world.apply(transaction)) }
            }
        }
    }

    /// After an upgrade of stopped nodes, a stored version may be far older than the last release.
    @Test mutating func theFormatIsRaisedOnceNoOlderNodeIsLeft() throws {
        var schedule = LoopSchedule(hostRoutes: [], mtu: 1398)
        try node("n1", runs: "\(next)")
        try node("n2", runs: "\(last)")
        let gone = try node("n3", runs: "0.1.0", .down)
        try lead(&schedule)
        #expect(
            world.tables.refusalBeforeUpgrade(of: "it")?.message
                == "it needs version \(next) on every node: node n2 runs \(last), node n3 runs 0.1.0 (it is down): "
                + "upgrade it first, or `swarmctl node rm` one that is gone")
        try node("n2", runs: "99.0.0")
        try lead(&schedule)
        #expect(!world.tables.isUpgraded && world.tables.nodesHoldingUpgrade.map(\.id) == [gone])
        try world.apply([.delete(.node(gone), version: nil)])
        #expect(world.tables.refusalBeforeUpgrade(of: "it")?.code == .unavailable)
        try lead(&schedule)
        #expect(world.tables.isUpgraded && world.tables.refusalBeforeUpgrade(of: "it") == nil)
        // A node that went back holds up nothing, because it is not admitted.
        try node("n2", runs: "\(last)")
        #expect(world.tables.nodesHoldingUpgrade.isEmpty)
    }

    @Test(arguments: [("next", "next"), ("", "an unknown version")])
    mutating func aNodeWithoutAValidVersionCountsAsAnOlderOne(version: String, shown: String) throws {
        try node("n1", runs: version)
        #expect(world.tables.upgrade(at: world.now) == nil)
        #expect(world.tables.refusalBeforeUpgrade(of: "it")?.message.contains("node n1 runs \(shown)") == true)
    }

    @Test mutating func aNodeIsAdmittedByTheVersionThatItSaysNow() throws {
        try node("n", runs: "0.1.0")
        #expect(world.tables.refusal(ofAdmitting: description("\(last)")) == nil)
        #expect(world.tables.refusal(ofAdmitting: nil) != nil)
        #expect(
            world.tables.refusal(ofAdmitting: description("0.8.0"))?.message
                == "this node runs 0.8.0, and the cluster needs \(last) or later: stop its containers "
                + "(`systemctl stop swarm-containers`, or a reboot), and upgrade swarmd on this node")
        let upgraded = ClusterTables()
        #expect(upgraded.refusal(ofAdmitting: description("\(EngineVersion.current)")) == nil)
        #expect(
            upgraded.refusal(ofAdmitting: description("\(last)"))?.message
                == "this node runs \(last), and the cluster needs \(next) or later: upgrade swarmd on this node")
    }

    @Test mutating func theLoopsRecordKnownAddressesOnlyAfterTheUpgrade() throws {
        var schedule = LoopSchedule(hostRoutes: [], mtu: 1398)
        try node("n1", runs: "\(next)")
        try node("n2", runs: "\(last)")
        let network = NetworkID(value: 77)
        try world.create(.network(Network(id: network, spec: NetworkSpec(name: "back"))))
        try world.service { $0.task.networks = [NetworkAttachmentSpec(network: network)] }
        try lead(&schedule)
        #expect(world.tables.networks[network]?.knownAddresses.isEmpty == true)
        try node("n2", runs: "\(next)")
        try lead(&schedule)
        #expect(world.tables.networks[network]?.knownAddresses.isEmpty == false)
    }
}
