import LinuxSystem
import NIOSSL
public import Primitives

/// The API's TCP listener. Uses mutual TLS and accepts only clients with a certificate from the given CA.
public struct SecureListener: Sendable {
    let host: String
    let port: Int
    let configuration: TLSConfiguration

    /// - Parameters:
    ///   - address: `HOST:PORT`.
    ///   - authority: PEM file of the authority that signs clients' certificates.
    ///   - certificate: PEM file of the daemon's certificate, followed by its chain.
    ///   - key: PEM file of the certificate's key.
    /// - Throws: ``Failure`` `invalidArgument` naming the file that cannot be used.
    public init(address: String, authority: String, certificate: String, key: String) throws(Failure) {
        let place = try ListenAddress(address)
        (host, port) = (place.host, place.port)
        let authorities = try SecureListener.read(authority, "certificates") { try NIOSSLCertificate.fromPEMFile($0) }
        let chain = try SecureListener.read(certificate, "certificates") { try NIOSSLCertificate.fromPEMFile($0) }
        let privateKey = try SecureListener.read(key, "a key") { try NIOSSLPrivateKey(file: $0, format: .pem) }
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) }, privateKey: .privateKey(privateKey))
        configuration.trustRoots = .file(
            try SecureListener.read(authority, "certificates") { _ in
                try TrustedAuthorities.file(authorities) { (try $0.toDERBytes(), $0.notValidAfter) }
            })
        // A client's certificate does not name its address. Only the CA's signature counts, as with dockerd's
        // tlsverify.
        configuration.certificateVerification = .noHostnameVerification
        configuration.minimumTLSVersion = .tlsv12
        configuration.applicationProtocols = ["http/1.1"]
        self.configuration = configuration
        do {
            _ = try NIOSSLContext(configuration: configuration)
        } catch {
            throw Failure(.invalidArgument, "\(certificate) and \(key) cannot be used together: \(error)")
        }
    }

    private static func read<Value>(
        _ path: String, _ what: String, _ body: (String) throws -> Value
    ) throws(Failure) -> Value {
        do {
            return try body(path)
        } catch {
            throw Failure(.invalidArgument, "cannot read \(what) in PEM from \(path): \(error)")
        }
    }
}
