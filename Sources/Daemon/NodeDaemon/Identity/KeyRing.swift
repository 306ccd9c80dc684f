import ClusterModel
import ClusterWire
import DurableLog
import Primitives
import Synchronization

/// The node's keys in memory, and their file, which is encrypted according to the cluster's autolock setting.
final class KeyRing: Sendable {
    private struct State {
        /// The unlock key that encrypts the file; nil if the file is not encrypted.
        var lock: UnlockKey?
        var version: UInt64
    }

    let keys: NodeKeys
    private let node: NodeID
    private let folder: StateFolder
    private let state: Mutex<State>

    /// - Parameter version: the version of the cluster settings that the file was written for.
    init(_ keys: NodeKeys, lock: UnlockKey? = nil, version: UInt64 = 0, node: NodeID, folder: StateFolder) {
        self.keys = keys
        self.node = node
        self.folder = folder
        state = Mutex(State(lock: lock, version: version))
    }

    /// The encryption for the log, with a nonce prefix unique to this opening.
    func logSealing() throws(Failure) -> LogSealing {
        guard let key = LogKey(keys.logKey) else {
            throw Failure(.dataLoss, "the log's key has \(keys.logKey.count) bytes")
        }
        return LogSealing(key: key, salt: UInt128.random(in: .min ... .max))
    }

    /// Writes the file for the first time.
    ///
    /// - Parameter lock: the unlock key that the cluster settings will have, so that the keys are never stored
    ///   unencrypted.
    func save(lock: UnlockKey?) throws {
        try state.withLock { state in
            try write(lock: lock, version: state.version)
            state.lock = lock
        }
    }

    /// Encrypts or decrypts the file to match the cluster settings. Settings older than the file's are ignored, because
    /// a starting manager replays its history.
    ///
    /// - Returns: whether the file changed.
    @discardableResult
    func follow(_ cluster: Cluster) throws -> Bool {
        try state.withLock { state in
            guard cluster.meta.version >= state.version, cluster.unlockKey != state.lock else { return false }
            try write(lock: cluster.unlockKey, version: cluster.meta.version)
            state = State(lock: cluster.unlockKey, version: cluster.meta.version)
            return true
        }
    }

    /// Removes the file's encryption. A worker stores no cluster state, and must start unattended.
    func release() throws {
        try state.withLock { state in
            guard state.lock != nil else { return }
            try write(lock: nil, version: state.version)
            state.lock = nil
        }
    }

    private func write(lock: UnlockKey?, version: UInt64) throws {
        var random = SystemRandomNumberGenerator()
        let file =
            try lock.map { try KeyFile(locking: keys, with: $0, of: node, version: version, using: &random) }
            ?? KeyFile(keys, version: version)
        try folder.write(file.text, to: StateFolder.keyFile)
    }
}

/// A node whose keys are locked. Its containers keep running, but it does not participate in the cluster.
struct LockedNode: Sendable {
    let membership: NodeMembership
    let identity: PeerIdentity
    let certificatePEM: String
    let rootsPEM: [String]
    let sealedKeys: [UInt8]
    let version: UInt64
    let folder: StateFolder

    /// - Throws: ``Failure`` `unauthenticated` for a wrong key.
    func unlock(with key: UnlockKey) throws -> (Credentials, KeyRing) {
        guard let keys = KeyFile.unlock(sealedKeys, with: key, of: identity.node) else {
            throw Failure(
                .unauthenticated,
                "invalid key: it does not unlock this node; \(Remedy.showUnlockKey) prints the present one on another "
                    + "manager, and a node that was off while it was rotated needs the one before")
        }
        let credentials = try Credentials(
            certificatePEM: certificatePEM, keyPEM: keys.privateKeyPEM, rootsPEM: rootsPEM)
        return (credentials, KeyRing(keys, lock: key, version: version, node: identity.node, folder: folder))
    }
}
