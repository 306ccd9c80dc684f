import ClusterModel
import ClusterState
import ClusterWire
import EngineCore
import EnginePorts
import Primitives
import Testing

@testable import NodeDaemon

/// The initial state of a new or restored cluster.
@Suite struct BeginningTests {
    private let addresses: NodeAddresses
    private let machine = NodeDescription(
        hostname: "new", architecture: "x86_64", resources: Resources(),
        engineVersion: EngineVersion.current.description)

    init() throws {
        addresses = try NodeAddresses(
            listen: "", advertise: "", dataPath: "", interfaces: .init("eth0 10.0.0.1"))
    }

    @Test func aNewClusterKnowsItsFirstManager() throws {
        let founding = try Founding(InitRequest(), addresses, machine)
        let node = try #require(founding.tables.nodes.sorted.first)
        #expect(founding.tables.nodes.sorted.count == 1)
        #expect(node.id == founding.credentials.identity.node && node.spec.role == .manager)
        // The agent reports the same description a moment later. Without it, jobs would be rejected until then, as for
        // nodes of an unknown version.
        #expect(node.description == machine)
        #expect(node.manager?.raftID == founding.membership.raftID && node.manager?.address == "10.0.0.1:2377")
        let cluster = try #require(founding.tables.cluster)
        #expect(cluster.id == founding.credentials.identity.cluster)
        #expect(cluster.unlockKey == nil && founding.lock == nil)
        #expect(founding.tables.networks.sorted.map(\.spec.name) == ["ingress"])
    }

    @Test func aClusterCreatedWithAutolockStoresItsUnlockKey() throws {
        let founding = try Founding(InitRequest(locksManagers: true), addresses, machine)
        #expect(founding.lock != nil && founding.tables.cluster?.unlockKey == founding.lock)
    }

    @Test func aPrivilegedDataPathPortIsRejected() {
        let refusal = #expect(throws: Failure.self) {
            try Founding(InitRequest(dataPathPort: 1023), addresses, machine)
        }
        #expect(refusal?.code == .invalidArgument)
    }

    @Test func restoreMakesThisNodeTheOnlyManager() throws {
        let founding = try Founding(InitRequest(locksManagers: true), addresses, machine)
        let former = founding.credentials.identity
        let restoring = try Restoring(founding.tables, addresses, machine)
        let (identity, membership) = (restoring.admitted.credentials.identity, restoring.admitted.membership)
        #expect(identity.cluster == former.cluster && identity.node != former.node)
        #expect(membership.raftID != founding.membership.raftID && membership.raftID != 0)
        #expect(restoring.admitted.lock == founding.lock)
        #expect(restoring.admitted.credentials.trustDigest == founding.credentials.trustDigest)
        let managers = restoring.tables.nodes.sorted.filter { $0.manager != nil }
        #expect(managers.map(\.id) == [identity.node] && managers.first?.manager?.raftID == membership.raftID)
        #expect(restoring.tables.nodes[former.node]?.spec.role == .worker)
    }

    @Test func aBackupWithoutAClusterIsRefused() {
        let refusal = #expect(throws: Failure.self) { try Restoring(ClusterTables(), addresses, machine) }
        #expect(refusal?.code == .dataLoss)
    }
}
