public import ClusterModel
public import GRPCCore
internal import GRPCNIOTransportHTTP2Posix
public import X509

/// The callers allowed for each method. A method that is not in the table is denied to all.
public enum AuthorizationTable {
    public enum Caller: Hashable, Sendable {
        /// A machine without a certificate from the cluster.
        case stranger
        /// A member whose certificate has expired. It may only request to rejoin.
        case lapsed
        /// A member whose certificate is not valid yet, because it was issued while a clock was ahead. It may rejoin,
        /// and also renew the certificate, which it could do anyway once that becomes valid.
        case early
        case worker
        /// A node with a manager's certificate that is a worker according to this node's state. That state may be
        /// stale, so such a node may still open links and send snapshots. Managers admit Raft peers by Raft id instead,
        /// so that one that lags still receives the others' messages.
        case demoted
        case manager
    }

    public static let callers: [String: Set<Caller>] = [
        "swarm.v1.Identity/Join": [.stranger, .lapsed, .early, .worker, .demoted, .manager],
        "swarm.v1.Identity/Renew": [.early, .worker, .demoted, .manager],
        "swarm.v1.Identity/TestAddress": [.manager],
        "swarm.v1.Dispatcher/Session": [.worker, .demoted, .manager],
        AuthorizationTable.link: [.demoted, .manager],
        AuthorizationTable.tunnel: [.manager],
        "swarm.v1.Raft/InstallSnapshot": [.demoted, .manager],
        "swarm.v1.Control/Leave": [.worker, .demoted, .manager],
        "swarm.v1.Control/FindNetwork": [.worker, .demoted, .manager],
        "swarm.v1.Control/Attach": [.worker, .demoted, .manager],
        "swarm.v1.Control/FindImage": [.worker, .demoted, .manager],
        "swarm.v1.Control/NeededImages": [.worker, .demoted, .manager],
        "swarm.v1.Control/NamedVolumes": [.worker, .demoted, .manager],
        "swarm.v1.Control/StoppedUsers": [.worker, .demoted, .manager],
        "swarm.v1.Control/Leases": [.worker, .demoted, .manager],
        "swarm.v1.Control/ActiveManagers": [.manager],
        "swarm.v1.Control/OutdatedDoors": [.manager],
        "swarm.v1.Switchboard/Attend": [.worker, .demoted, .manager],
        "swarm.v1.Switchboard/Reach": [.worker, .demoted, .manager],
        "swarm.v1.Images/Read": [.worker, .demoted, .manager],
        "swarm.v1.Images/Resolve": [.worker, .demoted, .manager],
        "swarm.v1.Agent/Logs": [.manager],
        "swarm.v1.Agent/Moved": [.manager],
        "swarm.v1.Volumes/Copy": [.worker, .demoted, .manager],
        "swarm.v1.Volumes/Renew": [.worker, .demoted, .manager],
        "swarm.v1.Volumes/Survey": [.manager],
        "swarm.v1.Volumes/Paths": [.manager],
        "swarm.v1.Volumes/Estimate": [.manager],
        "swarm.v1.Volumes/SurveyBinds": [.manager],
        "swarm.v1.Volumes/ReadBind": [.manager],
        "swarm.v1.Volumes/WriteBind": [.manager],
        "swarm.v1.Volumes/Backup": [.manager],
        "swarm.v1.Volumes/Restore": [.manager],
    ]

    /// Pseudo-methods for the table; links and tunnels are not gRPC calls.
    static let link = "swarm.v1.Link"
    static let tunnel = "swarm.v1.Tunnel"

    public static func allows(_ caller: Caller, method: String) -> Bool {
        callers[method]?.contains(caller) ?? false
    }
}

/// A certificate holder's status according to the current state, which may be newer than the certificate.
public enum Standing: Hashable, Sendable {
    /// `key` is the digest of the public key that the certificate must have; empty if unknown.
    case member(NodeRole, key: [UInt8] = [])
    /// The node has a manager's certificate but is no longer a manager.
    case demoted(key: [UInt8] = [])
    /// The node was removed, so its certificate is no longer accepted.
    case revoked
}

extension ServerContext {
    /// The calling member; nil for a non-member. The handshake has verified the certificate.
    public var peer: PeerIdentity? { peerCertificate.flatMap(CallingMember.init)?.node }

    /// The peer's certificate, as verified in this connection's handshake. nil for a resumed TLS session: it skips
    /// verification and the trusted roots may have changed since, so the peer counts as a non-member.
    public var peerCertificate: Certificate? {
        (transportSpecific as? HTTP2ServerTransport.Posix.Context)?.peerCertificateChain?.leaf
    }
}
