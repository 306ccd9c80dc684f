import NIOHTTP1
import Primitives
import Testing

@testable import ImageStore

/// Where a pull gets its manifests and layers: this node, a mirror, the registry or another node.
@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct RegistrySourceTests {
    private let folder: TemporaryFolder
    private let content = Content("source")

    init() throws { folder = try TemporaryFolder() }

    @Test func aStoredManifestIsReusedAfterARestartButOnlyForItsRepository() async throws {
        let registry = try await FakeRegistry { [content] request in
            if request.method == .HEAD { return .init(headers: [("docker-content-digest", "\(content.digest)")]) }
            return (request.uri.hasPrefix("/v2/app/") ? content : Content("other")).answer(request)
        }
        let app = try ImageReference(parsing: "\(registry.host)/app:1")
        let other = try ImageReference(parsing: "\(registry.host)/other:1")
        for _ in 0..<2 {
            try await withStore(in: folder) { (store) async throws in
                #expect(try await store.pull(app).manifest == content.digest)
                #expect(try await store.pull(other).manifest != content.digest)
            }
        }
        #expect(registry.requests.filter { $0.uri == "/v2/app/manifests/1" }.map(\.method) == [.GET, .HEAD])
        try await registry.stop()
    }

    @Test(arguments: [
        RegistryCredentials(username: "u", password: "secret"), RegistryCredentials(identityToken: "secret"),
        RegistryCredentials(registryToken: "secret"),
    ])
    func aMirrorAndItsTokenServerGetNoCredentials(_ credentials: RegistryCredentials) async throws {
        let registry = try await FakeRegistry { [content] in content.answer($0) }
        let mirror = try await FakeRegistry { request in
            let challenge = "Bearer realm=\"http://\(request.headers["host"].first ?? "")/token\""
            return .init(status: .unauthorized, headers: [("www-authenticate", challenge)])
        }
        let app = try ImageReference(parsing: "\(registry.host)/app:1")
        try await withStore(in: folder, mirrors: ["\(registry.host)=http://\(mirror.host)/cache"]) {
            (store) async throws in
            #expect(try await store.pull(app, credentials: credentials).manifest == content.digest)
        }
        let origin: String = registry.host.split(separator: ":").joined(separator: "%3A")
        let manifest = "/cache/v2/app/manifests/1?ns=\(origin)"
        #expect(mirror.requests.map(\.uri) == [manifest, "/token?scope=repository%3Aapp%3Apull"])
        #expect(mirror.requests.allSatisfy { $0.headers["authorization"].isEmpty && $0.body.isEmpty })
        try await mirror.stop()
        try await registry.stop()
    }

    @Test func aRefusedImageIsCopiedOnlyForAServiceThatHasRunIt() async throws {
        let name = try ImageReference(parsing: "127.0.0.1:1/app:1")
        let path = try folder.write(rootfs("private"), to: "rootfs.tar")
        let refusal = Failure(.permissionDenied, "the token has expired")
        let other = try TemporaryFolder()
        defer { withExtendedLifetime(other) {} }
        try await withStore(in: folder) { (store) async throws in
            let image = try await store.importRootfs(.file(path: path), as: name)
            let pinned = name.pinned(to: image.manifest)
            var found = FoundImage(
                digest: image.manifest, isOfCluster: false, holders: [ImageHolder(node: "on", address: "")])
            found.services = ["web"]
            let neighbours = Neighbours(store: store, found: found)
            try await withStore(in: other) { (second) async throws in
                await second.ask(neighbours)
                await #expect(throws: Failure.self) { try await second.copy(pinned, runBy: "db", after: refusal) }
                await #expect(throws: Failure.self) { try await second.copy(name, runBy: "web", after: refusal) }
                #expect(try await second.copy(pinned, runBy: "web", after: refusal).id == image.id)
            }
        }
    }
}

@Suite struct RegistrySettingTests {
    @Test(arguments: [
        ("https://m.example/", "docker.io https://m.example"),
        ("index.docker.io=http://[::1]:5000/hub", "docker.io http://[::1]:5000/hub"),
        ("r.example:5000=https://m.example", "r.example:5000 https://m.example"),
    ])
    func aMirrorIsParsed(_ text: String, _ expected: String) throws {
        let mirror = try RegistryMirror(parsing: text)
        #expect("\(mirror.registry) \(mirror.url)" == expected)
    }

    @Test(arguments: [
        "", "m.example", "ftp://m.example", "https://", "https:///a", "https://m.example/?a=b", "https://m.example/#a",
        "=https://m.example", "team=https://m.example", "r.example/team=https://m.example",
        "https://u:secret@m.example",
    ])
    func aMalformedMirrorIsRefused(_ text: String) {
        let failure = #expect(throws: Failure.self) { try RegistryMirror(parsing: text) }
        #expect(failure?.message.contains("secret") == false)
    }

    @Test func anAcceptedMirrorReadsBackTheSame() throws {
        var random = SeededRandom(seed: 1)
        let pieces = ["https://", "http://m.example", "r.example=", "m", ":5000", "/", "=", "[::1]", "?", "é"]
        var accepted = 0
        for _ in 0..<2_000 {
            let text = (0..<3).compactMap { _ in pieces.randomElement(using: &random) }.joined()
            guard let mirror = try? RegistryMirror(parsing: text) else { continue }
            accepted += 1
            #expect(try RegistryMirror(parsing: "\(mirror.registry)=\(mirror.url)") == mirror, "\(text)")
        }
        #expect(accepted > 10)
    }

    @Test func aTasksPausesGrowAndEnd() {
        var pauses = RateLimitPauses()
        let seconds = (0..<6).compactMap { _ in pauses.next(asked: nil, waited: .zero)?.components.seconds }
        #expect(seconds == [5, 10, 20, 40, 60, 60])
        let asked = [300, 301].map { (waited: Int) in pauses.next(asked: .seconds(300), waited: .seconds(waited)) }
        #expect(asked == [.seconds(300), nil])
    }

    @Test(arguments: [(1, ImageStoreLimits.recentManifests), (ImageStoreLimits.recentManifestBytes / 2, 2)])
    func theOldestRecentManifestIsDropped(_ size: Int, _ kept: Int) {
        var recent = RecentManifests()
        let digests = (0...kept).map { ContentDigest(hashing: Array("\($0)".utf8)) }
        for digest in digests { recent.keep([UInt8](repeating: 0, count: size), digest, of: "a") }
        #expect(Set(recent.manifests(of: "a").keys) == Set(digests.dropFirst()))
    }
}
