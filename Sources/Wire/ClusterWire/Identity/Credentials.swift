internal import Crypto
import FoundationEssentials
public import Primitives
import SwiftASN1
public import X509

/// A node's certificate and key, and the roots it trusts.
public struct Credentials: Sendable {
    public let certificate: Certificate
    public let roots: [Certificate]
    /// Cross-signed certificates, presented with the node's own. They let peers that trust only an older root verify a
    /// newer one.
    public let intermediates: [Certificate]
    public let identity: PeerIdentity
    /// Digest over the trusted roots and the intermediates. Managers compare it with their own to detect outdated
    /// nodes.
    public let trustDigest: [UInt8]
    /// The issuer of the node's certificate; nil if it is not among the roots and intermediates.
    let issuer: Certificate?
    private let key: Certificate.PrivateKey

    /// - Parameter roots: the trusted roots and the cross-signed certificates between them.
    /// - Throws: ``Failure`` when the certificate names no node of a cluster.
    public init(certificate: Certificate, key: Certificate.PrivateKey, roots: [Certificate]) throws {
        guard let identity = PeerIdentity(certificate) else { throw PeerIdentity.unnamed(certificate) }
        self.certificate = certificate
        self.identity = identity
        self.key = key
        self.roots = roots.filter(\.isSelfSigned)
        intermediates = roots.filter { !$0.isSelfSigned }
        trustDigest = try Certificate.digest(of: roots)
        issuer = (self.roots + intermediates).first {
            $0.subject == certificate.issuer && $0.publicKey.isValidSignature(certificate.signature, for: certificate)
        }
    }

    public init(certificatePEM: String, keyPEM: String, rootsPEM: [String]) throws {
        try self.init(
            certificate: Certificate(pemEncoded: certificatePEM), key: Certificate.PrivateKey(pemEncoded: keyPEM),
            roots: rootsPEM.map { try Certificate(pemEncoded: $0) })
    }

    public func certificatePEM() throws -> String { try certificate.serializeAsPEM().pemString }
    public func keyPEM() throws -> String { try key.serializeAsPEM().pemString }
    /// The roots, followed by the intermediates.
    public func rootsPEM() throws -> [String] { try (roots + intermediates).map { try $0.serializeAsPEM().pemString } }
}

extension Credentials {
    /// The midpoint of the certificate's validity period, when the node requests a new one.
    public var renewsAt: Timestamp {
        let begin = Timestamp(certificate.notValidBefore) + IdentityLimits.backdating
        let nanoseconds = Timestamp(certificate.notValidAfter).nanoseconds
        return Timestamp(nanoseconds: begin.nanoseconds + (nanoseconds - begin.nanoseconds) / 2)
    }
}

extension Credentials {
    /// Expiry of the issuer of this node's certificate. Peers reject the node after that.
    public var rootEnd: Timestamp? { issuer?.validity.end }

    /// A warning that tells the operator to rotate the root; nil until ``IdentityLimits/rootNotice`` before its expiry.
    public func rootWarning(at now: Timestamp) -> String? {
        guard let end = rootEnd, end < now + IdentityLimits.rootNotice else { return nil }
        return
            "the cluster's root certificate ends at \(end.rfc3339), and no node can connect after that: start all nodes and "
            + "replace it with \(Remedy.rotateAuthority) on a manager"
    }
}

extension Timestamp {
    /// Certificate dates are whole seconds up to the year 9999. `Timestamp` ends in 2262, so later dates are clamped.
    init(_ date: Date) { self = Timestamp(nanoseconds: 0) + .seconds(Int64(date.timeIntervalSince1970)) }
}

/// A key with a self-signed certificate. It only proves possession of the key while joining.
public struct JoinerCredentials: Sendable {
    public let certificate: Certificate
    public let key: Certificate.PrivateKey

    /// Reuses a member's certificate and key, for a connection that trusts a token's root instead of the member's
    /// roots.
    public init(_ member: Credentials) throws {
        certificate = member.certificate
        key = try Certificate.PrivateKey(pemEncoded: member.keyPEM())
    }

    public init(at now: Timestamp) throws { try self.init(Certificate.PrivateKey(P256.Signing.PrivateKey()), at: now) }

    /// Creates a self-signed certificate for an existing key.
    public init(keyPEM: String, at now: Timestamp) throws {
        try self.init(Certificate.PrivateKey(pemEncoded: keyPEM), at: now)
    }

    private init(_ key: Certificate.PrivateKey, at now: Timestamp) throws {
        let name = try DistinguishedName { CommonName("swarm-joiner") }
        certificate = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: key.publicKey,
            notValidBefore: Date(now - IdentityLimits.backdating),
            notValidAfter: Date(now + IdentityLimits.joinerValidity), issuer: name, subject: name,
            signatureAlgorithm: .ecdsaWithSHA256, extensions: Certificate.Extensions(), issuerPrivateKey: key)
        self.key = key
    }
}

extension JoinerCredentials {
    public func certificatePEM() throws -> String { try certificate.serializeAsPEM().pemString }
    public func keyPEM() throws -> String { try key.serializeAsPEM().pemString }
}

extension Certificate {
    public func pem() throws -> String { try serializeAsPEM().pemString }
}
