import NIOCore
import NIOHTTP1
import NIOWebSocket

/// A WebSocket to a browser (RFC 6455), with backpressure in both directions.
struct DashboardSocket: Sendable {
    /// The browser's text and binary messages, each as one frame. Ends when the browser leaves.
    let messages: NIOAsyncChannelInboundStream<WebSocketFrame>
    /// Whether the browser is still logged in.
    let goesOn: @Sendable () -> Bool
    private let writer: NIOAsyncChannelOutboundWriter<WebSocketFrame>
    private let channel: any Channel

    var isConnected: Bool { channel.isActive }

    /// Sends a binary message, and returns once there is room for more.
    func send(_ bytes: ByteBuffer) async throws {
        try await writer.write(WebSocketFrame(fin: true, opcode: .binary, data: bytes))
    }

    /// Sends a last text message and begins the closing handshake.
    func end(with text: String) {
        channel.write(WebSocketFrame(fin: true, opcode: .text, data: ByteBuffer(string: text)), promise: nil)
        channel.writeAndFlush(WebSocketFrame.normalClosure, promise: nil)
    }

    /// Answers the handshake of a ``DashboardConnection``, and returns once the connection is closed.
    ///
    /// - Parameter serve: must call ``end(with:)``. A disconnect does not cancel it.
    static func upgrade(
        _ channel: any Channel, for head: HTTPRequestHead, goesOn: @escaping @Sendable () -> Bool,
        _ serve: @Sendable (DashboardSocket) async -> Void
    ) async throws {
        guard let handshake = await handshake(for: head, on: channel) else {
            let reason = "this address needs a WebSocket: a reverse proxy must pass on Upgrade and Connection"
            return try await DashboardConnection.send(.text(reason, .badRequest), to: head, on: channel)
        }
        try await channel.eventLoop.flatSubmit {
            channel.eventLoop.makeCompletedFuture {
                let pipeline = channel.pipeline.syncOperations
                return pipeline.removeHandler(
                    context: try pipeline.context(handlerType: ByteToMessageHandler<HTTPRequestDecoder>.self))
            }.flatMap { $0 }
        }.get()
        let socket = try await channel.eventLoop.submit { try speakWebSocket(on: channel, after: handshake) }.get()
        try await socket.executeThenClose { inbound, outbound in
            await serve(DashboardSocket(messages: inbound, goesOn: goesOn, writer: outbound, channel: channel))
            try await channel.closeFuture.get()
        }
    }

    /// Returns the response that accepts the WebSocket; nil if the request does not ask for one.
    private static func handshake(for head: HTTPRequestHead, on channel: any Channel) async -> ByteBuffer? {
        let upgrader = NIOWebSocketServerUpgrader(
            shouldUpgrade: { channel, _ in channel.eventLoop.makeSucceededFuture([:]) },
            upgradePipelineHandler: { channel, _ in channel.eventLoop.makeSucceededVoidFuture() })
        guard head.method == .GET, head.headers.first(name: "upgrade")?.lowercased() == "websocket",
            let fields = try? await upgrader.buildUpgradeResponse(
                channel: channel, upgradeRequest: head, initialResponseHeaders: [:]
            ).get()
        else { return nil }
        let lines = fields.map { "\($0.name): \($0.value)\r\n" }
        return ByteBuffer(string: "HTTP/1.1 101 Switching Protocols\r\n\(lines.joined())\r\n")
    }

    /// Runs on the event loop, so that no frame arrives before the handlers are in place.
    private static func speakWebSocket(
        on channel: any Channel, after handshake: ByteBuffer
    ) throws -> NIOAsyncChannel<WebSocketFrame, WebSocketFrame> {
        let pipeline = channel.pipeline.syncOperations
        channel.writeAndFlush(handshake, promise: nil)
        guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
        pipeline.removeHandler(try pipeline.handler(type: DashboardConnection.self), promise: nil)
        try pipeline.addHandlers(
            WebSocketFrameEncoder(),
            ByteToMessageHandler(WebSocketFrameDecoder(maxFrameSize: DashboardLimits.socketMessageBytes)),
            DashboardSocketMaskCheck(),
            NIOWebSocketFrameAggregator(
                minNonFinalFragmentSize: 0, maxAccumulatedFrameCount: DashboardLimits.socketMessageFrames,
                maxAccumulatedFrameSize: DashboardLimits.socketMessageBytes), DashboardSocketControl())
        return try NIOAsyncChannel(wrappingChannelSynchronously: channel)
    }
}

/// Fails the connection at a frame without a mask (RFC 6455 §5.1). It precedes the aggregator, which removes the masks
/// of fragments.
private final class DashboardSocketMaskCheck: ChannelInboundHandler {
    typealias InboundIn = WebSocketFrame
    typealias InboundOut = WebSocketFrame

    /// The decoder may still deliver frames that arrived together with the unmasked one.
    private var hasFailed = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !hasFailed else { return }
        guard unwrapInboundIn(data).maskKey == nil else { return context.fireChannelRead(data) }
        hasFailed = true
        // Write through the whole pipeline, so that no frame follows the close frame.
        context.channel.writeAndFlush(WebSocketFrame.closure(.protocolError), promise: nil)
        context.close(promise: nil)
    }
}

/// Handles pings and the closing handshake, and passes on only text and binary messages.
private final class DashboardSocketControl: ChannelDuplexHandler {
    typealias InboundIn = WebSocketFrame
    typealias InboundOut = WebSocketFrame
    typealias OutboundIn = WebSocketFrame
    typealias OutboundOut = WebSocketFrame

    /// Sends the next ping or, after the close frame, closes the connection.
    private var timer: Scheduled<Void>?
    private var unansweredPings = 0
    /// Whether the close frame was sent, which no frame may follow.
    private var isClosing = false

    func handlerAdded(context: ChannelHandlerContext) { schedule(in: DashboardLimits.socketPingSeconds, context) }

    func handlerRemoved(context: ChannelHandlerContext) { timer?.cancel() }

    private func schedule(in seconds: Int64, _ context: ChannelHandlerContext) {
        timer?.cancel()
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: .seconds(seconds)) {
            guard !self.isClosing, self.unansweredPings < DashboardLimits.socketUnansweredPings else {
                return context.close(promise: nil)
            }
            self.unansweredPings += 1
            self.schedule(in: seconds, context)
            self.send(WebSocketFrame(fin: true, opcode: .ping, data: ByteBuffer()), context)
        }
    }

    private func send(_ frame: WebSocketFrame, _ context: ChannelHandlerContext) {
        write(context: context, data: wrapOutboundOut(frame), promise: nil)
        context.flush()
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !isClosing else {
            promise?.fail(ChannelError.outputClosed)
            return
        }
        context.write(data, promise: promise)
        guard unwrapOutboundIn(data).opcode == .connectionClose else { return }
        isClosing = true
        schedule(in: DashboardLimits.socketCloseSeconds, context)
        // Read until the browser's close frame: closing a socket with unread input would discard the last output.
        context.read()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let frame = unwrapInboundIn(data)
        unansweredPings = 0
        switch frame.opcode {
        case .text, .binary: if !isClosing { context.fireChannelRead(data) }
        case .ping:
            // Pongs for a client that does not read would accumulate.
            guard context.channel.isWritable else { return }
            send(WebSocketFrame(fin: true, opcode: .pong, data: frame.unmaskedData), context)
        case .pong: break
        default:
            send(.normalClosure, context)
            context.close(promise: nil)
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        if isClosing { context.read() } else { context.fireChannelReadComplete() }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}

extension WebSocketFrame {
    fileprivate static var normalClosure: WebSocketFrame { closure(.normalClosure) }

    fileprivate static func closure(_ reason: WebSocketErrorCode) -> WebSocketFrame {
        var code = ByteBuffer()
        code.write(webSocketErrorCode: reason)
        return WebSocketFrame(fin: true, opcode: .connectionClose, data: code)
    }
}
