import EnginePorts
import Glibc
import HTTPTypes
import HummingbirdCore
import LinuxSystem
import Logging
import NIOCore
import NIOPosix
import Primitives

/// Serves one subject over plain TCP, outside of the API's routes and their authentication.
struct PlainListener: Sendable {
    let host: String
    let port: Int
    /// The words for messages: the subject in the plural, its path, and swarmd's option for the address.
    private let subject: String
    private let path: String
    private let option: String
    /// Maximum concurrent connections. Further clients wait until one closes or reaches the idle timeout.
    var connections = EngineLimits.metricsConnections

    /// - Parameter address: `HOST:PORT`, with IPv6 addresses in brackets.
    init(_ address: String, subject: String, path: String, option: String) throws(Failure) {
        let place = try ListenAddress(address)
        guard place.port > 0 else { throw ListenAddress.refusal(address) }
        (host, port) = (place.host, place.port)
        (self.subject, self.path, self.option) = (subject, path, option)
    }

    /// Runs until the task is cancelled. If it cannot listen, it logs the reason once and keeps retrying, because a
    /// node works without this listener.
    ///
    /// - Parameters:
    ///   - pause: the retry interval.
    ///   - owner: returns the name of the process that uses a port on an address, if known.
    func run(
        _ api: EngineAPI, _ logger: Logger, pause: Duration,
        owner: @Sendable (_ host: String, _ port: UInt16) -> String?,
        respond: @escaping @Sendable (Request) async -> Response
    ) async throws {
        var known: String?
        while true {
            do {
                try await serve(api, logger, respond)
                known = nil
            } catch {
                try Task.checkCancellation()
                let reason = "\(error)"
                if reason != known {
                    logger.error("\(subject) are not served at \(address) for now: \(explain(error, owner))")
                }
                known = reason
            }
            try await Clock.sleep(for: pause)
        }
    }

    private var address: String { "\(host.contains(":") ? "[\(host)]" : host):\(port)" }

    private func serve(_ api: EngineAPI, _ logger: Logger, _ respond: @escaping @Sendable (Request) async -> Response)
        async throws
    {
        let server = Server(
            childChannelSetup: HTTP1Channel(
                responder: api.writing(logger) { request, _ in await respond(request) },
                configuration: HTTP1Channel.Configuration(idleTimeout: TimeAmount(EngineLimits.metricsIdleTimeout))),
            configuration: ServerConfiguration(
                address: .hostname(host, port: port),
                availableConnectionsDelegate: MaximumAvailableConnections(connections, logger: logger)),
            onServerRunning: { _ in logger.info("\(subject) are at http://\(address)\(path)") },
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger)
        try await server.run()
    }

    private func explain(_ error: any Error, _ owner: (String, UInt16) -> String?) -> String {
        switch (error as? IOError)?.errnoCode {
        case EADDRINUSE:
            let program = owner(host, UInt16(port)) ?? "another program"
            return "port \(port) is in use by \(program); stop it, or use another port for \(option)"
        case EADDRNOTAVAIL:
            return "this machine does not have the address \(host); use one that it has for \(option)"
        default: return "\(error)"
        }
    }
}
