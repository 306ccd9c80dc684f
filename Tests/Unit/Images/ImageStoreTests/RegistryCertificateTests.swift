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

    @Test func aClientCertificateIsPresentedToTheRegistry() async throws {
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

    /// Sends one request, and returns the status after all redirects; nil if the request fails.
    private func status(
        of url: String, method: HTTPMethod = .GET, insecure: [String] = [], certificates folder: TemporaryFolder
    ) async throws -> UInt? {
        let transport = RegistryTransport(
            insecure: try InsecureRegistries(insecure), proxies: .none, pool: .singleton,
            certificateFolder: folder.path)
        var request = HTTPClientRequest(url: url)
        request.method = method
        let response = try? await transport.execute(request, timeout: .seconds(60))
        try await transport.shutdown()
        return response?.status.code
    }

    @Test(arguments: ["", "localhost:pw@"])
    func aRedirectIsVerifiedUnlessItsHostIsInsecure(account: String) async throws {
        let folder = try TemporaryFolder()
        let storage = try await FakeRegistry(isSecure: true) { _ in .init() }
        // 0.0.0.0 reaches the server on loopback, but does not count as insecure.
        let host = "0.0.0.0" + String(storage.host.drop { $0 != ":" })
        let registry = try await FakeRegistry(isSecure: true) { _ in
            .init(status: .temporaryRedirect, headers: [("location", "https://\(account)\(host)/blob")])
        }
        let url = "https://\(registry.host)/v2/"
        #expect(try await status(of: url, certificates: folder) == nil)
        #expect(storage.requests.isEmpty)
        #expect(try await status(of: url, insecure: [host], certificates: folder) == 200)
        try await registry.stop()
        try await storage.stop()
    }

    @Test func aRedirectKeepsTheRegistrysCertificates() async throws {
        let folder = try TemporaryFolder()
        let storage = try await FakeRegistry(isSecure: true, asksClients: true) { _ in .init() }
        let location = "//\(storage.host)/blob"
        let registry = try await FakeRegistry(isSecure: true) { _ in
            .init(status: .found, headers: [("location", location)])
        }
        let files = ["client.cert": LoopbackCertificate.certificate, "client.key": LoopbackCertificate.key]
        try write(files, for: registry.host, in: folder)
        #expect(try await status(of: "https://\(registry.host)/v2/", certificates: folder) == 200)
        try await registry.stop()
        try await storage.stop()
    }

    @Test(arguments: [(302, "GET"), (303, "GET"), (307, "POST")])
    func aRedirectMayBeRelativeAndChangeTheMethod(code: Int, method: String) async throws {
        let folder = try TemporaryFolder()
        let registry = try await FakeRegistry { request in
            guard request.uri == "/v2/a/old" else { return .init() }
            return .init(status: HTTPResponseStatus(statusCode: code), headers: [("location", "../new?b=%2F")])
        }
        #expect(try await status(of: "http://\(registry.host)/v2/a/old", method: .POST, certificates: folder) == 200)
        let last = try #require(registry.requests.last)
        #expect(last.uri == "/v2/new?b=%2F" && last.method.rawValue == method)
        try await registry.stop()
    }

    @Test func aRegistrysCAIsAddedToTheSystemRoots() throws {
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
    func anIntermediateCAIsTrustedWithoutItsRoot(authorities: [String], isKnown: Bool) async throws {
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
    func anUnusableCertificateFileIsReportedByName(files: [String: String], name: String) throws {
        let folder = try TemporaryFolder()
        try write(files, for: "a:1", in: folder)
        let error = #expect(throws: RegistryError.self) { try RegistryCertificates.read(for: "a:1", in: folder.path) }
        #expect(error?.description.contains(name) == true, "\(String(describing: error))")
    }
}
