import AsyncHTTPClient
import FoundationEssentials
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Synchronization

/// Sends requests to registries, choosing the certificate verification and the proxy per host.
final class RegistryTransport: Sendable {
    private struct Way: Hashable {
        var proxy: ProxySettings.Proxy?
        var isTrusting: Bool
    }

    private let insecure: InsecureRegistries
    private let proxies: ProxySettings
    private let clients: [Way: HTTPClient]
    private let certificateFolder: String
    private let pool: NIOThreadPool
    /// Caches, by host and port, whether the host has an address in an insecure network.
    private let insecureNames = Mutex<[String: (isInsecure: Bool, until: ContinuousClock.Instant)]>([:])
    /// TLS settings from the certificate files, cached by host and port. Entries expire, because users replace the
    /// files on a running node.
    private let certificates = Mutex<[String: (tls: TLSConfiguration?, until: ContinuousClock.Instant)]>([:])

    init(
        insecure: InsecureRegistries, proxies: ProxySettings, pool: NIOThreadPool,
        certificateFolder: String = RegistryCertificates.folder
    ) {
        self.certificateFolder = certificateFolder
        self.insecure = insecure
        self.proxies = proxies
        self.pool = pool
        var clients: [Way: HTTPClient] = [:]
        for proxy in [nil] + proxies.proxies.map(Optional.init) {
            for isTrusting in [false, true] {
                clients[Way(proxy: proxy, isTrusting: isTrusting)] = RegistryTransport.client(proxy, isTrusting)
            }
        }
        self.clients = clients
    }

    private static func client(_ proxy: ProxySettings.Proxy?, _ isTrusting: Bool) -> HTTPClient {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.certificateVerification = isTrusting ? .none : .fullVerification
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: tls,
            // `execute` follows redirects, because the new host may need another proxy or certificate verification.
            redirectConfiguration: .disallow,
            timeout: .init(
                connect: .seconds(ImageStoreLimits.connectTimeoutSeconds),
                read: .seconds(ImageStoreLimits.idleTimeoutSeconds)))
        configuration.proxy = proxy.map { proxy in
            .server(
                host: proxy.host, port: proxy.port,
                authorization: proxy.credentials.map { .basic(username: $0.username, password: $0.password) })
        }
        // `RegistryClient` retries and reports the reason. The pool's own retries would hide a refused connection for
        // 10 s.
        configuration.connectionPool.retryConnectionEstablishment = false
        return HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
    }

    func shutdown() async throws {
        for client in clients.values { try await client.shutdown().get() }
    }

    /// Like `HTTPClient.execute`, but with the proxy and TLS settings of each host.
    func execute(_ message: HTTPClientRequest, timeout: TimeAmount) async throws -> HTTPClientResponse {
        var message = message
        message.headers.replaceOrAdd(name: "User-Agent", value: "swarm")
        var rest = ImageStoreLimits.redirects
        let firstURL = message.url
        while true {
            let (client, tls) = try await way(to: message.url, from: firstURL)
            message.tlsConfiguration = tls
            let response = try await client.execute(message, timeout: timeout)
            guard let next = RegistryTransport.next(message, after: response) else { return response }
            guard rest > 0 else { throw HTTPClientError.redirectLimitReached }
            rest -= 1
            message = next
        }
    }

    /// The request that follows a redirect; nil if the response is no redirect to an HTTP or HTTPS URL.
    private static func next(_ message: HTTPClientRequest, after response: HTTPClientResponse) -> HTTPClientRequest? {
        let status = response.status.code
        guard [301, 302, 303, 307, 308].contains(status), let location = response.headers.first(name: "location"),
            let target = URL(string: location, relativeTo: URL(string: message.url))?.absoluteURL,
            let scheme = target.scheme?.lowercased(), scheme == "http" || scheme == "https"
        else { return nil }
        var next = message
        next.url = scheme + String(target.absoluteString.dropFirst(scheme.count))
        // RFC 9110 section 15.4.
        let becomesGet = status == 303 ? message.method != .HEAD : status < 303 && message.method == .POST
        if becomesGet {
            next.method = .GET
            next.body = nil
            for name in ["Content-Length", "Content-Type"] { next.headers.remove(name: name) }
        }
        // Do not send credentials to another origin.
        if origin(of: next.url) != origin(of: message.url) { next.headers.remove(name: "Authorization") }
        return next
    }

    /// Whether the response, after all redirects, has come from the origin of this URL.
    static func isAnswer(_ response: HTTPClientResponse, from url: String) -> Bool {
        response.history.last.map { origin(of: $0.request.url) } == origin(of: url)
    }

    /// `HOST:PORT`, without the `USER:PASSWORD@` that may precede it.
    private static func authority(of url: String) -> String {
        let whole = url.drop { $0 != ":" }.dropFirst(3).prefix { !"/?#".contains($0) }
        return String(whole.split(separator: "@").last ?? "")
    }

    /// `https://HOST:PORT`.
    private static func origin(of url: String) -> String {
        let scheme = url.prefix { $0 != ":" }
        return scheme + "://" + url.dropFirst(scheme.count + 3).prefix { !"/?#".contains($0) }
    }

    /// Whether the host is listed as insecure or, as in Docker, resolves to an address in an insecure network.
    func isInsecure(_ authority: String) async -> Bool {
        if insecure.contains(authority) { return true }
        guard insecure.hasNetworks else { return false }
        if let known = insecureNames.withLock({ $0[authority] }), known.until > .now { return known.isInsecure }
        let addresses = try? await pool.runIfActive {
            HostAddresses.find(InsecureRegistries.host(of: authority))
        }
        let isInsecure = addresses?.contains { insecure.contains(address: $0) } ?? false
        // Cache failed lookups too, because they may take seconds.
        let until = ContinuousClock.Instant.now + .seconds(ImageStoreLimits.addressLifetimeSeconds)
        insecureNames.withLock { $0[authority] = (isInsecure, until) }
        return isInsecure
    }

    /// The client and TLS settings for a URL. Certificate verification is disabled if its host is listed as insecure.
    ///
    /// - Parameter firstURL: the URL before all redirects. Its certificate files also apply to a host that has none,
    ///   because a registry and its storage often share a private CA.
    private func way(to url: String, from firstURL: String) async throws -> (HTTPClient, TLSConfiguration?) {
        let authority = RegistryTransport.authority(of: url)
        let proxy = proxies.proxy(for: url)
        // With a proxy, do not resolve the name: this machine may be unable to.
        let isTrusting = proxy == nil ? await isInsecure(authority) : insecure.contains(authority)
        let way = Way(proxy: proxy, isTrusting: isTrusting)
        guard let client = clients[way] else { throw HTTPClientError.invalidURL }
        var tls = url.hasPrefix("https:") ? try await certificates(for: authority) : nil
        if tls == nil, url != firstURL, url.hasPrefix("https:") {
            tls = try await certificates(for: RegistryTransport.authority(of: firstURL))
        }
        if isTrusting { tls?.certificateVerification = .none }
        return (client, tls)
    }

    private func certificates(for authority: String) async throws -> TLSConfiguration? {
        // Most registries have no certificate directory, and should not wait for a pool thread.
        guard Files.exists(certificateFolder + "/" + authority) else { return nil }
        if let known = certificates.withLock({ $0[authority] }), known.until > .now { return known.tls }
        let folder = certificateFolder
        let tls = try await pool.runIfActive { try RegistryCertificates.read(for: authority, in: folder) }
        let until = ContinuousClock.Instant.now + .seconds(ImageStoreLimits.certificateLifetimeSeconds)
        certificates.withLock { $0[authority] = (tls, until) }
        return tls
    }
}
