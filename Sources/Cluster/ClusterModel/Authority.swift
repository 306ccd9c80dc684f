public import Primitives

/// The cluster's certificate authority, PEM.
public struct Authority: Hashable, Sendable {
    /// The newest root, which signs certificates.
    public var rootCertificate: String
    public var signingKey: String
    /// Trusted until every node has a certificate of the newest root; oldest first.
    public var earlier: [EarlierRoot]
    /// SHA-256 over everything that nodes must trust and present; empty until the first rotation.
    public var trustDigest: [UInt8]

    public init(
        rootCertificate: String = "", signingKey: String = "", earlier: [EarlierRoot] = [], trustDigest: [UInt8] = []
    ) {
        self.rootCertificate = rootCertificate
        self.signingKey = signingKey
        self.earlier = earlier
        self.trustDigest = trustDigest
    }

    /// Whether nodes are still migrating to the newest root.
    public var isRotating: Bool { !earlier.isEmpty }

    /// The root that all nodes trust, including those that were offline. Join tokens pin it.
    public var commonRoot: String { earlier.first?.certificate ?? rootCertificate }

    /// The trust bundle of a node: the newest root, the earlier roots, then the cross-signed certificates.
    public var trusted: [String] { [rootCertificate] + earlier.map(\.certificate) + earlier.map(\.crossSigned) }
}

extension Authority: StructMessage {
    public static let blank = Authority()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "root_certificate", &rootCertificate)
        try coder.field(2, "signing_key", &signingKey)
        try coder.list(10, "earlier", &earlier)
        try coder.field(11, "trust_digest", &trustDigest)
    }
}

/// A root that a rotation is about to replace.
public struct EarlierRoot: Hashable, Sendable {
    public var certificate: String
    /// Kept to sign the key of each newer root.
    public var signingKey: String
    /// The newest root's key, signed by this root, so that a node that trusts only this root can verify the newest.
    public var crossSigned: String

    public init(certificate: String, signingKey: String, crossSigned: String) {
        self.certificate = certificate
        self.signingKey = signingKey
        self.crossSigned = crossSigned
    }
}

extension EarlierRoot: StructMessage {
    public static let blank = EarlierRoot(certificate: "", signingKey: "", crossSigned: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "certificate", &certificate)
        try coder.field(2, "signing_key", &signingKey)
        try coder.field(3, "cross_signed", &crossSigned)
    }
}

/// Describes the certificate that a node presents. Sent with its registration.
public struct CertificateInfo: Hashable, Sendable {
    /// DER of the issuer's name.
    public var issuerSubject: [UInt8]
    /// DER of the issuer's public key (SubjectPublicKeyInfo).
    public var issuerPublicKey: [UInt8]
    /// The node's current ``Authority/trustDigest``.
    public var trustDigest: [UInt8]
    public var expiresAt: Timestamp
    /// Digest of the certified key, as observed by the leader; empty until then.
    public var keyDigest: [UInt8]

    public init(
        issuerSubject: [UInt8] = [], issuerPublicKey: [UInt8] = [], trustDigest: [UInt8] = [],
        expiresAt: Timestamp = .zero, keyDigest: [UInt8] = []
    ) {
        self.keyDigest = keyDigest
        self.issuerSubject = issuerSubject
        self.issuerPublicKey = issuerPublicKey
        self.trustDigest = trustDigest
        self.expiresAt = expiresAt
    }
}

extension CertificateInfo: StructMessage {
    public static let blank = CertificateInfo()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "issuer_subject", &issuerSubject)
        try coder.field(2, "issuer_public_key", &issuerPublicKey)
        try coder.field(3, "trust_digest", &trustDigest)
        try coder.field(4, "expires_at", &expiresAt)
        try coder.field(30, "key_digest", &keyDigest)
    }
}
