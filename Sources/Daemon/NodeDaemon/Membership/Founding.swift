import ClusterModel
import ClusterState
import ClusterWire
import EnginePorts
import LinuxSystem
import Orchestration
import Primitives
import X509

/// A new cluster and its first node.
struct Founding {
    let membership: NodeMembership
    let credentials: Credentials
    let keys: NodeKeys
    /// The unlock key, if autolock is enabled.
    let lock: UnlockKey?
    /// The cluster's initial state.
    let tables: ClusterTables

    /// - Parameter machine: recorded from the start, because a node without a version counts as old and blocks newer
    ///   features.
    init(_ request: InitRequest, _ addresses: NodeAddresses, _ machine: NodeDescription) throws {
        var random = SystemRandomNumberGenerator()
        let now = Clock.wallTime
        let clusterID = ClusterID(using: &random)
        let nodeID = NodeID(using: &random)
        let raftID = UInt64.random(in: 1 ... .max, using: &random)
        let dataPathPort = request.dataPathPort ?? Founding.dataPathPort
        guard dataPathPort >= 1024 else {
            throw Failure(.invalidArgument, "data path port \(dataPathPort) is not in 1024–65535")
        }
        let pools = request.addressPools.isEmpty ? AddressPools.standard : request.addressPools
        let authority = try CertificateAuthority(generatingFor: clusterID, at: now)
        let joiner = try JoinerCredentials(at: now)
        let certificate = try authority.issue(
            joiner.certificate.publicKey, to: PeerIdentity(node: nodeID, role: .manager, cluster: clusterID),
            validity: request.spec.certificateValidity, at: now)
        credentials = try Credentials(certificate: certificate, key: joiner.key, roots: [authority.certificate])
        keys = NodeKeys(privateKeyPEM: try joiner.keyPEM(), using: &random)
        membership = NodeMembership(
            listenAddress: addresses.listen, advertiseAddress: addresses.advertise, dataPathAddress: addresses.dataPath,
            dataPathPort: dataPathPort, raftID: raftID, managers: [], peers: [:])
        lock = request.locksManagers ? UnlockKey(using: &random) : nil
        let cluster = Cluster(
            id: clusterID, spec: request.spec,
            authority: Authority(rootCertificate: try authority.certificatePEM(), signingKey: try authority.keyPEM()),
            tokens: JoinTokens(using: &random), addressPools: pools,
            subnetPrefixLength: request.subnetPrefixLength ?? Founding.subnetPrefixLength, dataPathPort: dataPathPort,
            unlockKey: lock)
        let node = Node(
            id: nodeID, spec: NodeSpec(role: .manager, availability: request.availability), description: machine,
            status: NodeStatus(state: .unknown, message: "first manager", since: now),
            manager: ManagerStatus(raftID: raftID, address: addresses.advertise))
        let ingress = Network(id: NetworkID(using: &random), spec: NetworkSpec(name: "ingress", isIngress: true))
        var tables = ClusterTables()
        let first = Transaction(
            [.create(.cluster(cluster)), .create(.node(node)), .create(.network(ingress))], time: now)
        if case .failure(let refusal) = tables.apply(first, at: 1) { throw Failure(refusal) }
        self.tables = tables
    }

    private static let dataPathPort: UInt16 = 4789
    private static let subnetPrefixLength: UInt8 = 24
}
