internal import NIOCore
internal import Primitives

/// Detects from a connection's first bytes whether it is a link, a tunnel or gRPC.
///
/// gRPC's handlers follow this one in the pipeline. They get `channelActive` and the buffered bytes once the connection
/// turns out to be gRPC. For links and tunnels they only get `channelInactive`.
final class LinkRecognizer: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    typealias MakeLink = (ChannelPipeline.SynchronousOperations) throws -> LinkHandler
    typealias MakeTunnel = (ChannelPipeline.SynchronousOperations) throws -> TunnelEnd

    private let patience: Duration
    private let servesCalls: Bool
    private let makeLink: MakeLink
    private let makeTunnel: MakeTunnel
    private var first = ByteBuffer()
    private var heldEvents: [Any] = []
    private var deadline: Scheduled<Void>?
    private var owner = Owner.unknown

    /// `other` is a link or a tunnel.
    private enum Owner { case unknown, other, rpc }

    /// - Parameters:
    ///   - patience: timeout for the first bytes.
    ///   - servesCalls: false if gRPC's handlers are missing, so that a gRPC connection is closed.
    ///   - makeTunnel: called when the connection turns out to be a tunnel.
    ///   - makeLink: called when it turns out to be a link.
    init(
        patience: Duration = WireLimits.firstBytes, servesCalls: Bool = true, makeTunnel: @escaping MakeTunnel,
        _ makeLink: @escaping MakeLink
    ) {
        self.patience = patience
        self.servesCalls = servesCalls
        self.makeLink = makeLink
        self.makeTunnel = makeTunnel
    }

    func channelActive(context: ChannelHandlerContext) {
        let context = NIOLoopBound(context, eventLoop: context.eventLoop)
        deadline = context.eventLoop.scheduleTask(in: .init(patience)) {
            context.value.close(promise: nil)
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard case .unknown = owner else { return }
        first.writeImmutableBuffer(unwrapInboundIn(data))
        let count = Preface.link.count
        guard let preface = first.getBytes(at: first.readerIndex, length: count) else { return }
        deadline?.cancel()
        switch preface {
        case Preface.link:
            first.moveReaderIndex(forwardBy: count)
            beginLink(context)
        case Preface.tunnel:
            first.moveReaderIndex(forwardBy: count)
            beginTunnel(context)
        case _ where servesCalls: leaveToRPC(context)
        default:
            owner = .other
            context.close(promise: nil)
        }
    }

    private func beginTunnel(_ context: ChannelHandlerContext) {
        owner = .other
        heldEvents = []
        do {
            let pipeline = context.pipeline.syncOperations
            let tunnel = try makeTunnel(pipeline)
            let rest = first
            first = ByteBuffer()
            try pipeline.addHandler(tunnel.handler, position: .before(self))
            tunnel.begin(with: rest)
        } catch { context.close(promise: nil) }
    }

    private func beginLink(_ context: ChannelHandlerContext) {
        owner = .other
        heldEvents = []
        do {
            let pipeline = context.pipeline.syncOperations
            let link = try makeLink(pipeline)
            try pipeline.addHandlers([IdleStateHandler.ofLinks(), link], position: .before(self))
            let rest = first
            first = ByteBuffer()
            link.begin()
            link.take(rest)
        } catch { context.close(promise: nil) }
    }

    private func leaveToRPC(_ context: ChannelHandlerContext) {
        owner = .rpc
        context.fireChannelActive()
        for event in heldEvents { context.fireUserInboundEventTriggered(event) }
        context.fireChannelRead(wrapInboundOut(first))
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is ChannelShouldQuiesceEvent {
            // TLS still delivers incoming bytes while it closes. Discard them.
            owner = .other
            context.close(promise: nil)
        } else if case .unknown = owner {
            heldEvents.append(event)
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        deadline?.cancel()
        context.fireChannelInactive()
    }

    // MARK: Isolating gRPC from connections that are not its own

    /// Forwarded only for gRPC connections: each `channelReadComplete` starts gRPC's keepalive timer, and on a link or
    /// tunnel its ping would never be answered.
    func channelReadComplete(context: ChannelHandlerContext) {
        if case .rpc = owner { context.fireChannelReadComplete() }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if case .rpc = owner { context.fireChannelWritabilityChanged() }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if case .rpc = owner { context.fireErrorCaught(error) } else { context.close(promise: nil) }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if case .rpc = owner {
            context.write(data, promise: promise)
        } else {
            promise?.fail(ChannelError.ioOnClosedChannel)
        }
    }

    func flush(context: ChannelHandlerContext) {
        if case .rpc = owner { context.flush() }
    }
}
