import ACME
import AsyncHTTPClient
import ConnectionFaults
import EnginePorts
import Glibc
import ImageStore
import LinuxSystem
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Primitives
import Problems

/// Sends notifications, pings and the notices of `git follow --notify`, through swarmd's HTTP proxy if it has one.
struct NotificationSender: NotificationPort {
    private static let timeoutSeconds: Int64 = 10
    /// For the body of a refusal. The request's own timeout ends with the headers.
    private static let refusalTimeout = Duration.seconds(2)

    func send(_ notification: NotificationRequest) async -> NotificationOutcome {
        if let envelope = notification.envelope { return await MailSender(envelope).send(notification.body ?? []) }
        var request = HTTPClientRequest(url: notification.url)
        for (name, value) in notification.headers { request.headers.add(name: name, value: value) }
        if let body = notification.body {
            request.method = .POST
            request.body = .bytes(ByteBuffer(bytes: body))
        }
        let client = HTTPClient(
            eventLoopGroupProvider: .singleton, configuration: Self.configuration(for: notification.url))
        let outcome: NotificationOutcome
        do {
            let response = try await client.execute(request, timeout: .seconds(Self.timeoutSeconds))
            outcome = await Self.outcome(of: response, refusalBytes: notification.refusalBytes)
        } catch { outcome = .failed(reason: Self.reason(for: error), retryAfter: nil) }
        try? await client.shutdown().get()
        return outcome
    }

    /// Follows no redirects, and does not retry a connection.
    static func configuration(for url: String) -> HTTPClient.Configuration {
        var configuration = HTTPClient.Configuration(redirectConfiguration: .disallow)
        configuration.connectionPool.retryConnectionEstablishment = false
        let proxies = try? ProxySettings(environment: { getenv($0).map { String(cString: $0) } })
        if let proxy = proxies?.server(for: url) {
            configuration.proxy = .server(
                host: proxy.host, port: proxy.port,
                authorization: proxy.account.map { .basic(username: $0.username, password: $0.password) })
        }
        return configuration
    }

    private static func outcome(of response: HTTPClientResponse, refusalBytes: Int) async -> NotificationOutcome {
        let code = Int(response.status.code)
        let advice: String
        switch code {
        case 200..<300: return .accepted
        case 300..<400: advice = ", and redirects are not followed"
        case 400, 415, 422: advice = ", and may expect another format"
        case 401, 403: advice = ", and may need a token"
        default: advice = ""
        }
        let wait = response.headers.first(name: "Retry-After").flatMap { text -> Duration? in
            // Discord's seconds may have a fraction.
            ACMERefusal.delay(text, now: Clock.wallTime) ?? Duration(goNotation: text + "s")
        }
        let answer = refusalBytes > 0 ? await start(of: response.body, limit: refusalBytes) : []
        // The standard phrase replaces the server's own.
        return .failed(
            reason: "it answers \(HTTPResponseStatus(statusCode: code))\(advice)", retryAfter: wait, answer: answer)
    }

    /// The bytes that arrive before the limit, the timeout or an error.
    private static func start(of body: HTTPClientResponse.Body, limit: Int) async -> [UInt8] {
        let start = try? await withCutoff(refusalTimeout) {
            var (bytes, pieces) = ([UInt8](), body.makeAsyncIterator())
            while bytes.count < limit, let piece = try? await pieces.next() {
                bytes += piece.readableBytesView.prefix(limit - bytes.count)
            }
            return bytes
        }
        return start ?? []
    }

    /// The libraries' own descriptions may name the host, which is the secret of some webhooks.
    static func reason(for error: any Error) -> String {
        let timeouts: [HTTPClientError] = [.deadlineExceeded, .connectTimeout, .readTimeout, .tlsHandshakeTimeout]
        switch error {
        case is IOError, ChannelError.connectTimeout: return ConnectionFault(error).description
        case let error as NIOConnectionError:
            return error.connectionErrors.first.map { reason(for: $0.error) } ?? "its host name is not found"
        case let error as HTTPClientError:
            return timeouts.contains(error) ? "no answer within \(timeoutSeconds) s" : error.shortDescription
        case is NIOSSLError, is NIOSSLExtraError, is BoringSSLError:
            return "TLS has failed: it needs a certificate for its name that the managers trust"
        case is HTTPParserError: return "its answer is not HTTP"
        default: return "the connection has failed (\(type(of: error)))"
        }
    }
}
