import NIOCore
import NIOSSL
import NIOTLS
import Primitives

/// Serves TLS connections whose handlers depend on the client's certificate.
struct TLSConnections: Sendable {
    /// Adds a connection's HTTP handlers. Called on its event loop.
    typealias Setup = @Sendable (any Channel) -> EventLoopFuture<ServedConnection>

    struct Client: Sendable {
        /// Strangers keep the deadline of the handshake.
        var isIdentified: Bool
        var setup: Setup
    }

    /// The TLS settings for the next connection.
    let context: @Sendable () throws -> NIOSSLContext
    /// Receives the verified certificate, if the client has one, and the client's address.
    let identify: @Sendable (NIOSSLCertificate?, _ origin: String) async -> Client

    func listen(host: String, port: Int) async throws -> ConnectionListener {
        let unidentified = UnidentifiedConnections()
        return try await ConnectionListener(host: host, port: port) { channel in
            channel.eventLoop.makeCompletedFuture {
                try unidentified.add(channel)
                let pipeline = channel.pipeline.syncOperations
                try pipeline.addHandler(NIOSSLServerHandler(context: try context()))
                let handshake = Handshake(channel.eventLoop)
                try pipeline.addHandler(handshake)
                return (channel, handshake.certificate.futureResult)
            }
        } handle: { (channel: any Channel, certificate: EventLoopFuture<NIOSSLCertificate?>) in
            await withTaskCancellationHandler {
                do {
                    let client = await identify(try await certificate.get(), TLSConnections.origin(of: channel))
                    if client.isIdentified { unidentified.remove(channel) }
                    try await channel.eventLoop.flatSubmit { Handshake.finish(channel, client.setup) }.get().run()
                } catch {
                    // The handshake has failed, or the client has left.
                    ConnectionEnd.cut(channel)
                }
            } onCancel: {
                ConnectionEnd.cut(channel)
            }
        }
    }

    private static func origin(of channel: any Channel) -> String {
        let address = channel.remoteAddress?.ipAddress ?? "unknown"
        let mapped = "::ffff:"
        return address.hasPrefix(mapped) && address.contains(".") ? String(address.dropFirst(mapped.count)) : address
    }
}

/// Reports the end of the TLS handshake, and holds the client's input back until the HTTP handlers are added.
private final class Handshake: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer

    let certificate: EventLoopPromise<NIOSSLCertificate?>
    private var holdsReads = false
    private var input: [NIOAny] = []
    private var events: [Any] = []

    init(_ eventLoop: any EventLoop) { certificate = eventLoop.makePromise() }

    static func finish(_ channel: any Channel, _ setup: TLSConnections.Setup) -> EventLoopFuture<ServedConnection> {
        guard channel.isActive else { return channel.eventLoop.makeFailedFuture(ChannelError.alreadyClosed) }
        return setup(channel).map { connection in
            let pipeline = channel.pipeline.syncOperations
            if let context = try? pipeline.context(handlerType: Handshake.self) {
                pipeline.removeHandler(context: context, promise: nil)
            }
            return connection
        }
    }

    func removeHandler(context: ChannelHandlerContext, removalToken: ChannelHandlerContext.RemovalToken) {
        let channel = context.channel
        holdsReads = false
        for data in input { context.fireChannelRead(data) }
        if !input.isEmpty { context.fireChannelReadComplete() }
        for event in events { context.fireUserInboundEventTriggered(event) }
        context.leavePipeline(removalToken: removalToken)
        channel.read()
    }

    func handlerRemoved(context: ChannelHandlerContext) { certificate.fail(ChannelError.alreadyClosed) }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case TLSUserEvent.handshakeCompleted = event else { return events.append(event) }
        holdsReads = true
        certificate.completeWith(Result { try context.pipeline.syncOperations.nioSSL_peerCertificate() })
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { input.append(data) }
    func read(context: ChannelHandlerContext) { if !holdsReads { context.read() } }
    func errorCaught(context: ChannelHandlerContext, error: any Error) { ConnectionEnd.cut(context.channel) }
}
