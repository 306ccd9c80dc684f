import ClusterModel
import Crypto
import FoundationEssentials
import LinuxSystem
import NIOSSL
import Primitives
import SwarmClient
import SwiftASN1
import Synchronization
import X509

/// The dashboard's TLS certificate. It is reloaded from its files, so that a renewal needs no restart.
package final class DashboardCertificate: Sendable {
    private struct State {
        /// The file contents at the last read, even if they were unusable.
        var files: [[UInt8]]
        var context: NIOSSLContext
    }

    private let certificate: String
    private let key: String
    private let state: Mutex<State>

    /// - Parameters:
    ///   - certificate: PEM file of the certificate, followed by its chain.
    ///   - key: PEM file of the certificate's key.
    /// - Throws: ``CommandFailure`` naming the file that cannot be used.
    package init(certificate: String, key: String) throws {
        (self.certificate, self.key) = (certificate, key)
        let files = try DashboardCertificate.read(certificate, key)
        state = Mutex(State(files: files, context: try DashboardCertificate.context(files, certificate, key)))
    }

    /// Has no files to follow.
    init(_ served: ServedDashboard) throws {
        (certificate, key) = ("the stored certificate", "the stored key")
        let files = [served.certificate, served.key].map { Array($0.utf8) }
        state = Mutex(State(files: files, context: try DashboardCertificate.context(files, certificate, key)))
    }

    var context: NIOSSLContext { state.withLock { $0.context } }
    /// The chain and the key, in PEM. The chain's file may hold the key too.
    package var texts: (certificate: String, key: String) {
        get throws {
            let files = state.withLock { $0.files.map { String(decoding: $0, as: UTF8.self) } }
            let chain = try PEMDocument.parseMultiple(pemString: files[0]).filter { $0.discriminator == "CERTIFICATE" }
            return (chain.map(\.pemString).joined(separator: "\n"), files[1])
        }
    }

    /// A new certificate and its key, in PEM.
    package static func selfSigned(host: String?) throws -> (certificate: String, key: String) {
        let secret = P256.Signing.PrivateKey()
        let key = Certificate.PrivateKey(secret)
        let name = try DistinguishedName { CommonName("Swarm dashboard") }
        let day = 24.0 * 3600
        let certificate = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: key.publicKey, notValidBefore: Date() - day,
            notValidAfter: Date() + day * DashboardLimits.selfSignedDays, issuer: name, subject: name,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.notCertificateAuthority)
                SubjectAlternativeNames([.dnsName(host ?? "localhost")])
                try ExtendedKeyUsage([.serverAuth])
            }, issuerPrivateKey: key)
        return (try certificate.serializeAsPEM().pemString, secret.pemRepresentation)
    }

    /// SHA-256, as browsers show it.
    package static func fingerprint(of pem: String) throws -> String {
        Hexadecimal.text(of: Array(SHA256.hash(data: try PEMDocument(pemString: pem).derBytes)))
    }

    /// Reloads the files periodically until the task is cancelled.
    func follow() async {
        var problem: String?
        while (try? await Task.sleep(for: .seconds(DashboardLimits.certificateSeconds))) != nil {
            do {
                if try readAgain() { Console.error("\(certificate) has changed, and is used from now on") }
                problem = nil
            } catch {
                let text = "the former certificate stays in use: \(CommandFailure.text(of: error))"
                // Report each problem once: a file may stay missing for a long time.
                if text != problem { Console.error(text) }
                problem = text
            }
        }
    }

    /// - Returns: whether there is a new certificate.
    /// - Throws: ``CommandFailure`` on every call while a file is unreadable, but only once per change for invalid
    ///   content. During a renewal, one file may be written before the other.
    func readAgain() throws -> Bool {
        let files = try DashboardCertificate.read(certificate, key)
        let isNew = state.withLock { state in
            defer { state.files = files }
            return state.files != files
        }
        guard isNew else { return false }
        let context = try DashboardCertificate.context(files, certificate, key)
        state.withLock { $0.context = context }
        return true
    }

    private static func read(_ paths: String...) throws -> [[UInt8]] {
        try paths.map { path in
            do {
                return try InputFile.bytes(path, limit: DashboardLimits.certificateBytes)
            } catch { throw CommandFailure("cannot read \(path): \(error)") }
        }
    }

    private static func context(_ files: [[UInt8]], _ certificate: String, _ key: String) throws -> NIOSSLContext {
        func checked<Value>(_ path: String, _ what: String, _ body: () throws -> Value) throws -> Value {
            do { return try body() } catch { throw CommandFailure("\(path) is not \(what) in PEM: \(error)") }
        }
        let chain = try checked(certificate, "a certificate") { try NIOSSLCertificate.fromPEMBytes(files[0]) }
        let secret = try checked(key, "a key") { try NIOSSLPrivateKey(bytes: files[1], format: .pem) }
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) }, privateKey: .privateKey(secret))
        configuration.minimumTLSVersion = .tlsv12
        configuration.applicationProtocols = ["http/1.1"]
        do {
            return try NIOSSLContext(configuration: configuration)
        } catch { throw CommandFailure("\(certificate) and \(key) cannot be used together: \(error)") }
    }
}
