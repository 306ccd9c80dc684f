internal import NIOCore

/// Buffers a tunnel's input until the consumer reads it. The TLS handshake has to read before there is a consumer.
///
/// EOF from the node closes the tunnel, because its response is then complete.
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

    func open() { isOpen = true }

    func read(context: ChannelHandlerContext) {
        guard isOpen else { return context.read() }
        isAsked = true
        for piece in held { context.fireChannelRead(wrapInboundOut(piece)) }
        held = []
        if hasEnded { return context.close(promise: nil) }
        // Each `read` allows only one `channelReadComplete`, so the buffered bytes complete together with the next
        // read.
        context.read()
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
