import EngineCore
import Glibc
import NIOCore

/// Carries a connection to a container's port in frames, so that each side can tell the end of a direction from a loss.
///
/// An empty frame ends its direction. A loss reaches the client as a frame from the daemon, and the container as a
/// reset.
final class PortFrames: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private var reader = StreamFrame.Reader()
    private var isInputWritten = false
    private var hasOutputEnded = false
    private var hasFailed = false

    func handlerAdded(context: ChannelHandlerContext) {
        try? context.channel.syncOptions?.setOption(.allowRemoteHalfClosure, value: true)
        resetOnClose(true, context)
    }

    /// The kernel also does this for a daemon that is killed.
    private func resetOnClose(_ isOn: Bool, _ context: ChannelHandlerContext) {
        _ = (context.channel as? any SocketOptionProvider)?.setSoLinger(linger(l_onoff: isOn ? 1 : 0, l_linger: 0))
    }

    // MARK: To the container

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !reader.hasEnded else { return context.write(wrapOutboundOut(ByteBuffer()), promise: promise) }
        context.write(wrapOutboundOut(reader.content(of: unwrapOutboundIn(data))), promise: promise)
        guard reader.hasEnded else { return }
        let here = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).whenSuccess {
            let (frames, context) = here.value
            frames.isInputWritten = true
            frames.resetOnClose(false, context)
            context.close(mode: .output, promise: nil)
        }
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        if mode == .output, reader.hasEnded { promise?.succeed() } else { context.close(promise: promise) }
    }

    // MARK: From the container

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        context.fireChannelRead(
            wrapInboundOut(StreamFrame.header(.output, length: unwrapInboundIn(data).readableBytes)))
        context.fireChannelRead(data)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed { endOutput(context) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        hasFailed = true
        context.fireErrorCaught(error)
    }

    func channelInactive(context: ChannelHandlerContext) {
        if isInputWritten, !hasFailed {
            endOutput(context)
        } else {
            context.fireChannelRead(wrapInboundOut(StreamFrame.frame(.daemon, "connection reset\n".utf8)))
        }
        context.fireChannelInactive()
    }

    private func endOutput(_ context: ChannelHandlerContext) {
        guard !hasOutputEnded else { return }
        hasOutputEnded = true
        context.fireChannelRead(wrapInboundOut(StreamFrame.header(.output, length: 0)))
        context.fireChannelReadComplete()
    }
}
