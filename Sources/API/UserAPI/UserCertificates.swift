package import ClusterModel
import Crypto
import EngineCore
import FoundationEssentials
package import NIOSSL
import Primitives
import SwiftASN1
import X509

/// Certificates of the users' authority. They all last as long as the authority: the state decides who is admitted.
extension UserAuthority {
    init(generatingFor cluster: ClusterID, at now: Timestamp) throws {
        let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        let name = try DistinguishedName {
            OrganizationName(cluster.description)
            CommonName("swarm-users")
        }
        let root = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: key.publicKey,
            notValidBefore: UserAuthority.date(now - UserLimits.backdating),
            notValidAfter: UserAuthority.date(now + UserLimits.authorityValidity), issuer: name, subject: name,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: 0))
                Critical(KeyUsage(keyCertSign: true))
                SubjectKeyIdentifier(hash: key.publicKey)
            },
            issuerPrivateKey: key)
        self.init(certificate: try root.serializeAsPEM().pemString, signingKey: try key.serializeAsPEM().pemString)
    }

    private static func date(_ time: Timestamp) -> Date {
        Date(timeIntervalSince1970: Double(time.nanoseconds / 1_000_000_000))
    }

    /// - Returns: PEM. It is not valid for a server, so no user can pose as a manager.
    func certify(_ key: P256.Signing.PublicKey, of user: String) throws -> String {
        try issue(key, name: user, usage: .clientAuth, hosts: [])
    }

    /// The settings of a manager's listener, with a new key that is never stored.
    package func serverContext(hosts: [String]) throws -> NIOSSLContext {
        let key = P256.Signing.PrivateKey()
        let own = try issue(key.publicKey, name: "swarm manager", usage: .serverAuth, hosts: hosts)
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: try NIOSSLCertificate.fromPEMBytes(Array(own.utf8)).map { .certificate($0) },
            privateKey: .privateKey(try NIOSSLPrivateKey(bytes: Array(key.pemRepresentation.utf8), format: .pem)))
        configuration.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(Array(certificate.utf8)))
        // A client without a certificate can only enrol.
        configuration.certificateVerification = .optionalVerification
        configuration.minimumTLSVersion = .tlsv12
        configuration.applicationProtocols = ["http/1.1"]
        return try NIOSSLContext(configuration: configuration)
    }

    private func issue(
        _ key: P256.Signing.PublicKey, name: String, usage: ExtendedKeyUsage.Usage, hosts: [String]
    ) throws -> String {
        let root = try Certificate(pemEncoded: certificate)
        let names = hosts.map { host -> GeneralName in
            guard let bytes = IPv4Address(host)?.bytes ?? IPv6Address(host)?.bytes else { return .dnsName(host) }
            return .ipAddress(ASN1OctetString(contentBytes: bytes[...]))
        }
        return try Certificate(
            version: .v3, serialNumber: .init(), publicKey: Certificate.PublicKey(key),
            notValidBefore: root.notValidBefore, notValidAfter: root.notValidAfter, issuer: root.subject,
            subject: try DistinguishedName { CommonName(name) },
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.notCertificateAuthority)
                Critical(KeyUsage(digitalSignature: true))
                try ExtendedKeyUsage([usage])
                AuthorityKeyIdentifier(keyIdentifier: SubjectKeyIdentifier(hash: root.publicKey).keyIdentifier)
                if !names.isEmpty { SubjectAlternativeNames(names) }
            },
            issuerPrivateKey: try Certificate.PrivateKey(pemEncoded: signingKey)
        ).serializeAsPEM().pemString
    }
}

extension NIOSSLCertificate {
    /// The ``UserKey/digest`` of its key.
    package func keyDigest() throws -> [UInt8] { UserSecret.digest(of: try extractPublicKey().toSPKIBytes()) }

    /// Such as `CN=admin`. No user can have such a name.
    package var subjectText: String {
        guard let subject = try? Certificate(derEncoded: try toDERBytes()).subject, !subject.isEmpty else {
            return "a certificate"
        }
        return subject.description.shortened(toScalars: UserLimits.commentScalars)
    }
}
