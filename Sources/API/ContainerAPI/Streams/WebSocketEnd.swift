import Crypto
import DockerSchema
import EnginePorts
package import NIOCore
package import NIOWebSocket

/// A WebSocket (RFC 6455) on a hijacked connection. Sits between NIO's coders of frames and the ``ClientEnd``, which
/// sees only their payloads.
package final class WebSocketEnd: ChannelDuplexHandler {
    package typealias InboundIn = WebSocketFrame
    package typealias InboundOut = ByteBuffer
    package typealias OutboundIn = ByteBuffer
    package typealias OutboundOut = WebSocketFrame

    private enum State {
        /// The handshake response has not been sent yet.
        case opening
        case open
        /// A close frame was sent or the handshake was rejected, so no frame may follow.
        case closed
    }

    private var state: State = .opening
    private var hasInputEnded: Bool = false
    /// The context of the frames' encoder. What is written to it reaches the network without a frame.
    private var socket: ChannelHandlerContext?

    private init(_ socket: ChannelHandlerContext) { self.socket = socket }

    package static func add(to pipeline: ChannelPipeline.SynchronousOperations, before client: ClientEnd) throws {
        let encoder = WebSocketFrameEncoder()
        let decoder = WebSocketFrameDecoder(maxFrameSize: EngineLimits.webSocketFrameBytes)
        try pipeline.addHandler(encoder, position: .before(client))
        try pipeline.addHandler(ByteToMessageHandler(decoder), position: .before(client))
        try pipeline.addHandler(WebSocketEnd(try pipeline.context(handler: encoder)), position: .before(client))
    }

    /// The value of `Sec-WebSocket-Accept` for a client's key.
    package static func proof(for key: String) -> String {
        var hash = Insecure.SHA1()
        hash.update(data: Array((key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").utf8))
        return DockerJSON.base64(Array(hash.finalize()))
    }

    package func handlerRemoved(context: ChannelHandlerContext) { socket = nil }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if hasInputEnded { return }
        let frame: WebSocketFrame = unwrapInboundIn(data)
        guard frame.maskKey != nil, !frame.rsv1, !frame.rsv2, !frame.rsv3 else { return endInput(context) }
        switch frame.opcode {
        case .continuation, .text, .binary:
            if frame.length > 0 { context.fireChannelRead(wrapInboundOut(frame.unmaskedData)) }
        case .ping: send(.pong, frame.unmaskedData, context)
        case .pong: break
        default: endInput(context)
        }
    }

    /// Follows the client's close frame, or a frame that no client may send.
    private func endInput(_ context: ChannelHandlerContext) {
        hasInputEnded = true
        context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
    }

    /// Tells the client why its frame is refused. The ``ClientEnd`` then closes the connection.
    package func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if let refusal = error as? NIOWebSocketError {
            var reason = ByteBuffer()
            reason.write(webSocketErrorCode: refusal == .invalidFrameLength ? .messageTooLarge : .protocolError)
            send(.connectionClose, reason, context)
        }
        context.fireErrorCaught(error)
    }

    package func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard let socket else {
            promise?.fail(ChannelError.alreadyClosed)
            return
        }
        let bytes: ByteBuffer = unwrapOutboundIn(data)
        switch state {
        case .opening where bytes.readableBytes > 0:
            // After any response other than 101, the connection closes without becoming a WebSocket.
            state = bytes.readableBytesView.starts(with: "HTTP/1.1 101".utf8) ? .open : .closed
            socket.write(data, promise: promise)
        case .open where bytes.readableBytes > 0:
            context.write(wrapOutboundOut(WebSocketFrame(fin: true, opcode: .binary, data: bytes)), promise: promise)
        case .opening, .open, .closed: socket.write(data, promise: promise)
        }
    }

    package func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        send(.connectionClose, ByteBuffer(), context)
        context.close(mode: mode, promise: promise)
    }

    /// Sends a control frame at once.
    private func send(_ opcode: WebSocketOpcode, _ content: ByteBuffer, _ context: ChannelHandlerContext) {
        guard case .open = state else { return }
        if opcode == .connectionClose { state = .closed }
        context.writeAndFlush(wrapOutboundOut(WebSocketFrame(fin: true, opcode: opcode, data: content)), promise: nil)
    }
}
