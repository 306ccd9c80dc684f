import Access
import ClusterModel
import DockerSchema
import EngineCore
import EnginePorts
import Glibc
import HTTPTypes
import HummingbirdCore
import ImageAPI
public import LinuxSystem
public import Logging
import NIOCore
import NIOHTTP1
import NIOSSL
import Primitives
import Synchronization
import UserAPI

/// Serves ``EngineAPI`` on a unix socket, and optionally over TLS.
public struct EngineServer: Sendable {
    private let api: EngineAPI
    private let socket: LocalSocket
    private let secure: SecureListener?
    private let scope: Scope
    private let logger: Logger
    private let onListening: @Sendable () async -> Void
    /// Whether the socket's clients are administrators under the names of their accounts, instead of the API's caller.
    public var namesAccounts = false
    private let open = OpenConnections()

    /// The requests that a server accepts.
    public enum Scope: Sendable {
        case all
        /// For the socket that managers reach: only requests about one existing container or a build, or for
        /// information that only this node has.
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
        guard let secure else { return try await serveSocket() }
        try await withWatchdog({ try await serveSocket() }, watchdog: { try await serve(secure) })
    }

    private func serveSocket() async throws {
        // NIO closes the descriptor that it is given, so pass a duplicate.
        let number = try socket.descriptor.duplicate().release()
        let listener = try await ConnectionListener(number, allowsHalfClosure: true) { channel in
            channel.eventLoop.makeCompletedFuture {
                if api.caller == .viewSocket { try open.add(channel, limit: EngineLimits.viewConnections) }
                return namesAccounts ? api.acting(as: try LocalPeer(of: channel).caller) : api
            }.flatMap { $0.serve(channel, scope: scope, logger) }
        } handle: {
            await $0.run()
        }
        // NIO's backlog option has no effect on an existing socket.
        try socket.listen(waiting: EngineLimits.waitingConnections)
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { await onListening() }
            try await listener.run()
            group.cancelAll()
        }
    }

    /// Every certificate of the listener's own authority is an administrator's.
    private func serve(_ secure: SecureListener) async throws {
        let context = try NIOSSLContext(configuration: secure.configuration)
        let connections = TLSConnections {
            context
        } identify: { certificate, origin in
            let author = Author(name: certificate?.subjectText ?? "a certificate")
            let api = api.acting(as: Caller(author: author, rights: .administrator, origin: origin))
            return TLSConnections.Client(isIdentified: true) { api.serve($0, scope: scope, logger) }
        }
        let listener = try await listen(connections, at: secure)
        logger.info("the API answers at tcp://\(secure.host):\(secure.port)")
        try await listener.run()
        throw Failure(.unavailable, "the API no longer accepts connections at \(secure.host):\(secure.port)")
    }

    /// Waits for an address that the machine does not have, as early in a boot.
    private func listen(_ connections: TLSConnections, at secure: SecureListener) async throws -> ConnectionListener {
        var isLogged = false
        while true {
            do {
                return try await connections.listen(host: secure.host, port: secure.port)
            } catch let error as IOError where error.errnoCode == EADDRNOTAVAIL {
                if !isLogged {
                    logger.error("the API is not served over TLS until this machine has the address \(secure.host)")
                }
                isLogged = true
            }
            try await Clock.sleep(for: EngineLimits.metricsRetryPause)
        }
    }
}

/// Counts the connections of a socket.
private final class OpenConnections: Sendable {
    private let count = Atomic(0)

    func add(_ channel: any Channel, limit: Int) throws(Failure) {
        let now = count.add(1, ordering: .relaxed).newValue
        channel.closeFuture.whenComplete { _ in self.count.subtract(1, ordering: .relaxed) }
        if now > limit { throw Failure(.resourceExhausted, "the socket has \(limit) connections, which is the limit") }
    }
}

/// Routes requests, and converts errors to Docker's error body.
struct EngineResponder: Sendable {
    let api: EngineAPI
    let scope: EngineServer.Scope
    let logger: Logger

    func respond(to request: Request, on channel: any Channel) async -> Response {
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
            let forwarded = HTTPField.Name(ForwardedCaller.header).flatMap { request.headers[$0] }
            response = try await api.acting(asForwarded: forwarded, in: scope).answer(
                route, Exchange(request: request, target: target, channel: channel))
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

extension EngineAPI {
    /// Writes the responses of `respond` with a date, and without a body for `HEAD`.
    func writing(
        _ logger: Logger, _ respond: @escaping @Sendable (Request, any Channel) async -> Response
    ) -> HTTPChannelHandler.Responder {
        { [cluster] request, writer, channel in
            var response = await respond(request, channel)
            if request.method == .head { response = response.createHeadResponse() }
            response.headers[.date] = cluster.now().httpDate
            do {
                try await writer.write(response: response.head, body: response.body)
            } catch is HTTPParserError {
                // Rethrowing the parser error would send a second response.
                throw ChannelError.inputClosed
            } catch let failure as Failure {
                logger.warning("\(request.method) \(request.head.path ?? "") was broken off: \(failure)")
                await channel.drainResponse()
                throw failure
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
        case .subject: try await answer(subject: route, exchange)
        }
    }

    private func answer(subject route: Route, _ exchange: Exchange) async throws -> Response {
        let checked: Route
        do {
            checked = try await authorize(route, exchange.request.method, exchange.target.path)
        } catch let failure as Failure where exchange.target.path.first == "v2" {
            throw RegistryErrorResponse(failure)
        }
        try checkFilters(of: exchange.query)
        guard case .subject(let subject) = checked else { throw Failure.unknownRoute }
        await record(AuditedCall(exchange.request.method, exchange.target), among: containers)
        return try await subject.answer(exchange, through: serving(exchange.request))
    }
}
