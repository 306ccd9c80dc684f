package import EngineCore
package import EnginePorts
package import LinuxSystem
package import NIOCore
import NIOPosix
import Primitives

/// The channel handler for one of a program's streams.
package final class ProgramEnd: ChannelInboundHandler {
    package typealias InboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    package enum Kind: Sendable {
        /// Bidirectional. Output is already framed, or must stay unframed.
        case socket
        /// Bidirectional.
        case terminal
        case output(StreamFrame.Stream)
        case input
    }

    private let kind: Kind
    /// Set until the channel closes.
    private var session: StreamSession?
    private var context: ChannelHandlerContext?
    /// Reading is paused until the client has caught up.
    var isHeld = false
    private(set) var hasEnded = false
    /// Completes when all input is written and has ended; nil while more may follow.
    private var inputEnd: EventLoopFuture<Void>?
    let unread: UnreadOutput?

    package convenience init(_ kind: Kind, _ session: StreamSession) { self.init(kind, session, unread: nil) }

    init(_ kind: Kind, _ session: StreamSession, unread: UnreadOutput?) {
        self.unread = unread
        self.kind = kind
        self.session = session
    }

    var takesInput: Bool { if case .output = kind { false } else { true } }
    var givesOutput: Bool { if case .input = kind { false } else { true } }
    var hasInputEnded: Bool { inputEnd != nil }
    package var isWritable: Bool { context?.channel.isWritable ?? true }

    package func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    package func handlerRemoved(context: ChannelHandlerContext) { end() }

    package func read() {
        isHeld = false
        context?.read()
    }

    package func write(_ bytes: ByteBuffer) { context?.write(wrapOutboundOut(bytes), promise: nil) }
    package func flush() { context?.flush() }
    package func close() { context?.close(promise: nil) }

    /// Closes the program's input after all pending writes.
    func endInput() {
        guard let context, inputEnd == nil else { return }
        let here = NIOLoopBound(self, eventLoop: context.eventLoop)
        inputEnd = context.writeAndFlush(wrapOutboundOut(ByteBuffer())).always { _ in
            let end = here.value
            if end.givesOutput { end.context?.close(mode: .output, promise: nil) } else { end.close() }
        }
    }

    /// Closes both directions once the input is delivered, however long the program takes to read it.
    func closeAfterInput() {
        endInput()
        guard let inputEnd else { return }
        let here = NIOLoopBound(self, eventLoop: inputEnd.eventLoop)
        inputEnd.whenComplete { _ in here.value.closeOnceAcknowledged() }
    }

    /// A closed TCP socket discards its unsent input as soon as more output arrives.
    private func closeOnceAcknowledged() {
        guard let context, context.localAddress?.port != nil, context.unreadBytes > 0 else { return close() }
        let here = NIOLoopBound(self, eventLoop: context.eventLoop)
        context.eventLoop.scheduleTask(in: .init(EngineLimits.lastInputPollInterval)) {
            here.value.closeOnceAcknowledged()
        }
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let stream: StreamFrame.Stream? =
            switch kind {
            case .output(let stream): stream
            case .terminal: .output
            case .socket, .input: nil
            }
        session?.programSent(unwrapInboundIn(data), stream)
    }

    package func channelReadComplete(context: ChannelHandlerContext) { session?.programPaused(self) }

    package func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { session?.programTakesMore() }
    }

    /// A terminal ends with EIO and a program's input with EPIPE. Any error closes the channel.
    package func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    package func channelInactive(context: ChannelHandlerContext) { end() }

    private func end() {
        context = nil
        hasEnded = true
        session?.programEnded(self)
        session = nil
    }
}

extension ProgramStreams {
    /// Creates channels for the streams on the session's event loop. Reading begins when the session starts.
    ///
    /// The channels use duplicates of the descriptors, so the program sees no EOF on its input while this value is
    /// alive.
    ///
    /// - Returns: the ends, and a future for their connection. If it fails, the caller must close all ends.
    package func connect(
        to session: StreamSession, isFramedPort: Bool, on loop: any EventLoop
    ) throws(Errno) -> (ends: [ProgramEnd], areConnected: EventLoopFuture<Void>) {
        let pipes = NIOPipeBootstrap(group: loop).channelOption(.autoRead, value: false)
        var ends: [ProgramEnd] = []
        var channels: [EventLoopFuture<any Channel>] = []
        func initializer(_ kind: ProgramEnd.Kind, reading source: SharedDescriptor? = nil)
            -> @Sendable (any Channel) -> EventLoopFuture<Void>
        {
            let end = ProgramEnd(kind, session, unread: source.map { UnreadOutput($0) })
            ends.append(end)
            let bound = NIOLoopBound(end, eventLoop: loop)
            return { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    if let unread = bound.value.unread { try pipeline.addHandler(unread) }
                    if isFramedPort { try pipeline.addHandler(PortFrames()) }
                    try pipeline.addHandler(bound.value)
                }
            }
        }
        switch self {
        case .socket(let socket, _):
            let descriptor = try socket.descriptor.duplicate()
            channels.append(
                ClientBootstrap(group: loop).channelOption(.autoRead, value: false)
                    .channelInitializer(initializer(.socket, reading: socket)).withConnectedSocket(descriptor.release())
            )
        case .terminal(let terminal):
            let input = try terminal.descriptor.duplicate()
            let output = try terminal.descriptor.duplicate()
            channels.append(
                pipes.channelInitializer(initializer(.terminal, reading: terminal))
                    .takingOwnershipOfDescriptors(input: input.release(), output: output.release()))
        case .pipes(let input, let output, let error):
            for (pipe, stream) in [(output, StreamFrame.Stream.output), (error, .error)] {
                guard let descriptor = try pipe?.descriptor.duplicate() else { continue }
                channels.append(
                    pipes.channelInitializer(initializer(.output(stream), reading: pipe))
                        .takingOwnershipOfDescriptor(input: descriptor.release()))
            }
            if let descriptor = try input?.descriptor.duplicate() {
                channels.append(
                    pipes.channelInitializer(initializer(.input))
                        .takingOwnershipOfDescriptor(output: descriptor.release()))
            }
        }
        return (ends, EventLoopFuture.andAllSucceed(channels, on: loop))
    }
}
