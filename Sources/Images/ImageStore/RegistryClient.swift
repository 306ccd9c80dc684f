import AsyncHTTPClient
import FoundationEssentials
import LinuxSystem
import NIOCore
import NIOHTTP1
import NIOPosix
import Primitives
import Synchronization

/// The number of attempts and the backoff for registry requests.
struct RetryPolicy: Sendable {
    var attempts = ImageStoreLimits.registryAttempts
    var firstDelay = Duration.milliseconds(ImageStoreLimits.firstRetryDelayMilliseconds)

    /// Exponential backoff, with jitter so that the nodes of a cluster do not retry simultaneously.
    func delay(after attempt: Int) -> Duration {
        let ceiling = Duration.milliseconds(ImageStoreLimits.maximumRetryDelayMilliseconds)
        return Backoff(first: firstDelay, ceiling: ceiling).pause(after: attempt + 1) * Double.random(in: 0.75...1.25)
    }

    /// The backoff, but at least the delay that the registry asks for; nil if that is too long.
    func delay(after attempt: Int, asked: Duration?) -> Duration? {
        guard let asked else { return delay(after: attempt) }
        return asked > ImageStoreLimits.maximumRetryAfter ? nil : max(asked, delay(after: attempt))
    }
}

/// A request to a path under a registry's `/v2/`, or to a location that the registry returned.
struct RegistryRequest: Sendable {
    enum Content: Sendable {
        case none
        case bytes([UInt8])
        case file(FileChunks, size: Int64)
    }

    var method: HTTPMethod
    /// `/v2/…`, or an absolute URL.
    var location: String
    var headers: [(String, String)] = []
    var content = Content.none
    /// The actions that the token must allow: `pull` or `pull,push`. If empty, the token only authenticates.
    var actions = "pull"
    /// Another repository that the token must allow to pull from.
    var source: String?
    var timeout = TimeAmount.seconds(ImageStoreLimits.responseHeadTimeoutSeconds)
}

/// The client side of the OCI distribution protocol, for all registries.
final class RegistryClient: Sendable {
    /// A repository and the credentials for it.
    struct Target: Hashable, Sendable {
        var registry: String
        var repository: String
        var credentials: RegistryCredentials?
        /// Other nodes to ask instead of the registry.
        var origin: PeerOrigin?
        /// A mirror to ask instead of the registry.
        private(set) var mirror: RegistryMirror?
        /// The manifests that the store has of this repository.
        var stored: Set<ContentDigest> = []
        /// The longest `Retry-After` of a rate limit that a request waits for.
        var patience = ImageStoreLimits.maximumRetryAfter
        /// Set for a check, which ends at a longer `Retry-After` than this.
        var longestPause: Duration?

        init(_ reference: ImageReference, _ credentials: RegistryCredentials?) {
            registry = reference.registry
            repository = reference.repository
            self.credentials = credentials
        }

        /// Docker Hub's API host differs from the name used in references.
        var host: String { registry == "docker.io" ? "registry-1.docker.io" : registry }

        var name: String { registry + "/" + repository }

        /// The repository at a mirror, without the credentials, which are for the registry.
        func at(_ mirror: RegistryMirror) -> Target {
            var target = self
            target.mirror = mirror
            target.credentials = nil
            return target
        }

        /// Whether to repeat a request after a transient error. A mirror is not waited for: the registry comes next.
        func waits(after error: RegistryError, hasProgressed: Bool) -> Bool {
            if mirror != nil { return hasProgressed }
            if let longestPause, error.retryAfter ?? .zero > longestPause { return false }
            return !error.isRateLimit || (error.retryAfter ?? .zero) <= patience
        }
    }

    private struct TokenKey: Hashable {
        var base: String
        var repository: String
        var credentials: RegistryCredentials?
        var actions: String
        var source: String?

        /// The token scope, in the format that a registry's challenge would use.
        var scope: String {
            guard !actions.isEmpty else { return "" }
            return "repository:\(repository):\(actions)" + (source.map { " repository:\($0):pull" } ?? "")
        }
    }

    private struct State {
        var baseURLs: [String: String] = [:]
        var authorizations: [TokenKey: (header: String, expires: ContinuousClock.Instant?)] = [:]
    }

    let pool: NIOThreadPool
    private let retry: RetryPolicy
    let transport: RegistryTransport
    let mirrors: [RegistryMirror]
    /// Holds the manifests of ``Target/stored``.
    let blobs: BlobStore?
    let recent = Mutex(RecentManifests())
    /// The build times of the images that checks have measured, by the digests of their tags.
    let buildTimes = Mutex<[ContentDigest: Timestamp?]>([:])
    private let state = Mutex(State())

    init(
        insecure: InsecureRegistries, proxies: ProxySettings = .none, pool: NIOThreadPool,
        retry: RetryPolicy = RetryPolicy(), mirrors: [RegistryMirror] = [], blobs: BlobStore? = nil
    ) {
        self.mirrors = mirrors
        self.blobs = blobs
        self.pool = pool
        self.retry = retry
        transport = RegistryTransport(insecure: insecure, proxies: proxies, pool: pool)
    }

    func shutdown() async throws { try await transport.shutdown() }

    /// Runs `body` until it succeeds, fails permanently, or has failed too often in a row without `progress`
    /// increasing.
    ///
    /// - Parameter deadline: no retry starts after it; the last error is thrown instead.
    func retrying<Value: Sendable>(
        at target: Target, progress: () -> Int64 = { 0 }, until deadline: ContinuousClock.Instant? = nil,
        _ body: () async throws -> Value
    ) async throws -> Value {
        var attempt = 0
        var reached = progress()
        while true {
            do {
                return try await body()
            } catch is CancellationError {
                throw CancellationError()
            } catch let failure as Failure {
                throw failure
            } catch let error as FileError {
                throw Failure(.internal, "cannot store what the registry sent", cause: error)
            } catch {
                let error = RegistryError(transport: error)
                try Task.checkCancellation()
                let now = progress()
                guard target.waits(after: error, hasProgressed: now > reached) else { throw error }
                attempt = now > reached ? 0 : attempt
                reached = now
                guard error.isTransient, attempt + 1 < retry.attempts,
                    let pause = retry.delay(after: attempt, asked: error.retryAfter),
                    deadline.map({ ContinuousClock.now + pause < $0 }) ?? true
                else { throw error }
                try await Clock.sleep(for: pause)
                attempt += 1
            }
        }
    }

    /// Sends with the authorization that the registry wants; a status outside `accepting` is thrown as
    /// ``RegistryError``. A peer origin answers directly, without authorization or status check.
    func send(_ request: RegistryRequest, to target: Target, accepting: Set<UInt>) async throws -> HTTPClientResponse {
        if let origin = target.origin { return try await origin.answer(request) }
        let base = try await baseURL(of: target)
        let key = TokenKey(
            base: base, repository: target.repository, credentials: target.credentials, actions: request.actions,
            source: request.source)
        var request = request
        // A mirror of several registries would otherwise answer with Docker Hub's image of the same name (distribution
        // spec, "Registry Proxying"). Requests to mirrors have no other query.
        if target.mirror != nil, target.registry != "docker.io" {
            request.location += "?ns=" + target.registry.percentEncoded
        }
        var response = try await execute(request, base: base, authorization: cachedAuthorization(key))
        // A challenge names the server that gets the password, so that of a registry's storage does not count.
        if response.status.code == 401, RegistryTransport.isAnswer(response, from: base),
            let challenge = AuthenticationChallenge.parse(response.headers["www-authenticate"])
        {
            let body = await errorBody(response)
            guard let header = try await authorization(for: challenge, key: key, base: base) else {
                throw RegistryError(status: 401, body: body, hasCredentials: false)
            }
            response = try await execute(request, base: base, authorization: header)
        }
        let status = UInt(response.status.code)
        guard accepting.contains(status) else {
            if status == 401 { state.withLock { $0.authorizations[key] = nil } }
            var error = RegistryError(
                status: status, body: await errorBody(response), hasCredentials: target.credentials != nil)
            error.note(retryAfter: response.headers.first(name: "retry-after"), now: Clock.wallTime)
            throw error
        }
        return response
    }

    /// Whether a location from the registry is a full URL; it may also be relative.
    static func isAbsolute(_ location: String) -> Bool {
        location.hasPrefix("http://") || location.hasPrefix("https://")
    }

    func errorBody(_ response: HTTPClientResponse) async -> [UInt8] {
        guard let buffer = try? await response.body.collect(upTo: ImageStoreLimits.maximumErrorBodyBytes) else {
            return []
        }
        return [UInt8](buffer.readableBytesView)
    }

    private func execute(
        _ request: RegistryRequest, base: String, authorization: String?
    ) async throws -> HTTPClientResponse {
        let url = Self.isAbsolute(request.location) ? request.location : base + request.location
        var message = HTTPClientRequest(url: url)
        message.method = request.method
        for (name, value) in request.headers { message.headers.add(name: name, value: value) }
        // An upload location may be a presigned URL on another host, which must not get our token.
        if let authorization, url.hasPrefix(base + "/") {
            message.headers.add(name: "Authorization", value: authorization)
        }
        switch request.content {
        case .none: if request.method == .POST || request.method == .PUT { message.body = .bytes(ByteBuffer()) }
        case .bytes(let bytes): message.body = .bytes(ByteBuffer(bytes: bytes))
        case .file(let chunks, let size): message.body = .stream(chunks, length: .known(size))
        }
        return try await transport.execute(message, timeout: request.timeout)
    }

    /// Uses HTTPS, unless the registry is listed as insecure and serves only HTTP. Probes until one scheme responds,
    /// then caches it. HTTPS goes first, so that a registry that redirects from HTTP never gets credentials in clear
    /// text.
    private func baseURL(of target: Target) async throws -> String {
        if let mirror = target.mirror { return mirror.url }
        let host = target.host
        guard await transport.isInsecure(host) else { return "https://" + host }
        if let known = state.withLock({ $0.baseURLs[host] }) { return known }
        for base in ["https://" + host, "http://" + host] {
            guard try await answers(base) else { continue }
            state.withLock { $0.baseURLs[host] = base }
            return base
        }
        return "https://" + host
    }

    private func answers(_ base: String) async throws -> Bool {
        let request = HTTPClientRequest(url: base + "/v2/")
        do {
            let response = try await transport.execute(
                request, timeout: .seconds(ImageStoreLimits.responseHeadTimeoutSeconds))
            _ = await errorBody(response)
            return true
        } catch {
            try Task.checkCancellation()
            return false
        }
    }

    private func cachedAuthorization(_ key: TokenKey) -> String? {
        if let token = key.credentials?.registryToken { return "Bearer " + token }
        return state.withLock { state in
            guard let cached = state.authorizations[key] else { return nil }
            if let expires = cached.expires, expires < .now {
                state.authorizations[key] = nil
                return nil
            }
            return cached.header
        }
    }

    private func keep(_ header: String, for key: TokenKey, until expiry: ContinuousClock.Instant?) {
        state.withLock { state in
            if state.authorizations.count >= ImageStoreLimits.cachedAuthorizations { state.authorizations = [:] }
            state.authorizations[key] = (header, expiry)
        }
    }

    private func authorization(
        for challenge: AuthenticationChallenge, key: TokenKey, base: String
    ) async throws -> String? {
        switch challenge {
        case .basic:
            guard let credentials = key.credentials, credentials.identityToken == nil else { return nil }
            let header = Self.basic(credentials)
            keep(header, for: key, until: nil)
            return header
        case .bearer(let realm, let service, let scope):
            guard realm.hasPrefix("https://") || (realm.hasPrefix("http://") && base.hasPrefix("http://")) else {
                throw RegistryError(
                    code: .failedPrecondition, description: "it asks for tokens of \(realm), which is not HTTPS",
                    isTransient: false)
            }
            let scope = scope ?? key.scope
            let (token, lifetime) = try await token(realm, service: service, scope: scope, key.credentials)
            let seconds = max(0, lifetime.saturatingSubtract(ImageStoreLimits.tokenRenewalMarginSeconds))
            let header = "Bearer " + token
            keep(header, for: key, until: .now + .seconds(seconds))
            return header
        }
    }

    private func token(
        _ realm: String, service: String?, scope: String, _ credentials: RegistryCredentials?
    ) async throws -> (token: String, seconds: Int64) {
        struct Answer: Decodable {
            var token: String?
            var accessToken: String?
            var expiresIn: Int64?

            enum CodingKeys: String, CodingKey {
                case token
                case accessToken = "access_token"
                case expiresIn = "expires_in"
            }
        }
        let request = Self.tokenRequest(realm, service: service, scope: scope, credentials)
        let response = try await transport.execute(
            request, timeout: .seconds(ImageStoreLimits.responseHeadTimeoutSeconds))
        let body = await errorBody(response)
        guard response.status.code == 200 else {
            var error = RegistryError(
                status: UInt(response.status.code), body: body, hasCredentials: credentials != nil)
            error.note(retryAfter: response.headers.first(name: "retry-after"), now: Clock.wallTime)
            throw error
        }
        let answer = try? JSONDecoder().decode(Answer.self, from: Data(body))
        guard let token = answer?.token ?? answer?.accessToken else {
            throw RegistryError(
                code: .unavailable, description: "its token server \(realm) sent no token", isTransient: false)
        }
        return (token, answer?.expiresIn ?? ImageStoreLimits.defaultTokenLifetimeSeconds)
    }

    /// Uses OAuth 2 for an identity token (distribution's "OAuth2 token authentication"), otherwise the older GET
    /// request.
    private static func tokenRequest(
        _ realm: String, service: String?, scope: String, _ credentials: RegistryCredentials?
    ) -> HTTPClientRequest {
        if let token = credentials?.identityToken {
            let fields = [
                ("grant_type", "refresh_token"), ("service", service ?? ""), ("client_id", "swarm"), ("scope", scope),
                ("refresh_token", token),
            ]
            var request = HTTPClientRequest(url: realm)
            request.method = .POST
            request.headers.add(name: "Content-Type", value: "application/x-www-form-urlencoded")
            request.body = .bytes(
                ByteBuffer(string: fields.map { "\($0)=\($1.percentEncoded)" }.joined(separator: "&")))
            return request
        }
        var query = scope.split(separator: " ").map { "scope=" + String($0).percentEncoded }
        if let service { query.insert("service=" + service.percentEncoded, at: 0) }
        var request = HTTPClientRequest(url: realm + (realm.contains("?") ? "&" : "?") + query.joined(separator: "&"))
        if let credentials { request.headers.add(name: "Authorization", value: Self.basic(credentials)) }
        return request
    }

    private static func basic(_ credentials: RegistryCredentials) -> String {
        "Basic " + Data("\(credentials.username):\(credentials.password)".utf8).base64EncodedString()
    }
}

/// A file as an asynchronous sequence, read on the store's threads; it can be read more than once.
struct FileChunks: AsyncSequence, Sendable {
    let path: String
    let pool: NIOThreadPool
    var onRead: @Sendable (Int) -> Void = { _ in }

    struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let chunks: FileChunks
        fileprivate var file: OpenFile?

        mutating func next() async throws -> ByteBuffer? {
            let path = chunks.path
            let current = file
            let (open, bytes) = try await chunks.pool.runIfActive {
                let file = try current ?? OpenFile(path, 0)
                return (file, try file.readChunk(ImageStoreLimits.fileChunkBytes, path: path))
            }
            file = open
            chunks.onRead(bytes.count)
            return bytes.isEmpty ? nil : ByteBuffer(bytes: bytes)
        }
    }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(chunks: self, file: nil) }
}

/// How a blob came into a repository.
enum BlobUpload: Hashable, Sendable {
    case wasThere, sent
    /// The registry mounted the blob from another repository.
    case mounted(from: String)
}

extension RegistryClient {
    /// Registries differ in how they confirm a write: Amazon ECR answers a PATCH with 201, where the spec has 202.
    static let successes: Set<UInt> = [200, 201, 202, 204]

    /// Uploads a blob unless the repository has it.
    ///
    /// - Parameter source: a repository of the same registry that may have the blob.
    func upload(
        _ descriptor: ContentDescriptor, path: String, to target: Target, source: String? = nil,
        onRead: @escaping @Sendable (Int) -> Void
    ) async throws -> BlobUpload {
        try await retrying(at: target) {
            let blobs = "/v2/\(target.repository)/blobs/"
            var request = RegistryRequest(method: .HEAD, location: "\(blobs)\(descriptor.digest)")
            request.actions = "pull,push"
            if try await send(request, to: target, accepting: [200, 404]).status.code == 200 { return .wasThere }
            request.method = .POST
            request.location = blobs + "uploads/"
            let started = try await begin(request, of: descriptor.digest, from: source, to: target)
            _ = await errorBody(started)
            if let source, started.status.code == 201 { return .mounted(from: source) }
            request.method = .PATCH
            request.location = try Self.location(started)
            request.headers = [("Content-Type", "application/octet-stream")]
            request.content = .file(FileChunks(path: path, pool: pool, onRead: onRead), size: descriptor.size)
            request.timeout = .hours(ImageStoreLimits.uploadTimeoutHours)
            let sent = try await send(request, to: target, accepting: Self.successes)
            _ = await errorBody(sent)
            let location = try sent.headers.contains(name: "location") ? Self.location(sent) : request.location
            request.method = .PUT
            request.location =
                location + (location.contains("?") ? "&" : "?") + "digest=" + "\(descriptor.digest)".percentEncoded
            request.content = .none
            _ = await errorBody(try await send(request, to: target, accepting: Self.successes))
            return .sent
        }
    }

    /// Starts an upload, or avoids it: a registry that has the blob in the source repository responds with 201
    /// (distribution spec, "Mounting a blob from another repository").
    private func begin(
        _ request: RegistryRequest, of blob: ContentDigest, from source: String?, to target: Target
    ) async throws -> HTTPClientResponse {
        if let source {
            var mount = request
            mount.location += "?mount=\("\(blob)".percentEncoded)&from=\(source.percentEncoded)"
            mount.source = source
            // If the account cannot read the source, or the registry cannot mount, upload the blob instead.
            do { return try await send(mount, to: target, accepting: [201, 202]) } catch is RegistryError {}
        }
        return try await send(request, to: target, accepting: [202])
    }

    private static func location(_ response: HTTPClientResponse) throws -> String {
        guard let location = response.headers.first(name: "location"), isAbsolute(location) || location.hasPrefix("/")
        else {
            throw RegistryError(code: .unavailable, description: "it gave no upload location", isTransient: false)
        }
        return location
    }
}
