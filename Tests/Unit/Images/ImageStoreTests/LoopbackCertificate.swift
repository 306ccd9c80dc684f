import NIOSSL

/// A self-signed certificate for test servers on loopback.
enum LoopbackCertificate {
    /// - Parameter asksClients: requires clients to present this same certificate.
    static func context(asksClients: Bool = false) throws -> NIOSSLContext {
        let own = try NIOSSLCertificate(bytes: Array(certificate.utf8), format: .pem)
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: [.certificate(own)],
            privateKey: .privateKey(try NIOSSLPrivateKey(bytes: Array(key.utf8), format: .pem)))
        if asksClients {
            configuration.trustRoots = .certificates([own])
            configuration.certificateVerification = .noHostnameVerification
        }
        return try NIOSSLContext(configuration: configuration)
    }

    static let certificate = """
        -----BEGIN CERTIFICATE-----
        MIIBfzCCASWgAwIBAgIUMcKfRI0aDhu5bneB0chT6TmAQuIwCgYIKoZIzj0EAwIw
        FDESMBAGA1UEAwwJMTI3LjAuMC4xMCAXDTI2MTIyMTEzNDY0OVoYDzIxMjYxMTI3
        MTM0NjQ5WjAUMRIwEAYDVQQDDAkxMjcuMC4wLjEwWTATBgcqhkjOPQIBBggqhkjO
        PQMBBwNCAAQIMPdMbmI+Zj1FSsLvG8b0WFIWQn37px0I5F+HvWWE3H/m0gn6v7Yb
        IniUA82tNvYG0EH1O0MN0Thaj5cpwyDFo1MwUTAdBgNVHQ4EFgQUr1Kwnbsu6ZbQ
        mXifN6j31cGoVfIwHwYDVR0jBBgwFoAUr1Kwnbsu6ZbQmXifN6j31cGoVfIwDwYD
        VR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiEAoRIqAk+1EHitHoMMXVUn
        2P4/Jf3/WV6rSZa0BkrRSxQCIFNO3PO/xdrqVvR0Dp8TDCcL1wGjabBuqa9TSfy0
        SeRL
        -----END CERTIFICATE-----
        """

    static let key = """
        -----BEGIN PRIVATE KEY-----
        MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgnzvVGBO+GNGhViom
        nK2ja7aUhHDc3ZMemI4eiS+XzZShRANCAAQIMPdMbmI+Zj1FSsLvG8b0WFIWQn37
        px0I5F+HvWWE3H/m0gn6v7YbIniUA82tNvYG0EH1O0MN0Thaj5cpwyDF
        -----END PRIVATE KEY-----
        """
}
