import DockerSchema
import HTTPTypes
import HummingbirdCore
import HummingbirdTLS
public import LinuxSystem
public import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import Primitives

/// Serves ``EngineAPI`` on a unix socket, and optionally over TLS.
public struct EngineServer: Sendable {
    private let api: EngineAPI
    private let socket: LocalSocket
    private let secure: SecureListener?
    private let scope: Scope
    private let logger: Logger
    private let onListening: @Sendable () async -> Void

    /// The requests that a server accepts.
    public enum Scope: Sendable {
        case all
        /// For the socket that managers reach: only requests about one existing container, or for information that only
        /// this node has.
        case containers

        func allows(_ target: RequestTarget) -> Bool { self == .all || target.isForManagers }
    }

    /// - Parameters:
    ///   - socket: bound, but not listening yet.
    ///   - onListening: called once clients can connect.
    public init(
        api: EngineAPI, socket: LocalSocket, secure: SecureListener? = nil, scope: Scope = .all, logger: Logger,
        onListening: @escaping @Sendable () async -> Void = {}
    ) {
        self.api = api
        self.socket = socket
        self.secure = secure
        self.scope = scope
        self.logger = logger
        self.onListening = onListening
    }

    /// Serves until the task is cancelled, or a listener fails.
    public func run() async throws {
        let responder = EngineResponder(api: api, scope: scope, logger: logger)
        let connections = EngineChannel(
            base: HTTP1Channel(responder: api.writing(responder.respond)), api: api, scope: scope)
        let local = LocalListener(socket: socket, connections: connections, logger: logger, onListening: onListening)
        guard let secure else { return try await local.run() }
        let remote = Server(
            childChannelSetup: try TLSChannel(connections, tlsConfiguration: secure.configuration),
            configuration: ServerConfiguration(address: .hostname(secure.host, port: secure.port)),
            onServerRunning: { [logger] _ in logger.info("the API answers at tcp://\(secure.host):\(secure.port)") },
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await local.run() }
            group.addTask {
                try await remote.run()
                // The server only logs an error of its listener.
                if Task.isCancelled { return }
                throw Failure(.unavailable, "the API no longer accepts connections at \(secure.host):\(secure.port)")
            }
            try await group.next()
            group.cancelAll()
        }
    }
}

/// Routes requests, and converts errors to Docker's error body.
struct EngineResponder: Sendable {
    let api: EngineAPI
    let scope: EngineServer.Scope
    let logger: Logger

    func respond(to request: Request, on eventLoop: any EventLoop) async -> Response {
        var response: Response
        var path: [String]?
        let begun = Clock.now
        do {
            let target = try RequestTarget(request.head.path ?? "/")
            guard scope.allows(target) else {
                throw Failure(
                    .permissionDenied, "this socket only serves managers' requests about the containers of tasks")
            }
            let route = try Route(method: request.method, path: target.path)
            path = target.path
            response = try await api.answer(
                route, Exchange(request: request, target: target, eventLoop: eventLoop))
            for warning in response.warnings {
                logger.warning("\(request.method) \(request.head.path ?? ""): \(warning)")
            }
        } catch {
            response = (error as? RegistryErrorResponse)?.response ?? BriefAnswer(failure: error).response
            if response.status.code >= 500 {
                logger.warning("\(request.method) \(request.head.path ?? ""): \(error)")
            }
        }
        api.requests.route(request.method, path).note(status: response.status.code, after: Clock.now - begun)
        for (name, value) in CommonFields.all { response.headers[name] = value }
        // Close the connection after each response. The manager forwards this header to its client, whose next request
        // may be for another node.
        if scope == .containers { response.headers[.connection] = "close" }
        return response
    }
}

/// HTTP/1.1 connections with the ``BriefRequests`` fast path in front of Hummingbird.
private struct EngineChannel: ServerChildChannel {
    let base: HTTP1Channel
    let api: EngineAPI
    let scope: EngineServer.Scope

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        base.setup(channel: channel, logger: logger).flatMapThrowing { value in
            try BriefRequests.add(to: channel.pipeline.syncOperations, api, scope, logger)
            if scope == .all { try RemoteRequests.add(to: channel.pipeline.syncOperations, api, logger) }
            return value
        }
    }

    func handle(value: HTTP1Channel.Value, logger: Logger) async { await base.handle(value: value, logger: logger) }
}

extension EngineAPI {
    /// Writes the responses of `respond` with a date, and without a body for `HEAD`.
    func writing(
        _ respond: @escaping @Sendable (Request, any EventLoop) async -> Response
    ) -> HTTPChannelHandler.Responder {
        { [cluster] request, writer, channel in
            var response = await respond(request, channel.eventLoop)
            if request.method == .head { response = response.createHeadResponse() }
            response.headers[.date] = cluster.now().httpDate
            do {
                try await writer.write(response: response.head, body: response.body)
            } catch is HTTPParserError {
                // Rethrowing the parser error would send a second response.
                throw ChannelError.inputClosed
            }
        }
    }

    func answer(_ route: Route, _ exchange: Exchange) async throws -> Response {
        switch route {
        case .brief(let brief): try await answer(brief, try await exchange.wholeBody()).response
        case .stream:
            throw Failure(
                .invalidArgument,
                "a stream can only be requested after earlier requests on the connection are answered, and `attach/ws` only as a WebSocket"
            )
        case .subject(let route): try await route.answer(exchange, by: self)
        }
    }
}
