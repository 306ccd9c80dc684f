import ContainerAPI
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import ImageAPI
import LinuxSystem
import Logging
import NIOCore
import NIOHTTP1
import Primitives

/// A request that hijacks its connection for a program's streams.
struct StreamRequest: Sendable {
    let route: StreamRoute
    let target: RequestTarget
    /// Clients that send `Upgrade` get a 101. Others get the older 200, with a body that ends when the connection
    /// closes.
    let isUpgrade: Bool
    /// The `Sec-WebSocket-Key` header; nil for other clients.
    private let webSocketKey: String?
    let forwardedCaller: String?
    var body = ByteBuffer()

    /// nil unless the request is a well-formed ``StreamRoute``.
    init?(_ head: HTTPRequestHead) {
        let session = head.headers.first(name: "X-Docker-Expose-Session-Uuid") ?? ""
        guard ["/attach", "/start", "/forward", "/grpc", "/session"].contains(where: head.uri.contains),
            let method = HTTPRequest.Method(head.method.rawValue),
            let target = try? RequestTarget(head.uri),
            let route = StreamRoute(method, target.path, session: session)
        else { return nil }
        self.route = route
        self.target = target
        isUpgrade = head.headers.contains(name: "Upgrade")
        webSocketKey = head.headers.first(name: "Sec-WebSocket-Key")
        forwardedCaller = head.headers.first(name: ForwardedCaller.header)
        if case .attachWebSocket = route, webSocketKey == nil { return nil }
    }

    /// Hijacks the connection. The HTTP handlers receive no further data.
    func open(
        _ api: EngineAPI, before encoder: ChannelHandlerContext, _ logger: Logger
    ) throws {
        let channel = encoder.channel
        let client = ClientEnd(eventLoop: channel.eventLoop)
        try channel.pipeline.syncOperations.addHandler(client, position: .before(encoder.handler))
        if case .attachWebSocket = route {
            try WebSocketEnd.add(to: channel.pipeline.syncOperations, before: client)
        }
        try channel.pipeline.syncOperations.addHandler(SplitResponseHead(), position: .before(client))
        try channel.syncOptions?.setOption(.autoRead, value: false)
        let here = NIOLoopBound(client, eventLoop: channel.eventLoop)
        let begun = Clock.now
        // The task is never cancelled: everything it awaits has a timeout.
        Task {
            let answer: Result<StreamAnswer, any Error>
            do {
                guard body.readableBytes <= EngineLimits.briefBodyBytes else {
                    throw Failure(
                        .invalidArgument, "the request body is larger than \(EngineLimits.briefBodyBytes) bytes")
                }
                answer = .success(try await api.open(route, target, body))
            } catch {
                answer = .failure(error)
                logger.debug("\(route): \(error)")
            }
            api.requests.route(method, target.path).note(status: status(of: answer), after: Clock.now - begun)
            here.eventLoop.execute { send(answer, to: here.value, api) }
        }
    }

    private var method: HTTPRequest.Method { if case .attachWebSocket = route { .get } else { .post } }

    private func status(of answer: Result<StreamAnswer, any Error>) -> Int {
        switch answer {
        case .success(.brief(let answer)): answer.status.code
        case .success: isUpgrade ? 101 : 200
        case .failure(let error): BriefAnswer(failure: error).status.code
        }
    }

    private func send(_ answer: Result<StreamAnswer, any Error>, to client: ClientEnd, _ api: EngineAPI) {
        switch answer {
        case .success(.stream(let streams, let terms)):
            connect(streams, terms, to: client, head: head(hasFrames: terms.hasFrames, api), api)
        case .success(.streamWithLog(let lines, let streams, let terms)):
            let here = NIOLoopBound(client, eventLoop: client.eventLoop)
            // The task finishes at the end of the log, or when the client disconnects.
            Task {
                await write(lines, terms, to: here, api)
                here.eventLoop.execute { connect(streams, terms, to: here.value, head: ByteBuffer(), api) }
            }
        case .success(.brief(let answer)): end(client, with: answer, api)
        case .success(.failed(let failure, let hasFrames)):
            client.write(head(hasFrames: hasFrames, api))
            let text = Array("\(failure)\r\n".utf8)
            client.write(hasFrames ? StreamFrame.frame(.output, text) : ByteBuffer(bytes: text))
            client.finish()
        case .failure(let error): end(client, with: BriefAnswer(failure: error), api)
        }
    }

    /// Sends the response head and the existing log lines.
    private func write(
        _ lines: AsyncThrowingStream<ContainerLogLine, any Error>, _ terms: StreamTerms,
        to client: NIOLoopBound<ClientEnd>, _ api: EngineAPI
    ) async {
        var writer: any ResponseBodyWriter = ClientWriter(client: client)
        do {
            try await writer.write(head(hasFrames: terms.hasFrames, api))
            try await ContainerLogWriter(isRaw: !terms.hasFrames).write(lines, to: &writer)
        } catch {
            // The client has disconnected, which the session will notice.
        }
    }

    private func connect(
        _ streams: ProgramStreams, _ terms: StreamTerms, to client: ClientEnd, head: ByteBuffer, _ api: EngineAPI
    ) {
        let session = StreamSession(terms, client: client, api: api.containerAPI)
        do {
            let (ends, areConnected) = try streams.connect(
                to: session, isFramedPort: terms.isFramedPort, on: client.eventLoop)
            let here = NIOLoopBound((session, client, ends), eventLoop: client.eventLoop)
            areConnected.whenComplete { result in
                let (session, client, ends) = here.value
                switch result {
                case .success:
                    session.join(ends)
                    if let id = terms.execID {
                        client.onCut = { api.containerAPI.execLosses.note(.closedByDaemon, of: id) }
                    }
                    if terms.execID == nil, !terms.containerID.isEmpty {
                        client.join(api.nodeEvents.clients, of: terms.containerID)
                    }
                    client.begin(session, head: head)
                    session.start()
                case .failure(let error):
                    for end in ends { end.close() }
                    refuse(client, error, isAnswered: head.readableBytes == 0, api)
                }
            }
        } catch { refuse(client, error, isAnswered: head.readableBytes == 0, api) }
    }

    private func refuse(_ client: ClientEnd, _ error: any Error, isAnswered: Bool, _ api: EngineAPI) {
        if isAnswered { client.finish() } else { end(client, with: BriefAnswer(failure: error), api) }
    }

    /// Sends an ordinary response and closes the connection, because the decoder reads no further request after an
    /// upgrade request.
    private func end(_ client: ClientEnd, with answer: BriefAnswer, _ api: EngineAPI) {
        client.write(answer.closing(at: api.cluster.now()))
        client.finish()
    }

    private func head(hasFrames: Bool, _ api: EngineAPI) -> ByteBuffer {
        if case .attachWebSocket = route, let webSocketKey {
            return ByteBuffer(
                string: "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                    + "Sec-WebSocket-Accept: \(WebSocketEnd.proof(for: webSocketKey))\r\n\r\n")
        }
        if route.isOfBuilder {
            return ByteBuffer(
                string: "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
        }
        let type = isUpgrade ? target.streamType(isTerminal: !hasFrames) : "application/vnd.docker.raw-stream"
        let status =
            isUpgrade ? "101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp" : "200 OK\r\nConnection: close"
        let common = CommonFields.lines(at: api.cluster.now())
        return ByteBuffer(string: "HTTP/1.1 \(status)\r\nContent-Type: \(type)\r\n\(common)\r\n")
    }
}

/// Writes to a client's connection from outside its event loop, with backpressure.
private struct ClientWriter: ResponseBodyWriter {
    let client: NIOLoopBound<ClientEnd>

    func write(_ buffer: ByteBuffer) async throws {
        try await client.eventLoop.flatSubmit { client.value.send(buffer) }.get()
    }

    func finish(_ trailingHeaders: HTTPFields?) {}
}

extension EngineAPI {
    func open(_ route: StreamRoute, _ target: RequestTarget, _ body: ByteBuffer) async throws -> StreamAnswer {
        let method: HTTPRequest.Method = if case .attachWebSocket = route { .get } else { .post }
        let checked = try await authorize(route.access, Self.text(method, target.path))
        await record(AuditedCall(method, target), among: containers)
        switch route {
        case .builder: return .bytes(of: try await imageAPI.buildKitPort().connect())
        case .buildSession(let id): return .bytes(of: try await imageAPI.buildKitPort().openSession(id))
        case .attach(let name):
            return try await containerAPI.attach(checked ?? name, target.query, canHaveFrames: true)
        case .attachWebSocket(let name):
            // Before API 1.42, clients could not select streams.
            return try await containerAPI.attach(
                checked ?? name, target.query, canHaveFrames: false, takesAll: target.isOlder(thanMinor: 42))
        case .exec(let id): return try await containerAPI.startExec(id, body)
        case .port(let name): return try await containerAPI.connect(checked ?? name, target.query)
        }
    }
}
