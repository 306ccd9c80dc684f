import Dispatch
import NIOHTTP1
import Primitives
import Synchronization
import Testing

@testable import ImageStore

/// An image for the fake registry to serve.
struct Content {
    let layer: [UInt8]
    let config: [UInt8]
    let manifest: [UInt8]
    var digest: ContentDigest { ContentDigest(hashing: manifest) }

    init(_ text: String) {
        layer = rootfs(text)
        let diffID = ContentDigest(hashing: layer)
        config = Array(
            #"{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":["\#(diffID)"]}}"#.utf8)
        manifest = Array(
            """
            {"schemaVersion":2,"mediaType":"\(MediaType.ociManifest)",
             "config":{"mediaType":"\(MediaType.ociConfig)","digest":"\(ContentDigest(hashing: config))","size":\(config.count)},
             "layers":[{"mediaType":"\(MediaType.ociLayer)","digest":"\(diffID)","size":\(layer.count)}]}
            """.utf8)
    }

    func answer(_ request: FakeRegistry.Request) -> FakeRegistry.Answer {
        if request.uri.hasSuffix("/v2/") { return .init() }
        if request.uri.contains("/manifests/") {
            return .init(headers: [("content-type", MediaType.ociManifest)], body: manifest)
        }
        for blob in [layer, config] where request.uri.hasSuffix("\(ContentDigest(hashing: blob))") {
            return .init(body: blob)
        }
        return .init(status: .notFound)
    }
}

@Suite(.enabled(if: isRoot, "unpacking keeps owners and devices: needs root"))
struct RegistryProtocolTests {
    private let folder: TemporaryFolder
    private let content = Content(String(repeating: "token ", count: 20_000))

    init() throws {
        folder = try TemporaryFolder()
    }

    private func withRegistry(
        isSecure: Bool = false, _ answer: @escaping @Sendable (FakeRegistry.Request) -> FakeRegistry.Answer,
        _ body: (FakeRegistry, LocalImages, ImageReference) async throws -> Void
    ) async throws {
        let registry = try await FakeRegistry(isSecure: isSecure, answer)
        try await withStore(in: folder) { (store) async throws in
            try await body(registry, store, ImageReference(parsing: "\(registry.host)/app:1"))
        }
        try await registry.stop()
    }

    /// Service creation waits for the digest, but can proceed without it.
    @Test func resolvingADigestTimesOutOnAnUnresponsiveRegistry() async throws {
        let gate = DispatchSemaphore(value: 0)
        try await withRegistry { request in
            if request.uri.contains("/manifests/") { gate.wait() }
            return .init()
        } _: { (registry, store, reference) async throws in
            let failure = await #expect(throws: Failure.self) {
                try await store.resolve(reference, within: .milliseconds(200))
            }
            gate.signal()
            #expect(
                failure?.message.hasSuffix("\(registry.host) has not answered within 0.2 seconds") == true, "\(failure)"
            )
        }
    }

    /// Fails with the registry's error instead of scheduling a retry that would come too late.
    @Test func resolvingADigestFailsInsteadOfRetryingPastItsTimeout() async throws {
        try await withRegistry { request in
            request.uri.contains("/manifests/")
                ? .init(status: .serviceUnavailable, headers: [("retry-after", "110")]) : .init()
        } _: { (registry, store, reference) async throws in
            let failure = await #expect(throws: Failure.self) {
                try await store.resolve(reference, within: .seconds(100))
            }
            #expect(failure?.message.contains("has not answered") == false, "\(failure)")
            #expect(registry.requests.count { $0.uri.contains("/manifests/") } == 1)
        }
    }

    /// "Implementations SHOULD support" nested indexes (OCI image spec, image-index.md).
    @Test func anImageMayBeInAnIndexOfAnIndex() async throws {
        let content = content
        func index(of type: String, _ bytes: [UInt8], _ platform: String = "") -> [UInt8] {
            Array(
                """
                {"schemaVersion":2,"mediaType":"\(MediaType.ociIndex)","manifests":[{"mediaType":"\(type)",
                 "digest":"\(ContentDigest(hashing: bytes))","size":\(bytes.count)\(platform)}]}
                """.utf8)
        }
        let architecture = ImagePlatform.host.architecture
        let inner = index(
            of: MediaType.ociManifest, content.manifest,
            #","platform":{"architecture":"\#(architecture)","os":"linux"}"#)
        let outer = index(of: MediaType.ociIndex, inner)
        try await withRegistry { request in
            for (name, bytes) in [("/1", outer), ("\(ContentDigest(hashing: inner))", inner)]
            where request.uri.contains("/manifests/") && request.uri.hasSuffix(name) {
                return .init(headers: [("content-type", MediaType.ociIndex)], body: bytes)
            }
            return content.answer(request)
        } _: { (_, store, reference) async throws in
            #expect(try await store.pull(reference).manifest == content.digest)
            let platforms = await store.platforms(of: reference)
            #expect(platforms.map(\.architecture) == [architecture])
            // Nodes can pull the image from each other, including the inner index.
            try await store.removeUnneeded()
            let found = FoundImage(
                digest: ContentDigest(hashing: outer), isOfCluster: true,
                holders: [ImageHolder(node: "on", address: "")])
            try await withStore(in: TemporaryFolder()) { (second) async throws in
                await second.ask(Neighbours(store: store, found: found))
                let pinned = try ImageReference(parsing: "app:1").pinned(to: found.digest)
                #expect(try await second.pull(pinned).manifest == content.digest)
            }
        }
    }

    /// Docker Hub's rate limits also apply to its token server.
    @Test func aTokenServersRetryAfterIsHonored() async throws {
        try await withRegistry { request in
            if request.uri.hasPrefix("/token") {
                return .init(status: .tooManyRequests, headers: [("retry-after", "600")])
            }
            let host = request.headers["host"].first ?? ""
            return .init(
                status: .unauthorized, headers: [("www-authenticate", "Bearer realm=\"http://\(host)/token\"")])
        } _: { (registry, store, reference) async throws in
            let failure = await #expect(throws: Failure.self) { try await store.pull(reference) }
            #expect(failure.map { "\($0)" }?.contains("asked again in") == true, "\(failure)")
            #expect(registry.requests.count { $0.uri.hasPrefix("/token") } == 1)
            #expect(registry.requests.allSatisfy { $0.headers["user-agent"] == ["swarm"] })
        }
    }

    /// A cancelled task must not hold its slot until the pull finishes.
    @Test func aCancelledCallerStopsWaitingForASharedPull() async throws {
        let content = self.content
        let (gate, opener) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        try await withRegistry { request in
            if request.uri.contains("/manifests/") {
                opener.signal()
                gate.wait()
                gate.signal()
            }
            return content.answer(request)
        } _: { (_, store, reference) async throws in
            let first = Task { try await store.pull(reference) }
            let second = Task { try await store.pull(reference) }
            await withCheckedContinuation { continuation in
                DispatchQueue.global().async {
                    opener.wait()
                    continuation.resume()
                }
            }
            first.cancel()
            await #expect(throws: CancellationError.self) { try await first.value }
            gate.signal()
            #expect(try await second.value.manifest == content.digest)
        }
    }

    @Test func aBrokenDownloadIsResumed() async throws {
        let content = self.content
        let layer = "\(ContentDigest(hashing: content.layer))"
        try await withRegistry { request in
            guard request.uri.hasSuffix(layer) else { return content.answer(request) }
            let range = request.headers.first(name: "range")?.dropFirst("bytes=".count).dropLast()
            guard let start = range.flatMap({ Int($0) }) else { return .init(body: content.layer, breaksAfter: 50_000) }
            return .init(
                status: .partialContent,
                headers: [("content-range", "bytes \(start)-\(content.layer.count - 1)/\(content.layer.count)")],
                body: Array(content.layer[start...]))
        } _: { (registry, store, reference) async throws in
            let image = try await store.pull(reference)
            #expect(image.manifest == content.digest)
            let requests = registry.requests.filter { $0.uri.hasSuffix(layer) }
            #expect(requests.count == 2)
            #expect(requests.last?.headers.first(name: "range")?.hasPrefix("bytes=") == true)
        }
    }

    @Test func aDownloadRestartsIfTheRegistryCannotResume() async throws {
        let content = self.content
        let layer = "\(ContentDigest(hashing: content.layer))"
        let isFirst = Mutex(true)
        try await withRegistry { request in
            guard request.uri.hasSuffix(layer) else { return content.answer(request) }
            let breaks = isFirst.withLock { first in
                defer { first = false }
                return first
            }
            return .init(body: content.layer, breaksAfter: breaks ? 50_000 : nil)
        } _: { (_, store, reference) async throws in
            #expect(try await store.pull(reference).manifest == content.digest)
        }
    }

    @Test func aBlobWithAWrongDigestIsRejected() async throws {
        let content = self.content
        let layer = "\(ContentDigest(hashing: content.layer))"
        try await withRegistry { request in
            var answer = content.answer(request)
            if request.uri.hasSuffix(layer) { answer.body[700] ^= 1 }
            return answer
        } _: { (_, store, reference) async throws in
            let failure = await #expect(throws: Failure.self) { try await store.pull(reference) }
            #expect(failure?.code == .dataLoss)
            #expect(failure?.message.contains("cannot pull \(reference)") == true)
            #expect(try Files.names(in: store.folder + "/ingest").isEmpty)
            #expect(try await store.list().isEmpty)
        }
    }

    @Test func aTokenIsFetchedForTheScopeAndSentOnlyToItsRegistry() async throws {
        let content = self.content
        let host = Mutex("")
        try await withRegistry { request in
            if request.uri.hasPrefix("/token") {
                let hasPassword = request.headers.first(name: "authorization") == "Basic dTpw"
                return .init(
                    status: hasPassword ? .ok : .unauthorized,
                    body: Array(#"{"access_token":"T","expires_in":300}"#.utf8))
            }
            guard request.uri == "/v2/" || request.headers.first(name: "authorization") == "Bearer T" else {
                let realm = "http://\(host.withLock { $0 })/token"
                return .init(
                    status: .unauthorized,
                    headers: [
                        ("www-authenticate", "Bearer realm=\"\(realm)\",service=\"s\",scope=\"repository:app:pull\"")
                    ])
            }
            return content.answer(request)
        } _: { (registry, store, reference) async throws in
            host.withLock { $0 = registry.host }
            let denied = await #expect(throws: Failure.self) { try await store.pull(reference) }
            #expect(denied?.code == .unauthenticated)
            let credentials = RegistryCredentials(username: "u", password: "p")
            #expect(try await store.pull(reference, credentials: credentials).manifest == content.digest)
            let tokens = registry.requests.filter { $0.uri.hasPrefix("/token") }
            #expect(tokens.last?.uri == "/token?service=s&scope=repository%3Aapp%3Apull")
            // One token serves all requests of the pull.
            #expect(tokens.count == 2)
        }
    }

    /// Some registries reject every token request for a repository that does not exist.
    @Test func loginRequestsATokenWithoutAScope() async throws {
        let host = Mutex("")
        try await withRegistry { request in
            let shown = request.headers.first(name: "authorization")
            if request.uri.hasPrefix("/token") {
                return .init(status: shown == "Basic dTpw" ? .ok : .unauthorized, body: Array(#"{"token":"T"}"#.utf8))
            }
            if shown == "Bearer T" { return .init() }
            let realm = "http://\(host.withLock { $0 })/token"
            return .init(
                status: .unauthorized, headers: [("www-authenticate", "Bearer realm=\"\(realm)\",service=\"s\"")])
        } _: { (registry, store, _) async throws in
            host.withLock { $0 = registry.host }
            try await store.authenticate(RegistryCredentials(username: "u", password: "p"), at: registry.host)
            let wrong = await #expect(throws: Failure.self) {
                try await store.authenticate(RegistryCredentials(username: "u", password: "x"), at: registry.host)
            }
            #expect(wrong?.code == .unauthenticated)
            let tokens = registry.requests.map(\.uri).filter { $0.hasPrefix("/token") }
            #expect(tokens == ["/token?service=s", "/token?service=s"])
        }
    }

    @Test func transientErrorsAreRetried() async throws {
        let content = self.content
        let count = Mutex(0)
        try await withRegistry { request in
            guard request.uri != "/v2/" else { return .init() }
            let attempt = count.withLock { count in
                count += 1
                return count
            }
            return attempt < 3 ? .init(status: .serviceUnavailable) : content.answer(request)
        } _: { (_, store, reference) async throws in
            #expect(try await store.pull(reference).manifest == content.digest)
        }
    }

    /// Credentials must not be sent in clear text to a registry that supports TLS, even if its certificate is
    /// untrusted.
    @Test func anInsecureRegistryWithAnUntrustedCertificateUsesTLS() async throws {
        let content = self.content
        try await withRegistry(isSecure: true) {
            content.answer($0)
        } _: { (_, store, reference) async throws in
            #expect(try await store.pull(reference).manifest == content.digest)
        }
    }

    /// `docker login` stores an identity token if the registry issues one for the account.
    @Test func anIdentityTokenIsExchangedForAnAccessToken() async throws {
        let content = self.content
        let host = Mutex("")
        try await withRegistry { request in
            if request.uri == "/token" {
                let isKnown =
                    request.body.contains("grant_type=refresh_token") && request.body.hasSuffix("refresh_token=I%2F1")
                return .init(status: isKnown ? .ok : .unauthorized, body: Array(#"{"access_token":"T"}"#.utf8))
            }
            guard request.uri == "/v2/" || request.headers.first(name: "authorization") == "Bearer T" else {
                let challenge = "Bearer realm=\"http://\(host.withLock { $0 })/token\",service=\"s\""
                return .init(status: .unauthorized, headers: [("www-authenticate", challenge)])
            }
            return content.answer(request)
        } _: { (registry, store, reference) async throws in
            host.withLock { $0 = registry.host }
            let image = try await store.pull(reference, credentials: RegistryCredentials(identityToken: "I/1"))
            #expect(image.manifest == content.digest)
        }
    }

    /// The second origin is what a registry behind a proxy returns in its links.
    @Test(arguments: ["", "https://127.0.0.1:5000"]) func allTagsAreListedPageByPage(origin: String) async throws {
        try await withRegistry { request in
            switch request.uri {
            case "/v2/app/tags/list?n=1000":
                .init(
                    headers: [("link", "<\(origin)/v2/app/tags/list?n=1000&last=1>; rel=\"next\"")],
                    body: Array(#"{"name":"app","tags":["1"]}"#.utf8))
            case "/v2/app/tags/list?n=1000&last=1": .init(body: Array(#"{"name":"app","tags":["2"]}"#.utf8))
            default: .init()
            }
        } _: { (registry, store, reference) async throws in
            #expect(
                try await store.tags(of: reference).map(\.description) == [
                    "\(registry.host)/app:1", "\(registry.host)/app:2",
                ])
        }
    }

    @Test(arguments: [true, false])
    func aFullPageOfTagsNeedsNoLink(knowsLast: Bool) async throws {
        let page = "{\"tags\":[" + (1000..<2000).map { "\"\($0)\"" }.joined(separator: ",") + "]}"
        try await withRegistry { request in
            guard request.uri.hasPrefix("/v2/app/tags/list") else { return .init() }
            let isLast = knowsLast && request.uri.hasSuffix("&last=1999")
            return .init(body: Array((isLast ? #"{"tags":["2000"]}"# : page).utf8))
        } _: { (_, store, reference) async throws in
            #expect(try await store.checkTags(of: reference, as: nil).count == (knowsLast ? 1001 : 1000))
        }
    }

    /// The account may lack read access to the other repository, or the registry may not support blob mounts.
    @Test func aBlobIsUploadedIfACrossRepositoryMountFails() async throws {
        let content = self.content
        try await withRegistry { request in
            guard request.uri.hasPrefix("/v2/app/") else { return content.answer(request) }
            return switch request.method {
            case .POST where request.uri.contains("mount="): .init(status: .forbidden)
            case .POST, .PATCH: .init(status: .accepted, headers: [("location", "/v2/app/upload")])
            case .PUT: .init(status: .created)
            default: .init(status: .notFound)
            }
        } _: { (registry, store, reference) async throws in
            try await store.pull(ImageReference(parsing: "\(registry.host)/team/base:1"))
            try await store.tag("\(registry.host)/team/base:1", as: reference)
            #expect(try await store.push(reference) == content.digest)
            let layer = ContentDigest(hashing: content.layer)
            let mount = "/v2/app/blobs/uploads/?mount=sha256%3A\(layer.hex)&from=team%2Fbase"
            #expect(registry.requests.contains { $0.uri == mount })
            #expect(registry.requests.contains { $0.method == .PATCH && $0.body.utf8.count == content.layer.count })
        }
    }

    @Test func concurrentPullsOfAnImageShareOneDownload() async throws {
        let content = self.content
        try await withRegistry {
            content.answer($0)
        } _: { (registry, store, reference) async throws in
            try await withThrowingTaskGroup(of: ContentDigest.self) { group in
                for _ in 0..<8 { group.addTask { try await store.pull(reference).manifest } }
                for try await digest in group { #expect(digest == content.digest) }
            }
            let layer = "\(ContentDigest(hashing: content.layer))"
            #expect(registry.requests.filter { $0.uri.hasSuffix(layer) }.count == 1)
            // A pinned image that is already stored needs no request.
            let before = registry.requests.count
            try await store.pull(reference.pinned(to: content.digest))
            #expect(registry.requests.count == before)
        }
    }

    @Test func theErrorSaysWhichImageWhichRegistryAndWhy() async throws {
        try await withStore(in: folder) { (store) async throws in
            // Nothing listens on loopback port 1.
            let reference = try ImageReference(parsing: "127.0.0.1:1/app:1")
            let refused = await #expect(throws: Failure.self) { try await store.pull(reference) }
            #expect(refused?.description == "cannot pull 127.0.0.1:1/app:1: registry 127.0.0.1:1: connection refused")
            #expect(refused?.code == .unavailable)
        }
    }
}
