internal import NIOCore

/// Buffers a tunnel's input until the consumer reads it. The TLS handshake has to read before there is a consumer.
///
/// EOF from the node closes the tunnel, because its response is then complete. The consumer sees an error only if the
/// tunnel broke before that.
final class TunnelReadBuffer: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private var held: [ByteBuffer] = []
    /// Until this is set, reads belong to the handshake.
    private var isOpen = false
    private var isAsked = false
    private var hasEnded = false
    private var isClosing = false

    func open() { isOpen = true }

    func read(context: ChannelHandlerContext) {
        guard isOpen else { return context.read() }
        isAsked = true
        release(context)
        if hasEnded { return context.close(promise: nil) }
        // Each `read` allows only one `channelReadComplete`, so the buffered bytes complete together with the next
        // read.
        context.read()
    }

    private func release(_ context: ChannelHandlerContext) {
        let pieces = held
        held = []
        for piece in pieces { context.fireChannelRead(wrapInboundOut(piece)) }
    }

    /// The channel reads up to EOF unasked, and closes by itself if its output has ended too.
    func channelInactive(context: ChannelHandlerContext) {
        release(context)
        context.fireChannelInactive()
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        if mode == .all { isClosing = true }
        context.close(mode: mode, promise: promise)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if hasEnded || isClosing { context.close(promise: nil) } else { context.fireErrorCaught(error) }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isAsked { context.fireChannelRead(data) } else { held.append(unwrapInboundIn(data)) }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        guard isAsked else { return }
        isAsked = false
        context.fireChannelReadComplete()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event as? ChannelEvent == .inputClosed else { return context.fireUserInboundEventTriggered(event) }
        hasEnded = true
        if isOpen, held.isEmpty { context.close(promise: nil) }
    }
}
