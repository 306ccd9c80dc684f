import Glibc
internal import NIOCore
internal import NIOPosix
internal import Synchronization

/// Moves a listener's inbound links to ``EventLoops/ofLinks``.
///
/// Neither a channel nor its TLS state can change its loop. So the caller names ``serverName`` in its TLS hello, and
/// the socket gets a new channel before the handshake. A link without that name is served where it was accepted.
final class LinkMover: Sendable {
    /// RFC 6761 reserves `.invalid`, so no gRPC client uses this name as a manager's address.
    static let serverName = "link.swarm.invalid"

    private let prepare: @Sendable (any Channel) -> EventLoopFuture<Void>
    private let moved = AcceptedConnections()
    private let hasEnded = Atomic(false)

    /// - Parameter prepare: sets up the pipeline of a moved connection, including TLS.
    init(prepare: @escaping @Sendable (any Channel) -> EventLoopFuture<Void>) { self.prepare = prepare }

    /// Watches the first read of a newly accepted connection. Call this on the connection's event loop.
    func watch(_ channel: any Channel) throws {
        try channel.pipeline.syncOperations.addHandler(HelloWatcher(self), position: .first)
    }

    /// Ends the moved connections, which gRPC's shutdown does not reach, and any that are still moving.
    func end() {
        hasEnded.store(true, ordering: .sequentiallyConsistent)
        moved.quiesce()
    }

    /// - Parameter hello: the bytes that were already read from the socket.
    fileprivate func adopt(_ socket: Int32, hello: ByteBuffer) {
        let loop = EventLoops.ofLinks
        // One task does it all, so that the loop cannot read the rest of the hello before its beginning is replayed.
        loop.execute { [self] in
            ClientBootstrap(group: loop).channelInitializer(prepare).withConnectedSocket(socket).whenSuccess {
                self.moved.add($0)
                if self.hasEnded.load(ordering: .sequentiallyConsistent) { return $0.close(promise: nil) }
                $0.pipeline.fireChannelRead(hello)
                $0.pipeline.fireChannelReadComplete()
            }
        }
    }
}

/// Hands a connection to the mover if its first read names ``LinkMover/serverName``; otherwise leaves the pipeline.
private final class HelloWatcher: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    private static let name = Array(LinkMover.serverName.utf8)
    private let mover: LinkMover

    init(_ mover: LinkMover) { self.mover = mover }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let hello = unwrapInboundIn(data)
        let isLink = hello.withUnsafeReadableBytes { Self.hasName($0.prefix(WireLimits.serverNameBytes)) }
        if isLink, let socket = context.channel.withSocket({ fcntl($0, F_DUPFD_CLOEXEC, 3) }), socket >= 0 {
            // The duplicate keeps the connection open. TLS comes after this handler, so it sends no alert.
            context.close(promise: nil)
            return mover.adopt(socket, hello: hello)
        }
        context.fireChannelRead(data)
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }

    /// No parser is needed: the name grants nothing, it only chooses the thread. `contains(_:)` takes 70 µs.
    private static func hasName(_ bytes: Slice<UnsafeRawBufferPointer>) -> Bool {
        let name = name
        return bytes.indices.contains { bytes[$0...].starts(with: name) }
    }
}
