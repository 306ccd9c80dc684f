import Glibc
import HTTPTypes
import HummingbirdCore
public import Logging
import NIOCore
import NIOPosix
public import Primitives

/// Serves metrics, and nothing else, over plain TCP without authentication.
public struct MetricsListener: Sendable {
    let host: String
    let port: Int
    /// Maximum concurrent connections. Further clients wait until one closes or reaches the idle timeout.
    var connections = EngineLimits.metricsConnections

    /// - Parameter address: `HOST:PORT`, with IPv6 addresses in brackets.
    public init(_ address: String) throws(Failure) {
        let place = try ListenAddress(address)
        guard place.port > 0 else { throw ListenAddress.refusal(address) }
        (host, port) = (place.host, place.port)
    }

    /// Runs until the task is cancelled. If it cannot listen, it logs the reason once and keeps retrying, because a
    /// node works without monitoring.
    ///
    /// - Parameters:
    ///   - pause: the retry interval.
    ///   - owner: returns the name of the process that uses a port on an address, if known.
    public func run(
        _ api: EngineAPI, _ logger: Logger, pause: Duration = EngineLimits.metricsRetryPause,
        owner: @Sendable (_ host: String, _ port: UInt16) -> String?
    ) async throws {
        var known: String?
        while true {
            do {
                try await serve(api, logger)
                known = nil
            } catch {
                try Task.checkCancellation()
                let reason = "\(error)"
                if reason != known {
                    logger.error("metrics are not served at \(address) for now: \(explain(error, owner))")
                }
                known = reason
            }
            try await Task.sleep(for: pause)
        }
    }

    private var address: String { "\(host.contains(":") ? "[\(host)]" : host):\(port)" }

    private func serve(_ api: EngineAPI, _ logger: Logger) async throws {
        let server = Server(
            childChannelSetup: HTTP1Channel(
                responder: api.writing { request, _ in await MetricsListener.respond(to: request, api) },
                configuration: HTTP1Channel.Configuration(idleTimeout: TimeAmount(EngineLimits.metricsIdleTimeout))),
            configuration: ServerConfiguration(
                address: .hostname(host, port: port),
                availableConnectionsDelegate: MaximumAvailableConnections(connections, logger: logger)),
            onServerRunning: { [address] _ in logger.info("metrics are at http://\(address)/metrics") },
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger)
        try await server.run()
    }

    private func explain(_ error: any Error, _ owner: (String, UInt16) -> String?) -> String {
        switch (error as? IOError)?.errnoCode {
        case EADDRINUSE:
            let program = owner(host, UInt16(port)) ?? "another program"
            return "port \(port) is in use by \(program); stop it, or use another port for --metrics-address"
        case EADDRNOTAVAIL:
            return "this machine does not have the address \(host); use one that it has for --metrics-address"
        default: return "\(error)"
        }
    }

    private static func respond(to request: Request, _ api: EngineAPI) async -> Response {
        guard request.uri.path == "/metrics" else {
            return Response(
                status: .notFound, headers: [.contentType: "text/plain; charset=utf-8"],
                body: ResponseBody(byteBuffer: ByteBuffer(string: "metrics are at /metrics\n")))
        }
        guard request.method == .get || request.method == .head else {
            return Response(status: .methodNotAllowed, headers: [.allow: "GET, HEAD"])
        }
        return await api.metricsAnswer(to: request)
    }
}
