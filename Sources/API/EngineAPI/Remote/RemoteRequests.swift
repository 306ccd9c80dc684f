import Access
import ClusterModel
import ClusterState
import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import FileAPI
import HTTPTypes
import Logging
import NIOCore
import NIOHTTP1
import Primitives

/// Proxies requests for task containers on other nodes to their node, so that every container operation also works
/// remotely.
///
/// The connection is closed after the response, because the next request may be for another node.
final class RemoteRequests: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart
    typealias OutboundOut = HTTPServerResponsePart

    private enum State {
        case idle
        /// The body of a request for an exec is being read, because rights and its audit record depend on it.
        case reading(RemoteTarget, HTTPRequestHead)
        /// The container is being located. Holds the request parts received in the meantime.
        case looking([HTTPServerRequestPart])
        /// The request body is being forwarded to the other node.
        case sending(RemoteCall)
        case over
    }

    private enum Destination: Sendable {
        case here(uri: String)
        case node(RemoteCall)
        case answered(BriefAnswer)
    }

    private let api: EngineAPI
    private let port: any RemoteContainerPort
    private let logger: Logger
    /// Writes raw bytes, bypassing the HTTP encoder. Set while this handler is in the pipeline.
    private var socket: ChannelHandlerContext?
    private var state = State.idle
    /// The body so far, in the state `reading`.
    private var body: [UInt8] = []

    private init(
        _ api: EngineAPI, _ port: any RemoteContainerPort, _ logger: Logger, _ socket: ChannelHandlerContext
    ) {
        self.api = api
        self.port = port
        self.logger = logger
        self.socket = socket
    }

    /// Adds the handler after the connection's request decoder, on nodes that can be managers.
    static func add(to pipeline: ChannelPipeline.SynchronousOperations, _ api: EngineAPI, _ logger: Logger) throws {
        guard let port = api.remote else { return }
        try pipeline.addRequestHandler { RemoteRequests(api, port, logger, $0) }
    }

    func handlerRemoved(context: ChannelHandlerContext) { socket = nil }

    /// Breaks off an upload whose client has gone. The other node would wait for the rest for ever.
    func channelInactive(context: ChannelHandlerContext) {
        if case .sending(let call) = state { call.channel.close(promise: nil) }
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let part = unwrapInboundIn(data)
        switch state {
        case .idle:
            guard case .head(let head) = part, let target = RemoteTarget(head) else {
                return context.fireChannelRead(data)
            }
            if target.createsExec {
                (state, body) = (.reading(target, head), [])
                return
            }
            state = .looking([part])
            look(for: target, head, body: nil, context)
        case .reading(let target, let head):
            guard case .body(let piece) = part else {
                state = .looking([.head(head)] + (body.isEmpty ? [] : [.body(ByteBuffer(bytes: body))]) + [part])
                return look(for: target, head, body: body, context)
            }
            body += piece.readableBytesView
            guard body.count <= EngineLimits.jsonBodyBytes else {
                let limit = EngineLimits.jsonBodyBytes
                return end(Failure(.invalidArgument, "the request body is larger than \(limit) bytes"), context)
            }
        case .looking(let parts): state = .looking(parts + [part])
        case .sending(let call): send(part, call)
        case .over: break
        }
    }

    /// - Parameter body: set for a request that creates an exec.
    private func look(
        for target: RemoteTarget, _ head: HTTPRequestHead, body: [UInt8]?, _ context: ChannelHandlerContext
    ) {
        let here = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        let loop = context.eventLoop
        // The task is never cancelled: everything it awaits has a timeout.
        Task { [api, port, logger] in
            let result: Result<Destination, any Error>
            do {
                result = .success(
                    try await RemoteRequests.destination(of: target, head, body: body, api, port, on: loop))
            } catch {
                logger.info("\(head.method) \(head.uri): \(error)")
                result = .failure(error)
            }
            loop.execute {
                let (handler, context) = here.value
                handler.found(result, head, context)
            }
        }
    }

    private static func destination(
        of target: RemoteTarget, _ head: HTTPRequestHead, body: [UInt8]?, _ api: EngineAPI,
        _ port: any RemoteContainerPort, on loop: any EventLoop
    ) async throws -> Destination {
        if case .exec(let id) = target.subject { try api.containerAPI.execLosses.check(id) }
        var (target, uri) = (target, head.uri)
        var place =
            switch target.subject {
            case .container(let name): await port.place(of: name)
            case .exec(let id): api.remoteExecs.place(of: id)
            case .node(let id): await port.place(ofNode: id)
            case .builder(let id): try await api.place(ofBuilder: id, port)
            }
        if place == nil, case .container(let name) = target.subject {
            let header = head.headers.first(name: Docker.containerNamesHeader)
            switch try await api.meaning(ofContainerName: name, for: target.action, header: header) {
            case .container(let id)?:
                target.askForServicePorts()
                uri = target.uri(naming: id)
                place = await port.place(of: id)
            case .inspection(let json)?: return .answered(BriefAnswer(body: json))
            case nil: break
            }
        }
        guard let place else { return .here(uri: uri) }
        let method = HTTPRequest.Method(head.method.rawValue) ?? .options
        try await api.authorize(forwarding: method, uri, body: body, to: place)
        await api.record(AuditedCall(method, uri, execBody: body), among: api.containers, forwardedTo: place)
        let request = try RequestTarget(uri)
        let files: FileGrant? = try await NodeFileRoute(method, request.path)?.grant(request.query, by: api.fileAPI)
        let caller = try ForwardedCaller.text(of: api.caller, isForBuilder: target.isForBuilder, files: files)
        return .node(
            RemoteCall(
                channel: try await port.connect(to: place, on: loop), place: place, caller: caller,
                isChunked: head.headers.contains(name: "Transfer-Encoding"), target: target, isForFiles: files != nil))
    }

    private func found(
        _ result: Result<Destination, any Error>, _ head: HTTPRequestHead,
        _ context: ChannelHandlerContext
    ) {
        guard case .looking(let parts) = state else { return }
        switch result {
        case .success(.answered(let answer)): end(with: answer, context)
        case .success(.here(let uri)):
            state = .idle
            var own = head
            own.uri = uri
            context.fireChannelRead(wrapInboundOut(.head(own)))
            for part in parts.dropFirst() { context.fireChannelRead(wrapInboundOut(part)) }
            context.fireChannelReadComplete()
        case .success(.node(let call)):
            state = .sending(call)
            if call.isForFiles { IdleTunnel.watch(call.channel, of: context.channel) }
            let text = call.target.head(of: head, at: call.place, caller: call.caller)
            call.channel.write(ByteBuffer(string: text), promise: nil)
            for part in parts.dropFirst() { send(part, call) }
            call.channel.flush()
            if !context.channel.isActive { call.channel.close(promise: nil) }
        case .failure(let error): end(error, context)
        }
        context.read()
    }

    private func end(_ error: any Error, _ context: ChannelHandlerContext) {
        end(with: BriefAnswer(failure: error), context)
    }

    private func end(with answer: BriefAnswer, _ context: ChannelHandlerContext) {
        state = .over
        let channel = context.channel
        socket?.writeAndFlush(NIOAny(answer.closing(at: api.cluster.now()))).whenComplete { _ in
            channel.close(promise: nil)
        }
    }

    private func send(_ part: HTTPServerRequestPart, _ call: RemoteCall) {
        guard let socket else { return }
        switch part {
        case .head: break
        case .body(let bytes): call.write(bytes)
        case .end:
            state = .over
            call.finish()
            guard call.channel.isActive else { return end(call.loss, socket) }
            do {
                try join(call, before: socket)
            } catch { socket.close(promise: nil) }
        }
    }

    /// Splices the client's connection to the other node's.
    private func join(_ call: RemoteCall, before encoder: ChannelHandlerContext) throws {
        let client = ClientEnd(eventLoop: encoder.eventLoop)
        try encoder.channel.pipeline.syncOperations.addHandler(client, position: .before(encoder.handler))
        try encoder.channel.pipeline.syncOperations.addHandler(SplitResponseHead(), position: .before(client))
        try encoder.channel.syncOptions?.setOption(.autoRead, value: false)
        let terms = StreamTerms(
            isTerminal: false, hasFrames: true, takesInput: true, halfClose: .endsInput, outlivesClient: false)
        let session = StreamSession(terms, client: client, api: api.containerAPI)
        let end = ProgramEnd(.socket, session)
        let pipeline = call.channel.pipeline.syncOperations
        try pipeline.addHandler(MissingAnswer(BriefAnswer(failure: call.loss).closing(at: api.cluster.now())))
        if call.target.createsExec { try pipeline.addHandler(ExecAnswerReader(api.remoteExecs, call.place)) }
        try reportLosses(of: call, client)
        try pipeline.addHandler(end)
        session.join([end])
        client.begin(session, head: ByteBuffer())
        session.start()
    }

    /// Keeps a client from getting an exit code for streams that were cut.
    private func reportLosses(of call: RemoteCall, _ client: ClientEnd) throws {
        let (losses, watchers, tunnel) = (api.containerAPI.execLosses, api.containerAPI.watchers, call.channel)
        let pipeline = tunnel.pipeline.syncOperations
        if let id = call.target.startedExec {
            client.onCut = { losses.note(.closedByDaemon, of: id) }
            try pipeline.addHandler(TunnelLoss { losses.note(.nodeLost(call.place.node), of: id) })
        }
        guard let role = call.target.watcherRole, let container = call.place.containerID else { return }
        let remove: @Sendable () -> Void
        switch role {
        case .attached:
            try pipeline.addHandler(TunnelLoss { watchers.notify(.waiting, of: container) })
            let here = NIOLoopBound(client, eventLoop: client.eventLoop)
            remove = watchers.add(role, of: container) { here.eventLoop.execute { here.value.makeRoom() } }
        case .waiting:
            remove = watchers.add(role, of: container) { tunnel.close(promise: nil) }
            // Once a client has the exit code, no error can reach it, so its output must not depend on any daemon.
            tunnel.closeFuture.whenComplete { _ in watchers.notify(.attached, of: container) }
        }
        tunnel.closeFuture.whenComplete { _ in remove() }
    }

    /// Flushes the body read so far to the other node, and reads more from the client only once that is written.
    func channelReadComplete(context: ChannelHandlerContext) {
        guard case .sending(let call) = state else { return context.fireChannelReadComplete() }
        let here = NIOLoopBound(context, eventLoop: context.eventLoop)
        call.channel.writeAndFlush(ByteBuffer()).whenComplete { _ in here.value.read() }
    }

    func read(context: ChannelHandlerContext) {
        switch state {
        case .idle, .reading: context.read()
        case .looking, .sending, .over: break
        }
    }
}

extension EngineAPI {
    /// - Returns: nil for this node.
    fileprivate func place(ofBuilder id: String, _ port: any RemoteContainerPort) async throws -> ContainerPlace? {
        let tables = try await managerTables()
        if await cluster.membership().nodeID?.description == id { return nil }
        guard NodeID(id).flatMap({ tables.nodes[$0] })?.manager != nil, let place = await port.place(ofNode: id) else {
            throw Failure(
                .invalidArgument, "node: \"\(id)\" is not the ID of a manager: \(Remedy.listNodes) lists them")
        }
        return place
    }
}

/// A request that is being forwarded to another node.
private struct RemoteCall: Sendable {
    let channel: any Channel
    let place: ContainerPlace
    let caller: String?
    let isChunked: Bool
    let target: RemoteTarget
    let isForFiles: Bool

    var loss: Failure { Failure(.unavailable, "the connection to node \(place.node) was lost before it answered") }

    func write(_ bytes: ByteBuffer) {
        if isChunked {
            channel.write(ByteBuffer(string: String(bytes.readableBytes, radix: 16) + "\r\n"), promise: nil)
        }
        channel.write(bytes, promise: nil)
        if isChunked { channel.write(ByteBuffer(string: "\r\n"), promise: nil) }
    }

    func finish() {
        if isChunked { channel.write(ByteBuffer(string: "0\r\n\r\n"), promise: nil) }
        channel.flush()
    }
}

/// Records the node of a newly created exec.
private final class ExecAnswerReader: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    private let execs: RemoteExecs
    private let place: ContainerPlace

    init(_ execs: RemoteExecs, _ place: ContainerPlace) {
        self.execs = execs
        self.place = place
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        execs.note(unwrapInboundIn(data), at: place)
        context.fireChannelRead(data)
    }
}

/// Reports that a tunnel has broken before the end of its response.
private final class TunnelLoss: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    private let report: () -> Void

    init(_ report: @escaping () -> Void) { self.report = report }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        report()
        context.fireErrorCaught(error)
    }
}

/// Closes both connections of a forwarded request once no byte has passed for ``FileLimits/forwardedIdleTimeout``.
private final class IdleTunnel: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    private let client: any Channel

    private init(_ client: any Channel) { self.client = client }

    static func watch(_ tunnel: any Channel, of client: any Channel) {
        let timer = IdleStateHandler(allTimeout: TimeAmount(FileLimits.forwardedIdleTimeout))
        // A closed tunnel takes no handlers, and needs none.
        try? tunnel.pipeline.syncOperations.addHandlers([timer, IdleTunnel(client)])
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is IdleStateHandler.IdleStateEvent else { return context.fireUserInboundEventTriggered(event) }
        context.close(promise: nil)
        client.close(promise: nil)
    }
}

/// Sends an error response if the node disconnects before it has responded.
private final class MissingAnswer: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    private var answer: ByteBuffer?

    init(_ answer: ByteBuffer) { self.answer = answer }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        answer = nil
        context.fireChannelRead(data)
    }

    func channelInactive(context: ChannelHandlerContext) {
        if let answer {
            context.fireChannelRead(wrapInboundOut(answer))
            context.fireChannelReadComplete()
        }
        context.fireChannelInactive()
    }
}
