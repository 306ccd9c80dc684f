public import ClusterModel
import Crypto
import FoundationEssentials
public import Primitives
import SwiftASN1
import X509

extension IssuedChain {
    /// Browsers ask their user again for each new certificate, so it lasts ten years.
    private static let selfSignedSeconds: Double = 3650 * 86_400
    /// A certificate is valid from a day earlier, for clients whose clock is late.
    private static let backdatedSeconds: Double = 86_400

    /// A self-signed certificate with a new key.
    public static func selfSigned(for host: HostName, at now: Timestamp) throws -> IssuedChain {
        let secret = ACMEKey()
        let key = Certificate.PrivateKey(secret.key)
        let name = try DistinguishedName { CommonName("Self-signed by Swarm") }
        let address: GeneralName? = IPv4Address(host.description).map {
            .ipAddress(ASN1OctetString(contentBytes: $0.bytes[...]))
        }
        let start = Date(timeIntervalSince1970: Double((now - Timestamp.zero).components.seconds))
        let certificate = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: key.publicKey, notValidBefore: start - backdatedSeconds,
            notValidAfter: start + selfSignedSeconds, issuer: name, subject: name,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.notCertificateAuthority)
                SubjectAlternativeNames([address ?? .dnsName(host.description)])
                try ExtendedKeyUsage([.serverAuth])
            }, issuerPrivateKey: key)
        return IssuedChain(certificate, documents: [try certificate.serializeAsPEM()], key: secret)
    }
}
