import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Primitives
import TestSupport
import Testing

@testable import ImageStore

/// Registry certificates in the directory layout that `docker` uses.
@Suite struct RegistryCertificateTests {
    private func write(_ files: [String: String], for registry: String, in folder: TemporaryFolder) throws {
        try Files.makeFolder("\(folder.path)/\(registry)")
        for (name, text) in files { try Files.write(Array(text.utf8), to: "\(folder.path)/\(registry)/\(name)") }
    }

    @Test func aRegistryIsShownWhatItWantsToSee() async throws {
        let folder = try TemporaryFolder()
        let registry = try await FakeRegistry(isSecure: true, asksClients: true) { _ in .init() }
        func ask() async throws -> UInt {
            let transport = RegistryTransport(
                insecure: try InsecureRegistries(), proxies: .none, pool: .singleton, certificateFolder: folder.path)
            do {
                let request = HTTPClientRequest(url: "https://\(registry.host)/v2/")
                let status = try await transport.execute(request, timeout: .seconds(60)).status.code
                try await transport.shutdown()
                return status
            } catch {
                try await transport.shutdown()
                throw error
            }
        }
        let refusal = await #expect(throws: (any Error).self) { try await ask() }
        let reference = try ImageReference(parsing: "\(registry.host)/app:1")
        let failure = try RegistryError(transport: #require(refusal)).failure("pull", reference)
        #expect(failure.message.contains("\(registry.host)/client.cert"), "\(failure)")

        let files = ["client.cert": LoopbackCertificate.certificate, "client.key": LoopbackCertificate.key]
        try write(files, for: registry.host, in: folder)
        #expect(try await ask() == 200)
        try await registry.stop()
    }

    @Test func authoritiesOfRegistriesAreKnownBesideTheMachines() throws {
        let folder = try TemporaryFolder()
        try write(["ca.crt": LoopbackCertificate.certificate], for: "a:1", in: folder)
        let tls = try #require(try RegistryCertificates.read(for: "a:1", in: folder.path))
        #expect(tls.additionalTrustRoots.count == 1 && tls.certificateVerification == .fullVerification)
        #expect(try RegistryCertificates.read(for: "a:2", in: folder.path) == nil)
        #expect(try RegistryCertificates.read(for: "..", in: folder.path + "/a:1") == nil)
    }

    /// As with Docker, configuring an intermediate CA trusts only that CA, not others under its root.
    @Test(arguments: [
        ([IssuedCertificate.issuer], true), ([IssuedCertificate.otherIssuer, IssuedCertificate.issuer], true),
        ([IssuedCertificate.otherIssuer], false), ([IssuedCertificate.expiredIssuer], false),
        ([LoopbackCertificate.certificate], false),
    ])
    func anAuthorityNeedsNoRoot(authorities: [String], isKnown: Bool) async throws {
        let folder = try TemporaryFolder()
        try write(["ca.crt": authorities.joined(separator: "\n")], for: "a:1", in: folder)
        let registry = try await FakeRegistry(isSecure: true, context: IssuedCertificate.context()) { _ in .init() }
        // Uses a plain client, because the transport trusts every loopback address.
        let client = HTTPClient(
            eventLoopGroupProvider: .singleton,
            configuration: .init(tlsConfiguration: try RegistryCertificates.read(for: "a:1", in: folder.path)))
        let answer = try? await client.execute(
            HTTPClientRequest(url: "https://\(registry.host)/v2/"), timeout: .seconds(60))
        #expect(answer?.status == (isKnown ? .ok : nil))
        try await client.shutdown()
        try await registry.stop()
    }

    @Test(arguments: [
        (["client.cert": LoopbackCertificate.certificate], "client.key"), (["ca.crt": "x"], "a:1/ca.crt"),
        (["client.cert": LoopbackCertificate.certificate, "client.key": "x"], "a:1/client.key"),
    ])
    func whatCannotBeUsedIsNamed(files: [String: String], name: String) throws {
        let folder = try TemporaryFolder()
        try write(files, for: "a:1", in: folder)
        let error = #expect(throws: RegistryError.self) { try RegistryCertificates.read(for: "a:1", in: folder.path) }
        #expect(error?.description.contains(name) == true, "\(String(describing: error))")
    }
}
