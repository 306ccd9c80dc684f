import LinuxSystem
import NIOSSL
import Primitives

/// Per-registry certificates, in Docker's file layout: `HOST:PORT/ca.crt` for the registry's authority, and
/// `client.cert` and `client.key` for this node's client certificate.
enum RegistryCertificates {
    static let folder = "/etc/docker/certs.d"

    /// - Parameter registry: the host as it appears in image names, with its port if any.
    /// - Returns: nil if the registry has no directory.
    /// - Throws: an error that names the file that cannot be used.
    static func read(for registry: String, in folder: String) throws -> TLSConfiguration? {
        let folder = folder + "/" + registry
        guard !registry.hasPrefix("."), Files.exists(folder) else { return nil }
        let names = try Files.names(in: folder)
        var tls = TLSConfiguration.makeClientConfiguration()
        let authorities = try names.filter { $0.hasSuffix(".crt") }.flatMap { name in
            try read(folder + "/" + name, "certificates") { try NIOSSLCertificate.fromPEMFile($0) }
        }
        // Trusted in addition to the system's roots. One file each, because swift-nio-ssl reads the trust settings only
        // of the first certificate in a file.
        tls.additionalTrustRoots = try authorities.map { authority in
            .file(try TrustedAuthorities.file([authority]) { (try $0.toDERBytes(), $0.notValidAfter) })
        }
        guard let name = names.first(where: { $0.hasSuffix(".cert") }) else { return tls }
        let keyName = name.dropLast("cert".count) + "key"
        guard names.contains(String(keyName)) else {
            throw fault("\(folder)/\(name) has no key: it must be in \(keyName) beside it")
        }
        tls.certificateChain = try read(folder + "/" + name, "certificates") { try NIOSSLCertificate.fromPEMFile($0) }
            .map { .certificate($0) }
        tls.privateKey = .privateKey(
            try read(folder + "/" + keyName, "a key") { try NIOSSLPrivateKey(file: $0, format: .pem) })
        return tls
    }

    private static func read<Value>(
        _ path: String, _ what: String, _ body: (String) throws -> Value
    ) throws(RegistryError) -> Value {
        do { return try body(path) } catch { throw fault("cannot read \(what) in PEM from \(path): \(error)") }
    }

    private static func fault(_ description: String) -> RegistryError {
        RegistryError(code: .failedPrecondition, description: description, isTransient: false)
    }
}

extension RegistryError {
    /// A certificate problem that the user can fix.
    enum CertificateFault: Hashable {
        /// The registry's certificate is not trusted.
        case unknownAuthority
        /// The registry rejects this node's client certificate, or requires one.
        case refused

        /// - Parameter error: a BoringSSL error, which names the problem only in its description.
        init?(_ error: any Error) {
            let text = "\(error)"
            if text.contains("CERTIFICATE_VERIFY_FAILED") {
                self = .unknownAuthority
            } else if text.contains("ALERT_CERTIFICATE_") || text.contains("ALERT_BAD_CERTIFICATE")
                || text.contains("ALERT_UNKNOWN_CA")
            {
                self = .refused
            } else {
                return nil
            }
        }

        var description: String {
            switch self {
            case .unknownAuthority: "its certificate has expired, or no authority that this node knows has signed it"
            case .refused: "it wants a certificate of this node that its authority has signed"
            }
        }

        func advice(for registry: String) -> String {
            let folder = "\(RegistryCertificates.folder)/\(registry)"
            return switch self {
            case .unknownAuthority:
                "put its authority's certificate into \(folder)/ca.crt, or start swarmd with --insecure-registry \(registry)"
            case .refused: "put one into \(folder)/client.cert, and its key into client.key"
            }
        }
    }
}
