public import ClusterModel
public import Primitives
import Sealing

/// A node's secrets: the key that encrypts its log, and the private key of its certificate.
public struct NodeKeys: Hashable, Sendable {
    /// ``logKeyBytes`` long.
    public var logKey: [UInt8]
    public var privateKeyPEM: String

    public static let logKeyBytes = 32

    /// Generates a new log key.
    public init(privateKeyPEM: String, using random: inout some RandomNumberGenerator) {
        self.privateKeyPEM = privateKeyPEM
        logKey = (0..<NodeKeys.logKeyBytes).map { _ in UInt8.random(in: .min ... .max, using: &random) }
    }

    fileprivate init?(encoded: [UInt8]) {
        guard encoded.count > NodeKeys.logKeyBytes else { return nil }
        logKey = Array(encoded[..<NodeKeys.logKeyBytes])
        privateKeyPEM = String(decoding: encoded[NodeKeys.logKeyBytes...], as: UTF8.self)
    }

    fileprivate var encoded: [UInt8] { logKey + Array(privateKeyPEM.utf8) }
}

/// The file with a node's keys, either in plaintext or encrypted with the cluster's unlock key.
public struct KeyFile: Hashable, Sendable {
    public enum Content: Hashable, Sendable {
        case open(NodeKeys)
        /// A nonce, the keys sealed with XChaCha20-Poly1305, a tag.
        case locked([UInt8])
    }

    public var content: Content
    /// Version of the cluster settings that determined whether and how the file is locked. Older settings are ignored.
    public var version: UInt64

    private static let magic = "swarm node keys 1"

    public init(_ keys: NodeKeys, version: UInt64 = 0) {
        content = .open(keys)
        self.version = version
    }

    /// Encrypts the keys with `key`.
    ///
    /// - Parameters:
    ///   - node: the owner of the keys. The file cannot be unlocked under another node id.
    ///   - random: must be cryptographically secure (`SystemRandomNumberGenerator`) outside of tests.
    public init(
        locking keys: NodeKeys, with key: UnlockKey, of node: NodeID, version: UInt64,
        using random: inout some RandomNumberGenerator
    ) throws(Failure) {
        guard Seal.isReady else { throw Failure(.internal, "libsodium cannot be used on this machine") }
        let nonce = (0..<Seal.nonceBytes).map { _ in UInt8.random(in: .min ... .max, using: &random) }
        let text = keys.encoded
        var sealed = text + [UInt8](repeating: 0, count: Seal.tagBytes)
        Seal.seal(
            &sealed, text: 0..<text.count, nonce: nonce, authenticating: Array(node.description.utf8),
            with: SecretBytes(copying: key.bytes))
        content = .locked(nonce + sealed)
        self.version = version
    }

    /// Decrypts the keys. Returns nil if `key` is wrong or the data was modified.
    public static func unlock(_ locked: [UInt8], with key: UnlockKey, of node: NodeID) -> NodeKeys? {
        guard Seal.isReady, locked.count > Seal.nonceBytes + Seal.tagBytes else { return nil }
        var bytes = Array(locked[Seal.nonceBytes...])
        let text = 0..<bytes.count - Seal.tagBytes
        let isOpen = Seal.open(
            &bytes, text: text, nonce: Array(locked[..<Seal.nonceBytes]), authenticating: Array(node.description.utf8),
            with: SecretBytes(copying: key.bytes))
        return isOpen ? NodeKeys(encoded: Array(bytes[text])) : nil
    }

    /// Three lines: the magic with "open" or "locked", the version, and the bytes in hexadecimal.
    public var text: String {
        let (state, bytes) =
            switch content {
            case .open(let keys): ("open", keys.encoded)
            case .locked(let sealed): ("locked", sealed)
            }
        return "\(KeyFile.magic) \(state)\n\(version)\n\(Hexadecimal.text(of: bytes))\n"
    }

    /// - Parameter path: used in error messages.
    /// - Throws: ``Failure`` naming the file: `dataLoss` if it is damaged, `failedPrecondition` for an unknown format
    ///   version.
    public init(parsing text: String, path: String) throws(Failure) {
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        if let first = lines.first, first.hasPrefix("swarm node keys "), !first.hasPrefix(KeyFile.magic + " ") {
            throw Failure(
                .failedPrecondition, "\(path) is \"\(first)\", this swarmd reads \"\(KeyFile.magic)\": upgrade it")
        }
        guard lines.count >= 3, let version = UInt64(lines[1]), let bytes = Hexadecimal.bytes(of: lines[2]) else {
            throw KeyFile.damage(path)
        }
        self.version = version
        switch lines[0] {
        case "\(KeyFile.magic) open":
            guard let keys = NodeKeys(encoded: bytes) else { throw KeyFile.damage(path) }
            content = .open(keys)
        case "\(KeyFile.magic) locked": content = .locked(bytes)
        default: throw KeyFile.damage(path)
        }
    }

    private static func damage(_ path: String) -> Failure {
        Failure(
            .dataLoss,
            "\(path) is damaged, and without its keys the node cannot take part: move that folder aside, start swarmd, and "
                + "join the cluster again as a new node, or \(Remedy.restoreState) where this was the only manager")
    }
}
