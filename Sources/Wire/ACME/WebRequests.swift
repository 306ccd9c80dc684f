import AsyncHTTPClient
import LinuxSystem
import NIOCore
import NIOPosix
import NIOSSL
import Primitives

/// - Throws: ``Failure`` `deadlineExceeded` after `limit`.
func limited<Value: Sendable>(to limit: Duration, _ body: @escaping @Sendable () async throws -> Value) async throws
    -> Value
{
    try await withTimeout(limit, body) {
        throw Failure(.deadlineExceeded, "no answer within \(limit.components.seconds) s")
    }
}

extension HTTPClient {
    /// Runs `body` with a client that follows no redirects.
    static func using<Value>(
        tls: TLSConfiguration, proxy: Configuration.Proxy?, _ body: (HTTPClient) async throws -> Value
    ) async throws -> Value {
        var configuration = Configuration(
            tlsConfiguration: tls, redirectConfiguration: .disallow,
            timeout: .init(connect: .seconds(ACMELimits.connectSeconds)), proxy: proxy)
        // The pool's own retries would hide why a connection fails.
        configuration.connectionPool.retryConnectionEstablishment = false
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        let result: Result<Value, any Error>
        do { result = .success(try await body(client)) } catch { result = .failure(error) }
        try? await client.shutdown().get()
        return try result.get()
    }
}

/// Why a connection failed, in words that stay the same while the cause does.
enum ConnectionProblem: Equatable, CustomStringConvertible {
    case unresolved
    case tls
    case other(String)

    init(_ error: any Error) {
        switch error {
        case let error as NIOConnectionError:
            self = error.connectionErrors.first.map { ConnectionProblem($0.error) } ?? .unresolved
        case let error as IOError: self = .other(Errno(error.errnoCode).description)
        case let error as Failure: self = .other(error.message)
        case is NIOSSLError, is NIOSSLExtraError:
            self = .tls
        default: self = .other("\(error)".quotable)
        }
    }

    var description: String {
        switch self {
        case .unresolved: "its name does not resolve"
        case .tls: "the TLS handshake failed"
        case .other(let text): text
        }
    }
}
