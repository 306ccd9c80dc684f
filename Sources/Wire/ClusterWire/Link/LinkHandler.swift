internal import ClusterMessages
internal import NIOCore
internal import NIOTLS
internal import Primitives

/// Channel handler for one end of a link. Sends the frames of its ``LinkUse`` with backpressure, and passes received
/// frames to it.
final class LinkHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum Role {
        /// ``begin()`` sends the preface and the hello.
        case caller(LinkHello, LinkUse)
        case called(Admission)
    }

    /// Authorizes the caller of an inbound link.
    struct Admission {
        /// Accepts or rejects the hello.
        var admit: (LinkHello) throws -> LinkUse
        /// Checks on each frame that the caller's certificate is still valid.
        var check: () throws -> Void
    }

    private enum State {
        case waiting
        /// `bell` is the number to pass to ``LinkBell/disconnect(_:)``.
        case open(bell: UInt64)
        case ended
    }

    private let role: Role
    private let bell: LinkBell
    private let onEnd: (Failure) -> Void
    /// Set while the handler is in the pipeline.
    private var context: ChannelHandlerContext?
    private var state = State.waiting
    /// nil at the accepting end until the caller is admitted.
    private var use: LinkUse?
    private var isSecured: Bool
    private let reader: LinkFrameReader
    private var deadline: Scheduled<Void>?

    /// - Parameter onEnd: called once, with the reason why the link closed.
    init(_ role: Role, bell: LinkBell, onEnd: @escaping (Failure) -> Void = { _ in }) {
        self.role = role
        self.bell = bell
        self.onEnd = onEnd
        switch role {
        case .caller(_, let use):
            self.use = use
            isSecured = false
            reader = LinkFrameReader(limit: WireLimits.messageBytes)
        case .called:
            isSecured = true
            reader = LinkFrameReader(limit: WireLimits.helloBytes)
        }
    }

    // MARK: Opening and closing

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    /// Starts the link. The caller's end does this only for the connection that it keeps: connecting to a host name may
    /// open and close others.
    func begin() {
        guard case .waiting = state, let context else { return }
        let here = NIOLoopBound(self, eventLoop: context.eventLoop)
        switch role {
        case .caller(let hello, _):
            var buffer = context.channel.allocator.buffer(bytes: Preface.link)
            LinkFrame(LinkControl.hello(hello)).write(to: &buffer)
            context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
        case .called:
            deadline = context.eventLoop.scheduleTask(in: .init(WireLimits.firstBytes)) {
                here.value.end(Failure(.deadlineExceeded, "no hello came"))
            }
        }
        state = .open(bell: bell.connect(context.eventLoop) { here.value.send() })
        // Frames may have been queued before the bell was connected.
        send()
    }

    func channelInactive(context: ChannelHandlerContext) {
        finish(Failure(.unavailable, "the connection was closed"))
        context.fireChannelInactive()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        finish(Failure(.unavailable, "the connection was closed"))
        self.context = nil
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        end(error as? Failure ?? Failure(.unavailable, "\(error)"))
    }

    /// Closes the connection. Reports the link's end first, because closing can take a while if the peer does not
    /// respond.
    private func end(_ failure: Failure) {
        finish(failure)
        context?.close(promise: nil)
    }

    private func finish(_ failure: Failure) {
        let former = state
        state = .ended
        deadline?.cancel()
        switch former {
        case .ended: return
        case .waiting: break
        case .open(let number):
            bell.disconnect(number)
            use?.end()
        }
        use = nil
        onEnd(failure)
    }

    private var openContext: ChannelHandlerContext? { if case .open = state { context } else { nil } }

    // MARK: Frames

    private func send() {
        guard let context = openContext, isSecured, let use else { return }
        var unflushed = 0
        // Flush periodically: the TLS handler buffers unflushed writes without limit, so they would never make the
        // channel unwritable.
        while context.channel.isWritable, let frame = use.next() {
            unflushed += write(frame, context)
            if unflushed >= WireLimits.linkFlushBytes {
                context.flush()
                unflushed = 0
            }
        }
        if unflushed > 0 { context.flush() }
    }

    /// - Returns: the number of bytes written.
    @discardableResult
    private func write(_ frame: LinkFrame, _ context: ChannelHandlerContext) -> Int {
        var buffer = context.channel.allocator.buffer(capacity: frame.bytes.count + 4)
        frame.write(to: &buffer)
        context.write(wrapOutboundOut(buffer), promise: nil)
        return buffer.readableBytes
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        send()
        context.fireChannelWritabilityChanged()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { take(unwrapInboundIn(data)) }

    func take(_ buffer: ByteBuffer) {
        guard let context = openContext else { return }
        do {
            try reader.take(buffer) { frame in
                if openContext != nil { try take(frame, context) }
            }
        } catch { refuse(error, context) }
    }

    private func take(_ frame: LinkFrame, _ context: ChannelHandlerContext) throws {
        if case .called(let admission) = role {
            try admission.check()
            if use == nil { return try admit(frame, admission, context) }
        }
        switch frame.field {
        case nil: break
        case LinkFrame.Field.refusal:
            if case .refusal(let failure) = try LinkControl(serialized: frame.bytes) { end(failure) }
        case .some: try use?.receive(frame)
        }
    }

    private func admit(_ frame: LinkFrame, _ admission: Admission, _ context: ChannelHandlerContext) throws {
        guard frame.field == LinkFrame.Field.hello, case .hello(let hello) = try LinkControl(serialized: frame.bytes)
        else {
            throw Failure(.invalidArgument, "a link begins with a hello")
        }
        use = try admission.admit(hello)
        deadline?.cancel()
        reader.limit = WireLimits.messageBytes
        write(LinkFrame(LinkControl.welcome), context)
        context.flush()
        send()
    }

    /// Sends the error to the peer and closes the link.
    private func refuse(_ error: any Error, _ context: ChannelHandlerContext) {
        guard case .open = state else { return }
        let failure = Failure(told: error)
        write(LinkFrame(LinkControl.refusal(failure)), context)
        context.flush()
        end(failure)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        switch event {
        case TLSUserEvent.handshakeCompleted:
            isSecured = true
            send()
        case IdleStateHandler.IdleStateEvent.write:
            guard case .open = state else { return }
            write(LinkFrame(bytes: []), context)
            context.flush()
        case IdleStateHandler.IdleStateEvent.read:
            end(Failure(.unavailable, "the other end was silent for \(WireLimits.linkReadTimeout)"))
        case is ChannelShouldQuiesceEvent: end(Failure(.unavailable, "this node's listener ends"))
        default: context.fireUserInboundEventTriggered(event)
        }
    }
}
