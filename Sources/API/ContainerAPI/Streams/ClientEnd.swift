import EnginePorts
import Glibc
package import NIOCore
import Primitives

/// A client connection that was hijacked for a stream. Sits between the network and the HTTP handlers, which receive no
/// further data.
package final class ClientEnd: ChannelDuplexHandler {
    package typealias InboundIn = ByteBuffer
    package typealias OutboundIn = Any
    package typealias OutboundOut = ByteBuffer

    private enum State {
        /// The response is not known yet. Early input is buffered.
        case opening([ByteBuffer])
        case streaming(StreamSession)
        /// All output is queued in the channel, but perhaps not sent yet. Further input is dropped.
        case ending
        /// All output is sent; waiting for the client to close its side.
        case sent
    }

    private var state = State.opening([])
    private var context: ChannelHandlerContext?
    private var hasEndedInput = false
    package let eventLoop: any EventLoop
    /// Called if the daemon closes the connection before all output is sent.
    package var onCut: () -> Void = {}

    package init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    package func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    package func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    // MARK: Calls from the session

    package var isWritable: Bool { context?.channel.isWritable ?? true }

    package func read() { context?.read() }
    package func write(_ bytes: ByteBuffer) { context?.write(wrapOutboundOut(bytes), promise: nil) }
    package func flush() { context?.flush() }

    /// - Returns: a future that completes when the bytes are written to the network.
    package func send(_ bytes: ByteBuffer) -> EventLoopFuture<Void> {
        guard let context else { return eventLoop.makeFailedFuture(ChannelError.alreadyClosed) }
        return context.writeAndFlush(wrapOutboundOut(bytes))
    }

    /// Sends the response head and starts streaming for the session.
    package func begin(_ session: StreamSession, head: ByteBuffer) {
        guard let context, case .opening(let early) = state else { return session.clientLeft() }
        state = .streaming(session)
        if head.readableBytes > 0 { context.writeAndFlush(wrapOutboundOut(head), promise: nil) }
        for bytes in early { session.clientSent(bytes) }
        if !early.isEmpty { session.clientPaused() }
        if hasEndedInput { session.clientEndedInput() }
    }

    /// Registers this connection as one of the container's attached clients until it closes.
    package func join(_ clients: AttachedClients, of container: String) {
        guard let context else { return }
        let here = NIOLoopBound(self, eventLoop: eventLoop)
        let number = clients.add(to: container) {
            try? await here.eventLoop.submit { here.value.unreadBytes }.get()
        }
        context.channel.closeFuture.whenComplete { _ in clients.remove(number, from: container) }
    }

    /// The number of sent bytes that the client has not read; nil once the stream has ended and is fully read, or the
    /// connection is closed.
    private var unreadBytes: Int? {
        guard let context else { return nil }
        let count = context.unreadBytes
        if case .sent = state, count == 0 { return nil }
        return count
    }

    /// Closes the connection once all written data is sent.
    package func finish() {
        guard let context else { return }
        state = .ending
        makeRoom()
        let here = NIOLoopBound(self, eventLoop: eventLoop)
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).whenComplete { _ in
            // This may run inside the channel's flush, which would only queue TLS's `close_notify`.
            here.eventLoop.execute { here.value.close() }
        }
        // A client may read only once it has written all its input.
        read()
    }

    /// Lets the kernel take all remaining output, so that a slow client gets it even if this daemon exits. Needs root.
    package func makeRoom() {
        try? context?.channel.syncOptions?.setOption(
            ChannelOptions.socketOption(.init(rawValue: SO_SNDBUFFORCE)), value: .init(EngineLimits.bytesInTransit))
    }

    /// Closes the connection, but only its write side if the client may still send. Closing a socket with unread input
    /// would discard the output that the client has not read yet.
    private func close() {
        guard let context else { return }
        // Closing drops a `close_notify` that is still queued, and the client then reports a lost connection.
        guard context.localAddress?.port == nil || context.hasSendRoom else {
            let here = NIOLoopBound(self, eventLoop: eventLoop)
            eventLoop.scheduleTask(in: .init(EngineLimits.sendRoomPollInterval)) { here.value.close() }
            return
        }
        state = .sent
        if hasEndedInput { return context.close(promise: nil) }
        context.close(mode: .output, promise: nil)
        context.read()
        closeOnceRead()
    }

    private func closeOnceRead() {
        let here = NIOLoopBound(self, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: .init(EngineLimits.lastInputWait)) {
            guard let context = here.value.context else { return }
            if context.unreadBytes > 0 { here.value.closeOnceRead() } else { context.close(promise: nil) }
        }
    }

    // MARK: Events from the client

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = unwrapInboundIn(data)
        switch state {
        case .opening(let early): state = .opening(early + [bytes])
        case .streaming(let session): session.clientSent(bytes)
        case .ending, .sent: break
        }
    }

    package func channelReadComplete(context: ChannelHandlerContext) {
        switch state {
        case .opening: break
        case .streaming(let session): session.clientPaused()
        case .ending, .sent: context.read()
        }
    }

    package func channelWritabilityChanged(context: ChannelHandlerContext) {
        if case .streaming(let session) = state, context.channel.isWritable { session.clientTakesMore() }
    }

    package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed {
            hasEndedInput = true
            switch state {
            case .opening: break
            case .streaming(let session): session.clientEndedInput()
            // `docker exec` half-closes as soon as it has the head. Closing now would lose the pending output.
            case .ending: break
            case .sent: context.close(promise: nil)
            }
        } else if event is ChannelShouldQuiesceEvent {
            leave(context)
        }
    }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    package func channelInactive(context: ChannelHandlerContext) {
        self.context = nil
        if case .streaming(let session) = state { session.clientLeft() }
        state = .ending
        // The HTTP handlers still wait for the connection to close.
        context.fireChannelInactive()
    }

    // MARK: Calls from the HTTP handlers

    package func read(context: ChannelHandlerContext) {}

    package func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        promise?.fail(ChannelError.alreadyClosed)
    }

    /// Called by the HTTP handlers when the server shuts down.
    package func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        leave(context)
        promise?.succeed()
    }

    private func leave(_ context: ChannelHandlerContext) {
        noteCut()
        context.close(promise: nil)
    }

    /// Call before the daemon closes the connection for a reason of its own.
    package func noteCut() {
        if case .sent = state { return }
        if context?.channel.isActive == true { onCut() }
    }
}

extension ChannelHandlerContext {
    /// Whether a write to the socket would succeed or fail at once.
    fileprivate var hasSendRoom: Bool {
        let hasRoom = try? pipeline.syncOperations.withUnsafeTransportIfAvailable { (socket: NIOBSDSocket.Handle) in
            var room = pollfd(fd: socket, events: Int16(POLLOUT), revents: 0)
            return poll(&room, 1, 0) > 0
        }
        return hasRoom ?? true
    }
}
