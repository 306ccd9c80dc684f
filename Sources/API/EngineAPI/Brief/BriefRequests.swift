import EngineCore
import EnginePorts
import HTTPTypes
import LinuxSystem
import Logging
import NIOCore
import NIOHTTP1
import Primitives

/// Fast path that answers ``BriefRoute`` requests on the event loop that reads them. Hummingbird's path crosses several
/// queues and threads, which costs more than these requests themselves. All other requests are passed on to
/// Hummingbird.
///
/// The managers' heartbeats share these event loops, so nothing slow may run here.
final class BriefRequests: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart
    typealias OutboundOut = HTTPServerResponsePart

    private enum State {
        case idle
        /// The request's head has arrived, but not its end.
        case reading(BriefRoute, ByteBuffer)
        /// Further input is queued, because responses must be sent in request order (RFC 9112 §9.3.2).
        case answering
        /// The connection becomes a stream once the request is complete.
        case opening(StreamRequest)
        /// The connection was handed over to a stream.
        case gone
    }

    private enum Held {
        case part(HTTPServerRequestPart)
        case error(any Error)
        case event(Any)
    }

    private let api: EngineAPI
    private let scope: EngineServer.Scope
    private let logger: Logger
    private let executor: EventLoopExecutor
    /// Writes raw bytes, bypassing the HTTP encoder. Set while this handler is in the pipeline.
    private var socket: ChannelHandlerContext?
    private var state = State.idle
    /// The number of requests that Hummingbird has not answered yet.
    private var others = 0
    private var held = CircularBuffer<Held>()
    private var isResuming = false
    private var holdsRead = false
    private var hasHadRequest = false
    /// Caches the route of the last request, because clients tend to repeat it.
    private var last: (method: HTTPMethod, uri: String, route: BriefRoute?)?

    private var isAnswering: Bool { if case .answering = state { true } else { false } }

    private init(
        _ api: EngineAPI, _ scope: EngineServer.Scope, _ logger: Logger, _ socket: ChannelHandlerContext
    ) {
        self.api = api
        self.scope = scope
        self.logger = logger
        self.socket = socket
        executor = EventLoopExecutor(socket.eventLoop)
    }

    /// Adds the handler after the connection's request decoder.
    static func add(
        to pipeline: ChannelPipeline.SynchronousOperations, _ api: EngineAPI, _ scope: EngineServer.Scope,
        _ logger: Logger
    ) throws {
        try pipeline.addRequestHandler { BriefRequests(api, scope, logger, $0) }
    }

    func handlerRemoved(context: ChannelHandlerContext) { socket = nil }

    // MARK: Requests

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let part = unwrapInboundIn(data)
        if isAnswering || isResuming { held.append(.part(part)) } else { take(part, context) }
    }

    private func take(_ part: HTTPServerRequestPart, _ context: ChannelHandlerContext) {
        switch (part, state) {
        case (_, .gone): break
        case (.head, _) where scope == .containers && hasHadRequest:
            // The manager names the caller in the first request, and passes on its client's further bytes unread.
            state = .gone
            context.close(promise: nil)
        case (.head(let head), _):
            hasHadRequest = true
            if others == 0, let route = route(of: head) {
                state = .reading(route, ByteBuffer())
            } else if others == 0, let request = StreamRequest(head), scope.allows(request.target) {
                state = .opening(request)
            } else {
                others += 1
                context.fireChannelRead(wrapInboundOut(part))
            }
        case (.body(var piece), .reading(let route, var body)):
            // The body nearly always arrives in one chunk, so avoid the copy.
            if body.readableBytes == 0 { swap(&body, &piece) } else { body.writeBuffer(&piece) }
            state = .reading(route, body)
        case (.end, .reading(let route, let body)): answer(route, body, context)
        case (.body(var piece), .opening(var request)):
            // Stop buffering above the limit: the request will be rejected anyway.
            if request.body.readableBytes <= EngineLimits.briefBodyBytes { request.body.writeBuffer(&piece) }
            state = .opening(request)
        case (.end, .opening(let request)): open(request, context)
        default: context.fireChannelRead(wrapInboundOut(part))
        }
    }

    /// Returns the request's brief route; nil if it has none or cannot take the fast path, e.g. without keep-alive, or
    /// with a body that is long or of unknown length.
    private func route(of head: HTTPRequestHead) -> BriefRoute? {
        guard scope == .all, head.isKeepAlive, head.version == .http1_1, isShort(head.headers) else { return nil }
        if let last, last.method == head.method, last.uri == head.uri { return last.route }
        var route: BriefRoute?
        // An invalid path yields nil, so that Hummingbird reports it.
        if let method = HTTPRequest.Method(head.method.rawValue), method != .head,
            let path = try? RequestTarget(head.uri).path,
            case .brief(let found)? = try? Route(method: method, path: path)
        {
            route = found
        }
        last = (head.method, head.uri, route)
        return route
    }

    private func isShort(_ headers: HTTPHeaders) -> Bool {
        if headers.contains(name: "Transfer-Encoding") || headers.contains(name: "Expect") { return false }
        guard let length = headers.first(name: "Content-Length") else { return true }
        return (Int(length) ?? .max) <= EngineLimits.briefBodyBytes
    }

    private func open(_ request: StreamRequest, _ context: ChannelHandlerContext) {
        state = .gone
        guard let socket else { return }
        do {
            try request.open(try api.acting(asForwarded: request.forwardedCaller, in: scope), before: socket, logger)
        } catch {
            context.close(promise: nil)
        }
    }

    // MARK: Responses

    private func answer(_ route: BriefRoute, _ body: ByteBuffer, _ context: ChannelHandlerContext) {
        state = .answering
        let here = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        let begun = Clock.now
        // The task is never cancelled: everything it awaits has a timeout.
        Task.immediate(executorPreference: executor) { [api, logger, last] in
            var answer: BriefAnswer
            do {
                answer = try await api.answer(route, body)
            } catch {
                answer = BriefAnswer(failure: error)
                if answer.status.code >= 500, let last { logger.warning("\(last.method) \(last.uri): \(error)") }
            }
            api.requests.note(route, status: answer.status.code, after: Clock.now - begun)
            let (handler, context) = here.value
            handler.send(answer, context)
        }
    }

    private func send(_ answer: BriefAnswer, _ context: ChannelHandlerContext) {
        guard let socket else { return }
        var buffer = context.channel.allocator.buffer(capacity: 512)
        answer.write(to: &buffer, common: CommonFields.lines(at: api.cluster.now()))
        socket.writeAndFlush(NIOAny(buffer), promise: nil)
        state = .idle
        resume(context)
    }

    /// Processes the input that was queued during a response.
    private func resume(_ context: ChannelHandlerContext) {
        // An immediate response re-enters this method. Let the outer loop continue, or thousands of requests would
        // recurse.
        guard !isResuming, !held.isEmpty else { return readOn(context) }
        isResuming = true
        while !isAnswering, let next = held.popFirst() {
            switch next {
            case .part(let part): take(part, context)
            case .error(let error): context.fireErrorCaught(error)
            case .event(let event): context.fireUserInboundEventTriggered(event)
            }
        }
        isResuming = false
        // Hummingbird processes its requests on this event.
        context.fireChannelReadComplete()
        readOn(context)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if case .end = unwrapOutboundIn(data) { others -= 1 }
        context.write(data, promise: promise)
    }

    // MARK: Backpressure

    /// Pauses reading while the client pipelines requests ahead of a response or does not read its responses.
    /// Hummingbird applies backpressure for its own responses.
    func read(context: ChannelHandlerContext) {
        let isBehind = isAnswering && !held.isEmpty || others == 0 && !context.channel.isWritable
        if isBehind { holdsRead = true } else { context.read() }
    }

    private func readOn(_ context: ChannelHandlerContext) {
        guard holdsRead else { return }
        holdsRead = false
        read(context: context)
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        readOn(context)
        context.fireChannelWritabilityChanged()
    }

    // MARK: Errors and events

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if isAnswering { return held.append(.error(error)) }
        if case .gone = state { return }
        // The rest of the current request will not arrive.
        state = .idle
        context.fireErrorCaught(error)
        resume(context)
    }

    /// Delays the client's half-close and the server's shutdown event until the response is sent.
    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        switch state {
        case .idle: context.fireUserInboundEventTriggered(event)
        case .gone: break
        case .reading, .answering, .opening: held.append(.event(event))
        }
    }
}

/// Runs tasks on an event loop.
private final class EventLoopExecutor: TaskExecutor {
    private let loop: any EventLoop

    init(_ loop: any EventLoop) { self.loop = loop }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
