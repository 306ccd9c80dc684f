import ClusterModel
import ClusterWire
import Glibc
import LinuxSystem
import Logging
import Primitives
import X509

@testable import NodeDaemon

/// A directory that is removed when the test ends.
final class TemporaryFolder: Sendable {
    let path: String

    init() throws {
        var template = Array("/tmp/node-daemon-XXXXXX".utf8CString)
        guard let made = mkdtemp(&template) else { throw Errno.current }
        path = String(cString: made)
    }

    deinit { try? File.removeTree(path) }

    func make(_ name: String) throws { try File.createFolders("\(path)/\(name)") }
    func write(_ text: String, to name: String) throws {
        try File.replace("\(path)/\(name)", with: Array(text.utf8), mode: 0o600, isDurable: false)
    }
    func moveAway(_ name: String) throws {
        if rename("\(path)/\(name)", "\(path)/\(name).away") != 0 { throw Errno.current }
    }
    func exists(_ name: String) -> Bool { File.exists("\(path)/\(name)") }
}

/// A cluster node and its CA.
struct TestMember {
    static let now = Timestamp(nanoseconds: 1_800_000_000_000_000_000)

    let authority: CertificateAuthority
    let credentials: Credentials
    let keys: NodeKeys

    init() throws {
        var random = SystemRandomNumberGenerator()
        let cluster = ClusterID(using: &random)
        authority = try CertificateAuthority(generatingFor: cluster, at: TestMember.now)
        let joiner = try JoinerCredentials(at: TestMember.now)
        let identity = PeerIdentity(node: NodeID(using: &random), role: .manager, cluster: cluster)
        credentials = try Credentials(
            certificate: try authority.issue(
                joiner.certificate.publicKey, to: identity, validity: .seconds(3600), at: TestMember.now),
            key: joiner.key, roots: [authority.certificate])
        keys = NodeKeys(privateKeyPEM: try joiner.keyPEM(), using: &random)
    }

    var identity: PeerIdentity { credentials.identity }

    /// Another certificate for the same key.
    func certificate(of identity: PeerIdentity? = nil, at now: Timestamp = TestMember.now) throws -> String {
        try authority.issue(
            credentials.certificate.publicKey, to: identity ?? self.identity, validity: .seconds(3600), at: now
        ).pem()
    }
}

extension NodeMembership {
    /// A manager at 10.0.0.1, on `eth0`.
    static var manager: NodeMembership {
        var membership = NodeMembership(
            listenAddress: "0.0.0.0:2377", advertiseAddress: "10.0.0.1:2377", dataPathAddress: "10.0.0.1",
            dataPathPort: 4789, raftID: 7, managers: ["10.0.0.1:2377", "10.0.0.2:2377"], peers: [8: "10.0.0.2:2377"])
        membership.interface = "eth0"
        membership.lineage = 5
        return membership
    }
}

extension [Interfaces.Address] {
    /// Parses entries of the form `NAME ADDRESS`.
    init(_ texts: String...) {
        self = texts.compactMap { text in
            let parts = text.split(separator: " ").map(String.init)
            return IPAddress(parts[1]).map { Interfaces.Address(name: parts[0], address: $0, prefixLength: 24) }
        }
    }
}

extension Logger {
    static let silent = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
}
