import ClusterWire
import Primitives

/// The node's identity as loaded from disk.
enum StoredIdentity {
    case none
    case open(NodeMembership, Credentials, KeyRing)
    /// An operator has to unlock the node first.
    case locked(LockedNode)
}

extension StateFolder {
    /// - Throws: ``Failure`` `dataLoss` naming what is damaged or missing.
    func loadIdentity() throws -> StoredIdentity {
        guard let text = try read("identity/node.conf") else { return .none }
        guard let certificate = try read("identity/node.pem"), let keys = try read(StateFolder.keyFile),
            let roots = try read("identity/roots.pem")
        else {
            throw Failure(
                .dataLoss,
                "\(path)/identity is incomplete: move it aside (the key of the log is in it), start swarmd, and join the cluster "
                    + "again as a new node, or \(Remedy.restoreState) where this was the only manager")
        }
        let pems = roots.split(separator: "-----END CERTIFICATE-----").filter { $0.contains("BEGIN") }
            .map { String($0) + "-----END CERTIFICATE-----\n" }
        let membership = try NodeMembership(parsing: text)
        let file = try KeyFile(parsing: keys, path: "\(path)/\(StateFolder.keyFile)")
        switch file.content {
        case .open(let keys):
            let credentials = try Credentials(
                certificatePEM: certificate, keyPEM: keys.privateKeyPEM, rootsPEM: pems)
            let ring = KeyRing(keys, version: file.version, node: credentials.identity.node, folder: self)
            return .open(membership, credentials, ring)
        case .locked(let sealed):
            let identity = try PeerIdentity(certificatePEM: certificate)
            return .locked(
                LockedNode(
                    membership: membership, identity: identity, certificatePEM: certificate, rootsPEM: pems,
                    sealedKeys: sealed, version: file.version, folder: self))
        }
    }

    static let keyFile = "identity/keys"

    /// Writes the membership last, because its file marks the node as joined.
    func save(_ membership: NodeMembership, _ credentials: Credentials) throws {
        try write(try credentials.certificatePEM(), to: "identity/node.pem")
        try write(try credentials.rootsPEM().joined(separator: "\n"), to: "identity/roots.pem")
        try write(membership.text, to: "identity/node.conf")
    }

    /// Removes the identity files, including `former.pem`, which version 0.2 writes.
    func forgetMembership() {
        for name in ["node.conf", "node.pem", "former.pem", "keys", "roots.pem"] { remove("identity/\(name)") }
    }
}
