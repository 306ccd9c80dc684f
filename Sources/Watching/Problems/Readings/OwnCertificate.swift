package import ClusterModel
package import ClusterState
import NIOSSL
package import Primitives

/// The certificate in the secret that a route names.
package struct OwnCertificate {
    private let secret: Secret
    private let chain: [NIOSSLCertificate]

    /// nil if the route names none, or the secret holds none.
    init?(of route: HTTPRoute, in tables: ClusterTables) {
        guard case .secret(let name) = route.certificate, let secret = tables.secret(named: name),
            let chain = try? NIOSSLCertificate.fromPEMBytes(secret.data), !chain.isEmpty
        else { return nil }
        (self.secret, self.chain) = (secret, chain)
    }

    var notAfter: Timestamp { chain[0].end }

    /// Why clients will refuse it for the host; nil if no reason is known.
    func fault(for host: HostName, now: Timestamp) -> String? {
        if notAfter < now {
            return "the certificate in the secret \(secret.name) expired on \(notAfter.rfc3339.prefix(10))"
        }
        if IPv4Address(host.description) != nil { return nil }
        let names = chain[0]._subjectAlternativeNames().filter { $0.nameType == .dnsName }
            .map { String(decoding: $0.contents, as: UTF8.self).lowercased() }
        if names.contains(host.description) || names.contains("*" + host.description.drop { $0 != "." }) { return nil }
        return "the certificate in the secret \(secret.name) is not for \(host)"
    }

    /// Refuses certificates that the proxy could not load.
    ///
    /// - Returns: warnings about those that clients will refuse.
    package static func check(_ spec: ServiceSpec, in tables: ClusterTables, now: Timestamp) throws(Failure) -> [String]
    {
        var warnings: [String] = []
        for route in spec.httpRoutes {
            guard case .secret(let name) = route.certificate else { continue }
            func refusal(_ reason: String) -> Failure {
                Failure(
                    .invalidArgument,
                    "the secret \(name) \(reason): it needs the chain and then the key, as `cat fullchain.pem privkey.pem` "
                        + "writes them")
            }
            guard let own = OwnCertificate(of: route, in: tables) else { throw refusal("holds no certificate") }
            guard let key = try? NIOSSLPrivateKey(bytes: own.secret.data, format: .pem) else {
                throw refusal("holds no key without a passphrase")
            }
            var tls = TLSConfiguration.makeServerConfiguration(
                certificateChain: own.chain.map { .certificate($0) }, privateKey: .privateKey(key))
            tls.trustRoots = .certificates([])
            guard (try? NIOSSLContext(configuration: tls)) != nil else {
                throw refusal("holds a key that does not belong to its first certificate")
            }
            for fault in route.claims.compactMap({ own.fault(for: $0.host, now: now) }) where !warnings.contains(fault)
            {
                warnings.append(fault)
            }
        }
        return warnings
    }
}

extension NIOSSLCertificate {
    var end: Timestamp {
        // A certificate that never expires has the year 9999, which a timestamp cannot hold.
        let (nanoseconds, overflows) = Int64(notValidAfter).multipliedReportingOverflow(by: 1_000_000_000)
        return Timestamp(nanoseconds: overflows ? .max : nanoseconds)
    }
}
