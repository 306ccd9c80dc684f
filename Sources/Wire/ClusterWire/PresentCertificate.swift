internal import NIOCertificateReloading
internal import NIOSSL

/// Supplies the node's current certificate at each handshake, so that a renewal needs no new listener.
struct PresentCertificate: CertificateReloader {
    let credentials: CredentialStore

    /// The empty override keeps the listener's initial certificate. It is only a fallback: credentials that were parsed
    /// from PEM always serialize again.
    var sslContextConfigurationOverride: NIOSSLContextConfigurationOverride {
        credentials.presentation ?? NIOSSLContextConfigurationOverride()
    }
}

extension Credentials {
    /// The key and certificate chain for handshakes. The chain includes the roots, so that a joiner can compare their
    /// digests with the token's.
    func presentation() throws -> NIOSSLContextConfigurationOverride {
        var override = NIOSSLContextConfigurationOverride()
        let chain = [try certificatePEM()] + (try rootsPEM())
        override.certificateChain = try chain.flatMap {
            try NIOSSLCertificate.fromPEMBytes(Array($0.utf8)).map(NIOSSLCertificateSource.certificate)
        }
        override.privateKey = .privateKey(try NIOSSLPrivateKey(bytes: Array(try keyPEM().utf8), format: .pem))
        return override
    }
}
