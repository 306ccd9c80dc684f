internal import NIOCore
internal import Synchronization

/// Limits the work that each event loop does for new connections between two polls of its established ones.
///
/// After an election, all nodes connect at once. A loop that served all their handshakes and first calls in one turn
/// would delay the answers to nodes that are already back for seconds.
final class ConnectionPacer: Sendable {
    private let queues = Mutex<[ObjectIdentifier: NIOLoopBound<PacedReads>]>([:])

    /// Paces the first reads of a newly accepted connection. Call this on the connection's event loop.
    func pace(_ channel: any Channel) throws {
        let loop = channel.eventLoop
        let queue = queues.withLock { queues in
            let queue = queues[ObjectIdentifier(loop)] ?? NIOLoopBound(PacedReads(loop), eventLoop: loop)
            queues[ObjectIdentifier(loop)] = queue
            return queue
        }
        try channel.pipeline.syncOperations.addHandler(ReadGate(queue.value), position: .first)
    }
}

/// The connections of one event loop whose bytes wait for their turn.
private final class PacedReads {
    private let loop: any EventLoop
    /// Connections whose handshake has begun. They go first, because their work is wasted if they time out.
    private var begun = CircularBuffer<ReadGate>()
    private var new = CircularBuffer<ReadGate>()
    /// The reads passed on since the last pause.
    private var passed = 0

    init(_ loop: any EventLoop) { self.loop = loop }

    func add(_ gate: ReadGate) {
        if gate.hasBegun { begun.append(gate) } else { new.append(gate) }
        passBatch()
    }

    private func passBatch() {
        let isPausePlanned = passed > 0
        while passed < WireLimits.pacedReadsAtOnce, let gate = begun.popFirst() ?? new.popFirst() {
            if gate.pass() { passed += 1 }
        }
        guard passed > 0, !isPausePlanned else { return }
        // Not `execute`: the loop polls its connections only when no task is due.
        _ = loop.assumeIsolated().scheduleTask(in: .init(WireLimits.pacedReadsPause)) {
            self.passed = 0
            self.passBatch()
        }
    }
}

/// Holds a connection's bytes in front of TLS until their turn, and leaves the pipeline after its first reads.
private final class ReadGate: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer

    private let queue: PacedReads
    /// Set while the handler is in the pipeline.
    private var context: ChannelHandlerContext?
    private var held: ByteBuffer?
    private var passed = 0
    private var isQueued = false
    private var isReadWithheld = false

    init(_ queue: PacedReads) { self.queue = queue }

    var hasBegun: Bool { passed > 0 }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        held.setOrWriteImmutableBuffer(unwrapInboundIn(data))
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        guard held != nil else { return context.fireChannelReadComplete() }
        if !exchange(&isQueued, with: true) { queue.add(self) }
    }

    /// Further bytes stay in the kernel, so that a waiting peer cannot fill the memory.
    func read(context: ChannelHandlerContext) {
        if held == nil { context.read() } else { isReadWithheld = true }
    }

    // MARK: Events that must not overtake the held bytes

    func channelInactive(context: ChannelHandlerContext) {
        // An answer to the hello would reach nobody.
        if !hasBegun { held = nil }
        release(context)
        context.fireChannelInactive()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        release(context)
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if hasBegun { release(context) }
        context.fireErrorCaught(error)
    }

    // MARK: Passing bytes on

    /// - Returns: false if no bytes were held any more.
    func pass() -> Bool {
        isQueued = false
        guard let context, held != nil else { return false }
        release(context)
        if passed >= WireLimits.pacedReads, self.context != nil {
            context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
        }
        return true
    }

    private func release(_ context: ChannelHandlerContext) {
        guard let bytes = held.take() else { return }
        passed += 1
        context.fireChannelRead(wrapInboundOut(bytes))
        context.fireChannelReadComplete()
        if exchange(&isReadWithheld, with: false) { context.read() }
    }
}
