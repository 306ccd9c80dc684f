import AsyncHTTPClient
import LinuxSystem
import NIOCore
package import NIOSSL
import Synchronization

/// The PEM files for mutual TLS with a daemon.
package struct ClientCertificates: Hashable, Sendable {
    /// Only a context may lack files. Without this one, the system's authorities are trusted.
    package var authority: String?
    package var certificate: String?
    package var key: String?
    /// `SkipTLSVerify` of a context that Docker created.
    package var skipsVerification = false

    package init(
        authority: String? = nil, certificate: String? = nil, key: String? = nil, skipsVerification: Bool = false
    ) {
        (self.authority, self.certificate, self.key) = (authority, certificate, key)
        self.skipsVerification = skipsVerification
    }

    /// Finds the files as `docker` does: from the three options, or in a directory with ca.pem, cert.pem and key.pem.
    ///
    /// - Returns: nil where neither is given.
    package static func find(
        authority: String?, certificate: String?, key: String?, environment: [String: String]
    ) throws -> ClientCertificates? {
        let folder = [environment["SWARM_CERT_PATH"], environment["DOCKER_CERT_PATH"]].compactMap { $0 }
            .first { !$0.isEmpty }
        let given = [authority, certificate, key].compactMap { $0 }
        if given.isEmpty, folder == nil { return nil }
        func path(_ option: String?, _ name: String) throws -> String {
            if let option { return option }
            guard let folder else {
                throw CommandFailure("--tlscacert, --tlscert and --tlskey must be used together")
            }
            return folder + "/" + name
        }
        return ClientCertificates(
            authority: try path(authority, "ca.pem"), certificate: try path(certificate, "cert.pem"),
            key: try path(key, "key.pem"))
    }

    package func tls() throws -> TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        if skipsVerification { configuration.certificateVerification = .none }
        if let authority {
            configuration.trustRoots = .file(
                try read(authority, "certificates") { bytes in
                    try TrustedAuthorities.file(NIOSSLCertificate.fromPEMBytes(bytes)) {
                        (try $0.toDERBytes(), $0.notValidAfter)
                    }
                })
        }
        if certificate == nil, key == nil { return configuration }
        guard let certificate, let key else {
            throw CommandFailure("a client certificate and its key must be used together: --tlscert and --tlskey")
        }
        configuration.certificateChain = try read(certificate, "certificates") {
            try NIOSSLCertificate.fromPEMBytes($0).map { .certificate($0) }
        }
        configuration.privateKey = .privateKey(
            try read(key, "a key") { try NIOSSLPrivateKey(bytes: $0, format: .pem) })
        return configuration
    }

    private func read<Value>(_ path: String, _ what: String, _ body: ([UInt8]) throws -> Value) throws -> Value {
        do {
            let bytes = try InputFile.bytes(path, limit: ClientLimits.keyFileBytes)
            if bytes.isEmpty { throw CommandFailure("it is empty") }
            return try body(bytes)
        } catch {
            throw CommandFailure("cannot read \(what) in PEM from \(path): \(error)")
        }
    }
}

/// One HTTP client for each set of certificates; they live until the process ends.
enum HTTPClients {
    private static let clients = Mutex<[ClientCertificates?: HTTPClient]>([:])

    static func client(_ certificates: ClientCertificates?) throws -> HTTPClient {
        // One lock for lookup and creation: a second client would be released without a shutdown.
        try clients.withLock { clients in
            let client = try clients[certificates] ?? makeClient(certificates)
            clients[certificates] = client
            return client
        }
    }

    private static func makeClient(_ certificates: ClientCertificates?) throws -> HTTPClient {
        var configuration = HTTPClient.Configuration()
        configuration.tlsConfiguration = try certificates?.tls()
        configuration.timeout.connect = .seconds(ClientLimits.connectSeconds)
        // Fail at once if the daemon is not listening; retrying is up to the user.
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = ClientLimits.connections
        return HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
    }
}
