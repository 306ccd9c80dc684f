import NIOCore

/// The way of one connection to a node behind NAT.
struct CallRoute: Sendable {
    /// The node's listener, or a manager's if there is a ticket.
    var address: SocketAddress
    var ticket: Switchboard.Ticket?
}

/// Sends a new connection along its route, below TLS. gRPC offers no other way to choose where a client connects.
final class CallRouteHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let route: Result<CallRoute, any Error>

    init(_ route: Result<CallRoute, any Error>) { self.route = route }

    func connect(context: ChannelHandlerContext, to address: SocketAddress, promise: EventLoopPromise<Void>?) {
        switch route {
        case .success(let route): context.connect(to: route.address, promise: promise)
        case .failure(let error):
            // Fail only after the handlers are removed: NIO traps if gRPC's writer is released before that.
            context.channel.closeFuture.whenComplete { _ in promise?.fail(error) }
            context.close(promise: nil)
        }
    }

    func channelActive(context: ChannelHandlerContext) {
        if case .success(let route) = route, let ticket = route.ticket {
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: Preface.ticket + ticket)), promise: nil)
        }
        context.fireChannelActive()
    }
}
