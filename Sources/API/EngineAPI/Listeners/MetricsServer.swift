public import EnginePorts
import HTTPTypes
import HummingbirdCore
public import Logging
import MonitorAPI
import NIOCore
public import Primitives

/// Serves metrics, and nothing else, over plain TCP without authentication.
public struct MetricsListener: Sendable {
    var listener: PlainListener

    /// - Parameter address: `HOST:PORT`, with IPv6 addresses in brackets.
    public init(_ address: String) throws(Failure) {
        listener = try PlainListener(address, subject: "metrics", path: "/metrics", option: "--metrics-address")
    }

    /// Runs until the task is cancelled, also while it cannot listen.
    ///
    /// - Parameters:
    ///   - pause: the retry interval.
    ///   - owner: returns the name of the process that uses a port on an address, if known.
    public func run(
        _ api: EngineAPI, _ logger: Logger, pause: Duration = EngineLimits.metricsRetryPause,
        owner: @Sendable (_ host: String, _ port: UInt16) -> String?
    ) async throws {
        try await listener.run(api, logger, pause: pause, owner: owner) { await MetricsListener.respond(to: $0, api) }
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
        return await api.monitorAPI.metricsAnswer(to: request)
    }
}
