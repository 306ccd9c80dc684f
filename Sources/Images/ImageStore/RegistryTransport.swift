import AsyncHTTPClient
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
        // With proxies, redirects are followed manually, because the new host may need a different client.
        let follows = proxies.isEmpty
        var clients: [Way: HTTPClient] = [:]
        for proxy in [nil] + proxies.proxies.map(Optional.init) {
            for isTrusting in [false, true] {
                clients[Way(proxy: proxy, isTrusting: isTrusting)] = RegistryTransport.client(
                    proxy, isTrusting, follows: follows)
            }
        }
        self.clients = clients
    }

    private static func client(_ proxy: ProxySettings.Proxy?, _ isTrusting: Bool, follows: Bool) -> HTTPClient {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.certificateVerification = isTrusting ? .none : .fullVerification
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: tls,
            redirectConfiguration: follows ? .follow(max: ImageStoreLimits.redirects, allowCycles: false) : .disallow,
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
        while true {
            let (client, tls) = try await way(to: message.url)
            message.tlsConfiguration = tls
            let response = try await client.execute(message, timeout: timeout)
            guard !proxies.isEmpty, let next = RegistryTransport.next(message, after: response) else { return response }
            guard rest > 0 else { throw HTTPClientError.redirectLimitReached }
            rest -= 1
            message = next
        }
    }

    /// The request that follows a redirect; nil if the response is no redirect, or the request must not be repeated.
    private static func next(_ message: HTTPClientRequest, after response: HTTPClientResponse) -> HTTPClientRequest? {
        guard let location = response.headers.first(name: "location") else { return nil }
        let isRead = message.method == .GET || message.method == .HEAD
        switch response.status.code {
        case 301, 302, 303: guard isRead else { return nil }
        case 307, 308: break
        default: return nil
        }
        let origin = RegistryTransport.origin(of: message.url)
        var next = message
        next.url = RegistryClient.isAbsolute(location) ? location : origin + location
        // Do not send credentials to another origin.
        if RegistryTransport.origin(of: next.url) != origin { next.headers.remove(name: "Authorization") }
        return next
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
    private func way(to url: String) async throws -> (HTTPClient, TLSConfiguration?) {
        let authority = String(url.drop { $0 != ":" }.dropFirst(3).prefix { $0 != "/" && $0 != "?" })
        let proxy = proxies.proxy(for: url)
        // With a proxy, do not resolve the name: this machine may be unable to.
        let isTrusting = proxy == nil ? await isInsecure(authority) : insecure.contains(authority)
        let way = Way(proxy: proxy, isTrusting: isTrusting)
        guard let client = clients[way] else { throw HTTPClientError.invalidURL }
        var tls = url.hasPrefix("https:") ? try await certificates(for: authority) : nil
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
