import ClusterModel
import ClusterState
import ClusterWire
import Primitives
import Testing

@testable import ManagerNode

@Suite struct RenewalTests {
    private let start = Instant(nanoseconds: 1_000_000_000)

    /// After a root rotation, all nodes request a renewal at once. Those over the limit retry.
    @Test func renewalsAreLetThroughAtABoundedRate() {
        let gate = RenewalGate()
        let first = (0..<1_000).count { _ in gate.take(at: start) }
        #expect(first == ManagerLimits.renewalsAtOnce)
        let second = (0..<1_000).count { _ in gate.take(at: start + .seconds(1)) }
        #expect(second == ManagerLimits.renewalsPerSecond)
        // The burst limit holds however long the gate was idle.
        let later = (0..<1_000).count { _ in gate.take(at: start + .seconds(1000)) }
        #expect(later == ManagerLimits.renewalsAtOnce)
    }

    /// The holder of an earlier root's key can issue certificates for any node.
    @Test func knownNodesArePinnedToTheirKeyAndUnknownOnesToTheNewestRoot() {
        var description = NodeDescription(hostname: "n1", resources: Resources())
        description.certificate = CertificateInfo(keyDigest: [7])
        let known = Node(
            id: NodeID(value: 1), spec: NodeSpec(role: .manager), description: description,
            manager: ManagerStatus(raftID: 1, address: "10.0.0.1:2377"))
        let demoted = Node(id: NodeID(value: 3), spec: NodeSpec(role: .worker), description: description)
        func tables(_ earlier: [EarlierRoot]) -> ClusterTables {
            let authority = Authority(rootCertificate: "new", signingKey: "", earlier: earlier)
            let cluster = Cluster(id: ClusterID(value: 5), authority: authority, addressPools: [])
            return ClusterTables(objects: [.cluster(cluster), .node(known), .node(demoted)], index: 1)
        }
        func peer(_ node: UInt128) -> PeerIdentity {
            PeerIdentity(node: NodeID(value: node), role: .manager, cluster: ClusterID(value: 5))
        }
        let rotating = tables([EarlierRoot(certificate: "old", signingKey: "", crossSigned: "")]).roster
        #expect(rotating.standing(of: peer(1)) == .member(.manager, key: [7]))
        #expect(rotating.standing(of: peer(2)) == .member(.manager))
        #expect(rotating.standing(of: peer(3)) == .demoted(key: [7]))
        #expect(rotating.root(for: peer(1)) == nil && rotating.root(for: peer(2)) == "new")
        #expect(tables([]).roster.root(for: peer(2)) == nil)
    }

    /// A join that failed partway is retried with the same key.
    @Test func aNodeLeftByAFailedJoinIsFoundByItsKey() {
        func node(_ id: UInt128, _ key: [UInt8], _ state: NodeState) -> Node {
            var description = NodeDescription(hostname: "n\(id)", resources: Resources())
            description.certificate = CertificateInfo(keyDigest: key)
            return Node(
                id: NodeID(value: id), spec: NodeSpec(role: .worker), description: description,
                status: NodeStatus(state: state))
        }
        let nodes = [node(1, [1], .ready), node(2, [2], .unknown), node(3, [3], .down), node(4, [], .down)]
        let roster = ClusterTables(objects: nodes.map { .node($0) }, index: 1).roster
        // A node with this key that is up is not a leftover: the key was copied.
        #expect(roster.leftover(ofKey: [1]) == nil && roster.leftover(ofKey: [9]) == nil)
        #expect(roster.leftover(ofKey: [2]) == NodeID(value: 2) && roster.leftover(ofKey: [3]) == NodeID(value: 3))
    }

    /// R28: the rotation stays open for a node that has reported no certificate, or an outdated one.
    @Test func nodesWithoutTheNewestIssuerAreWaitedFor() {
        func node(_ id: UInt128, _ issuer: [UInt8]?) -> Node {
            var description = NodeDescription(hostname: "n\(id)", resources: Resources())
            description.certificate = issuer.map { CertificateInfo(issuerSubject: [1], issuerPublicKey: $0) }
            return Node(id: NodeID(value: id), spec: NodeSpec(role: .worker), description: description)
        }
        let silent = Node(id: NodeID(value: 4), spec: NodeSpec(role: .worker))
        let nodes = [node(1, [2]), node(2, [3]), node(3, nil), silent]
        let tables = ClusterTables(objects: nodes.map { .node($0) }, index: 1)
        let waited = tables.roster.nodes(withoutIssuer: CertificateInfo(issuerSubject: [1], issuerPublicKey: [2]))
        #expect(waited.map(\.id) == [NodeID(value: 2), NodeID(value: 3), NodeID(value: 4)])
    }
}
