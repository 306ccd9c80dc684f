import EnginePorts
import LinuxSystem
package import NIOCore

/// Sends a response head on its own, and holds back the stream until the client has read the head.
///
/// docker-py, and therefore Ansible and Compose, reads the head through a buffer and the stream from the raw socket, so
/// it loses bytes that arrive together with the head.
package final class SplitResponseHead: ChannelOutboundHandler {
    package typealias OutboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    private enum State {
        /// The blank line that ends the head has not been written yet.
        case head
        /// The client has not read the head yet. Writes stay unflushed in the channel, whose writability provides
        /// backpressure.
        case unread(hasMore: Bool)
        case open
    }

    private var state = State.head
    private static let blankLine = Array("\r\n\r\n".utf8)

    package init() {}

    package func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard case .head = state else { return context.write(data, promise: promise) }
        var rest = unwrapOutboundIn(data)
        guard let end = rest.readableBytesView.firstRange(of: SplitResponseHead.blankLine)?.upperBound,
            let head = rest.readSlice(length: end - rest.readerIndex)
        else { return context.writeAndFlush(data, promise: promise) }
        state = .unread(hasMore: false)
        if rest.readableBytes > 0 {
            // In a response from another node, head and stream may have been coalesced in transit.
            context.writeAndFlush(wrapOutboundOut(head), promise: nil)
            context.write(wrapOutboundOut(rest), promise: promise)
        } else {
            context.writeAndFlush(data, promise: promise)
        }
        look(context, after: EngineLimits.firstHeadPollInterval)
    }

    package func flush(context: ChannelHandlerContext) {
        if case .unread = state { state = .unread(hasMore: true) } else { context.flush() }
    }

    /// Polls until the head is read or the connection closes. No timeout: a client that does not read the head would
    /// not read the stream.
    private func look(_ context: ChannelHandlerContext, after pause: Duration) {
        guard context.channel.isActive else { return }
        guard context.unreadBytes > 0 else { return open(context) }
        let here = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        context.eventLoop.scheduleTask(in: .init(pause)) {
            let (handler, context) = here.value
            handler.look(context, after: min(pause * 2, EngineLimits.maxHeadPollInterval))
        }
    }

    private func open(_ context: ChannelHandlerContext) {
        guard case .unread(let hasMore) = state else { return }
        state = .open
        if hasMore { context.flush() }
    }
}

extension ChannelHandlerContext {
    /// The number of sent bytes that the peer has not read; 0 if the kernel does not report it.
    var unreadBytes: Int {
        let count = try? pipeline.syncOperations.withUnsafeTransportIfAvailable {
            (socket: NIOBSDSocket.Handle) in try sendQueueBytes(on: socket)
        }
        return count ?? 0
    }
}
