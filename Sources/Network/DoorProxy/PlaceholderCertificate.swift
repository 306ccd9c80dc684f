import ClusterModel
import Crypto
import FoundationEssentials
import SwiftASN1
import X509

/// A self-signed certificate for hosts that wait for their first one. A CDN that redirects all HTTP fetches their
/// challenge by HTTPS, which needs some certificate. Nothing else is served with it.
enum PlaceholderCertificate {
    /// It is outside the configuration's folder, so that a restart of swarmd causes no reload.
    static let file = "placeholder.pem"
    /// RFC 5280's time for "no expiry", the end of the year 9999.
    private static let endSeconds = 253_402_300_799.0

    /// Returns a new certificate and its key, in PEM.
    static func generate() throws -> String {
        let secret = P256.Signing.PrivateKey()
        let key = Certificate.PrivateKey(secret)
        let name = try DistinguishedName { CommonName("This host is waiting for its certificate") }
        let certificate = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: key.publicKey,
            notValidBefore: Date(timeIntervalSince1970: 0), notValidAfter: Date(timeIntervalSince1970: endSeconds),
            issuer: name, subject: name,
            extensions: try Certificate.Extensions { Critical(BasicConstraints.notCertificateAuthority) },
            issuerPrivateKey: key)
        return try certificate.serializeAsPEM().pemString + "\n" + secret.pemRepresentation + "\n"
    }
}

extension ProxyPlan {
    /// The hosts that get the ``PlaceholderCertificate``, sorted. HAProxy serves a host with its wildcard's, if any.
    var placeholderHosts: [HostName] {
        let certified = certificates.compactMapValues { $0 }
        return challengedHosts.filter { host in
            !host.isWildcard && certified[host] == nil && certified[host.coveringWildcard ?? host] == nil
        }.sorted()
    }
}
