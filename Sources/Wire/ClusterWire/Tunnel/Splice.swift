import Glibc
internal import NIOCore

/// Forwards bytes between two connections in both directions, with backpressure.
///
/// EOF is forwarded as a half-close, so that a program can still respond after its input has ended.
final class Splice: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private weak var partner: Splice?
    private var context: ChannelHandlerContext?
    private var isReadHeld = false
    /// Bytes received before the other side was connected.
    private var early: [ByteBuffer] = []

    /// Both handlers must run on the same event loop.
    static func makePair() -> (Splice, Splice) {
        let (one, other) = (Splice(), Splice())
        (one.partner, other.partner) = (other, one)
        return (one, other)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        if context.channel.isActive { begin() }
    }

    func channelActive(context: ChannelHandlerContext) { begin() }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        partner = nil
    }

    private func begin() {
        guard let partner, context?.channel.isActive == true, partner.context?.channel.isActive == true else { return }
        for (from, to) in [(self, partner), (partner, self)] where !from.early.isEmpty {
            for bytes in from.early { to.context?.write(to.wrapOutboundOut(bytes), promise: nil) }
            from.early = []
            to.context?.flush()
        }
        resume()
        partner.resume()
    }

    private func resume() {
        guard isReadHeld else { return }
        isReadHeld = false
        context?.read()
    }

    func read(context: ChannelHandlerContext) {
        if partner?.context?.channel.isActive == true, partner?.context?.channel.isWritable == true {
            context.read()
        } else {
            isReadHeld = true
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let other = partner?.context else { return early.append(unwrapInboundIn(data)) }
        other.write(data, promise: nil)
    }

    func channelReadComplete(context: ChannelHandlerContext) { partner?.context?.flush() }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { partner?.resume() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .inputClosed? = event as? ChannelEvent {
            partner?.closeOnceSent(.output)
        } else if event is ChannelShouldQuiesceEvent {
            // Closing alone would send TLS's `close_notify`, which tells the manager that the response is complete.
            _ = context.channel.withSocket { shutdown($0, Int32(SHUT_RDWR)) }
            context.close(promise: nil)
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        partner?.closeOnceSent(.all)
        partner = nil
    }

    /// Waits however long the reader pauses. TLS turns the second half-close into a close that drops pending writes,
    /// and the kernel gives up a closed socket's unsent bytes after about two minutes.
    private func closeOnceSent(_ mode: CloseMode) {
        guard let context else { return }
        let channel = context.channel
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).whenComplete { _ in
            channel.eventLoop.scheduleRepeatedTask(initialDelay: .zero, delay: .init(WireLimits.unsentCheck)) { check in
                guard channel.withSocket(Splice.isReadyToClose) ?? true else { return }
                check.cancel()
                channel.close(mode: mode, promise: nil)
            }
        }
    }

    /// Whether the kernel has sent all bytes, and has room for TLS's `close_notify`. Unacknowledged bytes can fill its
    /// buffer. The close would then drop the alert, and the peer would take a complete stream for a cut one.
    ///
    /// True for a unix socket, whose bytes are with the receiver as soon as they are written.
    private static func isReadyToClose(_ socket: Int32) -> Bool {
        let request: UInt = 0x894B  // SIOCOUTQNSD
        var unsentBytes: Int32 = 0
        guard ioctl(socket, request, &unsentBytes) == 0 else { return true }
        var room = pollfd(fd: socket, events: Int16(POLLOUT), revents: 0)
        return unsentBytes == 0 && poll(&room, 1, 0) > 0
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}

extension Splice {
    /// Splices two TCP connections of one event loop that have not read anything yet. If either fails, both are closed.
    static func join(
        _ one: EventLoopFuture<any Channel>, _ other: EventLoopFuture<any Channel>
    ) -> EventLoopFuture<(any Channel, any Channel)> {
        let joined = one.and(other).flatMapThrowing { channels in
            let handlers = makePair()
            for (channel, handler) in [(channels.0, handlers.0), (channels.1, handlers.1)] {
                guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
                try channel.syncOptions?.setOption(ChannelOptions.allowRemoteHalfClosure, value: true)
                try channel.pipeline.syncOperations.addHandler(handler)
                SilentHost.watch(channel)
            }
            return channels
        }
        joined.whenFailure { _ in
            for end in [one, other] { end.whenSuccess { $0.close(promise: nil) } }
        }
        return joined
    }
}
