import ClusterModel
import ClusterState
import LinuxSystem
import Logging
import ManagerCore
import Primitives
import Synchronization
import Testing

@testable import ManagerNode

@Suite struct LeaderTests {
    private let node = Node(id: NodeID(value: 5), spec: NodeSpec(role: .worker))

    private func register(_ leader: Leader) async -> AsyncStream<Leader.SessionEvent>? {
        let (events, toAgent) = AsyncStream.makeStream(of: Leader.SessionEvent.self)
        let hello = AgentHello(
            node: node.id, marks: SessionMarks(), description: NodeDescription(hostname: "n5", resources: Resources()),
            address: "192.0.2.5")
        let id = await leader.register(hello, toAgent)
        return id == nil ? nil : events
    }

    /// The stuck leader does not know that another has taken over, which would mark the nodes of its agents down.
    @Test func aLeaderWhoseDiskHangsEndsAndRejectsAgentSessions() async throws {
        var tables = ClusterTables()
        _ = try tables.apply(Transaction([.create(.node(node))], time: .zero), at: 1).get()
        let replica = Replica()
        replica.change { [tables] in $0 = tables }
        let isStuck = Mutex(false)
        let leader = Leader(
            replica: replica, hostRoutes: [], mtu: 1398, seed: 1,
            log: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            isStuck: { isStuck.withLock { $0 } }
        ) { _ in }
        try await leader.begin { [tables] body in Replica.Watch(tables: tables, number: replica.observe(body)) }
        let events = try #require(await register(leader))
        await leader.letGoIfStuck()
        isStuck.withLock { $0 = true }
        await leader.letGoIfStuck()
        var end: String?
        for await event in events { if case .end(let reason, _) = event { end = reason } }
        #expect(end == "the disk of this manager hangs")
        #expect(await register(leader) == nil)
        isStuck.withLock { $0 = false }
        #expect(await register(leader) != nil)
        await leader.end()
    }

    @Test func agentsThatRegisterAtOnceAllGetASession() async throws {
        let nodes = (1...50).map { Node(id: NodeID(value: $0), spec: NodeSpec(role: .worker)) }
        var tables = ClusterTables()
        _ = try tables.apply(Transaction(nodes.map { .create(.node($0)) }, time: .zero), at: 1).get()
        let replica = Replica()
        replica.change { [tables] in $0 = tables }
        let leader = Leader(
            replica: replica, hostRoutes: [], mtu: 1398, seed: 1,
            log: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }, isStuck: { false }
        ) { _ in }
        try await leader.begin { [tables] body in Replica.Watch(tables: tables, number: replica.observe(body)) }
        let hellos = nodes.map {
            AgentHello(
                node: $0.id, marks: SessionMarks(), description: NodeDescription(hostname: "n", resources: Resources()),
                address: "192.0.2.5")
        }
        await withDiscardingTaskGroup { group in
            for hello in hellos {
                group.addTask {
                    _ = await leader.register(hello, AsyncStream.makeStream(of: Leader.SessionEvent.self).continuation)
                }
            }
        }
        #expect(await leader.sessionCount == nodes.count)
        await leader.end()
    }
}
