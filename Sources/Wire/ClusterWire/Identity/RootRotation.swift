public import ClusterModel
internal import Crypto
public import Primitives
import SwiftASN1
public import X509

extension Authority {
    /// Returns the authority with a new root. The previous root stays trusted until ``settled()``.
    ///
    /// - Parameters:
    ///   - own: certificate and key, PEM, to use instead of generated ones.
    /// - Throws: ``Failure``: `resourceExhausted` when too many roots are trusted already, `invalidArgument` for a
    ///   certificate that cannot be the cluster's root.
    public func rotated(
        for cluster: ClusterID, own: (certificate: String, key: String)? = nil, at now: Timestamp
    ) async throws -> Authority {
        guard earlier.count + 2 <= IdentityLimits.trustedRoots else {
            throw Failure(
                .resourceExhausted,
                "\(earlier.count + 1) roots are trusted already, the limit is \(IdentityLimits.trustedRoots): start the "
                    + "nodes that earlier rotations wait for, or remove them with \(Remedy.removeNode)")
        }
        let newest =
            try own.map { try Authority.check($0, at: now) } ?? CertificateAuthority(generatingFor: cluster, at: now)
        if let refusal = try await newest.refusalOfNodes(in: cluster, at: now) { throw Authority.unfit(refusal) }
        let before = [EarlierRoot(certificate: rootCertificate, signingKey: signingKey, crossSigned: "")]
        var rotated = Authority(
            rootCertificate: try newest.certificatePEM(), signingKey: try newest.keyPEM(), earlier: earlier + before)
        guard rotated.rootCertificate != rootCertificate,
            !earlier.contains(where: {
                $0.certificate == rotated.rootCertificate
            })
        else { throw Failure(.invalidArgument, "this certificate is a root of the cluster already") }
        for index in rotated.earlier.indices {
            let root = rotated.earlier[index]
            let authority = try CertificateAuthority(certificatePEM: root.certificate, keyPEM: root.signingKey)
            rotated.earlier[index].crossSigned = try authority.crossSign(newest).pem()
        }
        rotated.trustDigest = try rotated.digest()
        return rotated
    }

    /// Returns the authority with only the newest root, for when every node has a certificate issued by it.
    public func settled() throws -> Authority {
        var settled = Authority(rootCertificate: rootCertificate, signingKey: signingKey)
        settled.trustDigest = try settled.digest()
        return settled
    }

    /// The issuer information that a node reports once its certificate is issued by the newest root.
    public func issuer() throws -> CertificateInfo {
        let root = try Certificate(pemEncoded: rootCertificate)
        return CertificateInfo(
            issuerSubject: try root.subject.derBytes(), issuerPublicKey: try root.publicKey.derBytes(),
            trustDigest: trustDigest)
    }

    /// The digest that a join token pins: that of the root which all nodes trust.
    public func tokenDigest() throws -> String { try Certificate(pemEncoded: commonRoot).tokenDigest() }

    private func digest() throws -> [UInt8] {
        try Certificate.digest(of: try trusted.map { try Certificate(pemEncoded: $0) })
    }

    private static func unfit(_ why: String) -> Failure {
        Failure(.invalidArgument, "this cannot be the cluster's root certificate: \(why)")
    }

    /// Validates an operator-supplied root.
    private static func check(
        _ own: (certificate: String, key: String), at now: Timestamp
    ) throws -> CertificateAuthority {
        let authority: CertificateAuthority
        do {
            authority = try CertificateAuthority(certificatePEM: own.certificate, keyPEM: own.key)
        } catch { throw unfit("certificate or key is not readable PEM (\(error))") }
        let root = authority.certificate
        guard authority.holdsItsKey else { throw unfit("the key does not match the certificate") }
        guard root.isSelfSigned else { throw unfit("it is not self-signed") }
        guard case .isCertificateAuthority(let length)? = try root.extensions.basicConstraints, length != 0 else {
            throw unfit("its basic constraints must have CA:TRUE, and no path length or one of at least 1")
        }
        if let usage = try root.extensions.keyUsage, !usage.keyCertSign {
            throw unfit("its key usage does not include keyCertSign")
        }
        if let problem = root.validityProblem(at: now) {
            throw unfit(problem.text("it", "this manager's clock", now: now))
        }
        let end = Timestamp(root.notValidAfter)
        guard end >= now + IdentityLimits.shortestOwnRoot else {
            throw unfit(
                "it expires on \(end.rfc3339), and no node could connect after that; "
                    + "it must be valid for a year or more"
            )
        }
        return authority
    }
}

extension CertificateAuthority {
    /// The reason why members that trust only this root would reject node certificates issued by it; nil if they accept
    /// them.
    ///
    /// Verifies a test certificate, because a rotation to a root that fails this check cannot be undone.
    func refusalOfNodes(in cluster: ClusterID, at now: Timestamp) async throws -> String? {
        let node = PeerIdentity(node: NodeID(value: 1), role: .manager, cluster: cluster)
        let trial = try issue(
            JoinerCredentials(at: now).certificate.publicKey, to: node, validity: IdentityLimits.joinerValidity, at: now
        )
        let members = PeerVerification.members(roots: [certificate], cluster: cluster)
        guard await members.refusal(of: trial, rest: [certificate], at: now) != nil else { return nil }
        if certificate.extensions[oid: .X509ExtensionID.nameConstraints] != nil {
            return
                "its name constraints exclude the certificates of nodes, which are named by node ids; use one without them"
        }
        let critical = certificate.extensions.filter(\.critical).map { "\($0.oid)" }.joined(separator: ", ")
        return "nodes would refuse each other's certificates under it; its critical extensions are \(critical)"
    }
}

extension Credentials {
    /// The information that the node reports about its certificate.
    public func info() throws -> CertificateInfo {
        return CertificateInfo(
            issuerSubject: try certificate.issuer.derBytes(), issuerPublicKey: try issuer?.publicKey.derBytes() ?? [],
            trustDigest: trustDigest,
            expiresAt: Timestamp(certificate.notValidAfter))
    }
}

extension Certificate {
    /// SHA-256 over the certificates, independent of their order.
    static func digest(of certificates: [Certificate]) throws -> [UInt8] {
        var hash = SHA256()
        for der in try certificates.map({ try $0.derBytes() }).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            hash.update(data: der)
        }
        return Array(hash.finalize())
    }
}

extension DistinguishedName {
    func derBytes() throws -> [UInt8] {
        var serializer = DER.Serializer()
        try serializer.serialize(self)
        return serializer.serializedBytes
    }
}

extension Certificate.PublicKey {
    func derBytes() throws -> [UInt8] { try serializeAsPEM().derBytes }
}

extension Cluster {
    /// Issues a node certificate from the newest root, with the validity period from the cluster's settings.
    public func issue(
        _ key: Certificate.PublicKey, to identity: PeerIdentity, at now: Timestamp
    ) throws -> Certificate {
        let newest = try CertificateAuthority(
            certificatePEM: authority.rootCertificate, keyPEM: authority.signingKey)
        return try newest.issue(key, to: identity, validity: spec.certificateValidity, at: now)
    }
}
