import ClusterModel
import ClusterState
import ClusterWire
import LinuxSystem
import ManagerNode
import Orchestration
import Primitives
import Recovering
import X509

/// A cluster restored from a backup, with this machine as its only manager.
struct Restoring {
    let admitted: Admitted
    /// The cluster's initial state.
    var tables: ClusterTables

    /// - Throws: ``Failure`` if a manager cannot start from the backup's state.
    init(_ backup: ClusterTables, _ addresses: NodeAddresses, _ machine: NodeDescription, volumes: [NodeVolume] = [])
        throws
    {
        guard let cluster = backup.cluster else {
            throw Failure(.dataLoss, "the backup holds no settings of a cluster")
        }
        var random = SystemRandomNumberGenerator()
        let now = Clock.wallTime
        let id = NodeID(using: &random)
        let raftID = UInt64.random(in: 1 ... .max, using: &random)
        let former = backup.nodes.sorted.filter { $0.hostname == machine.hostname }.max {
            $0.meta.createdAt < $1.meta.createdAt
        }
        let host = try HostPort.split(addresses.advertise).0
        let node = Node(
            id: id, spec: NodeSpec(labels: former?.spec.labels ?? [:], role: .manager), description: machine,
            status: NodeStatus(state: .unknown, message: "begins again from a backup", address: host, since: now),
            manager: ManagerStatus(raftID: raftID, address: addresses.advertise))
        tables = try SoleManager(backup).successor(staying: node, volumes: volumes, at: now)
        try tables.closeOverlay(to: SoleManager(backup).lost(besides: nil).map(\.id), at: now)
        let joiner = try JoinerCredentials(at: now)
        let certificate = try cluster.issue(
            joiner.certificate.publicKey, to: PeerIdentity(node: id, role: .manager, cluster: cluster.id), at: now)
        admitted = Admitted(
            membership: NodeMembership(
                listenAddress: addresses.listen, advertiseAddress: addresses.advertise,
                dataPathAddress: addresses.dataPath, dataPathPort: cluster.dataPathPort, raftID: raftID,
                managers: [], peers: [:]),
            credentials: try Credentials(
                certificatePEM: certificate.pem(), keyPEM: joiner.keyPEM(), rootsPEM: cluster.authority.trusted),
            keys: NodeKeys(privateKeyPEM: try joiner.keyPEM(), using: &random), lock: cluster.unlockKey)
    }
}
