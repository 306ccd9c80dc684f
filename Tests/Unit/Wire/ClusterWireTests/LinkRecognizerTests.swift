import ClusterMessages
import NIOCore
import NIOEmbedded
import Primitives
import Testing

@testable import ClusterWire

/// Handlers after a recognizer see only their own connections, and see those from the first byte.
@Suite struct LinkRecognizerTests {
    /// Stands in for gRPC.
    private final class Listener: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer

        private(set) var heard: [String] = []

        func channelActive(context: ChannelHandlerContext) {
            heard.append("active")
            // As HTTP/2 does.
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: "settings")), promise: nil)
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            heard.append(String(buffer: unwrapInboundIn(data)))
        }

        func channelReadComplete(context: ChannelHandlerContext) { heard.append("complete") }

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) { heard.append("\(event)") }

        func channelWritabilityChanged(context: ChannelHandlerContext) { heard.append("writability") }

        func channelInactive(context: ChannelHandlerContext) { heard.append("inactive") }
    }

    /// Like TLS, delays the close until the peer answers its close notification, and delivers incoming data until then.
    private final class PoliteHandler: ChannelOutboundHandler {
        typealias OutboundIn = ByteBuffer

        func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {}
    }

    private let listener = Listener()

    private func channel(behind security: [any ChannelHandler] = [], servesCalls: Bool = true) throws -> EmbeddedChannel
    {
        let channel = EmbeddedChannel()
        let tunnel: LinkRecognizer.MakeTunnel = { _ in throw Failure(.unimplemented, "no tunnels here") }
        let recognizer = LinkRecognizer(servesCalls: servesCalls, makeTunnel: tunnel) { _ in
            LinkHandler(.called(.init(admit: { _ in LinkUse() }, check: {})), bell: LinkBell())
        }
        try channel.pipeline.syncOperations.addHandlers(security + [recognizer, listener])
        try channel.connect(to: SocketAddress(ipAddress: "192.0.2.1", port: 1)).wait()
        channel.pipeline.fireUserInboundEventTriggered("handshake")
        return channel
    }

    @Test func aCallIsClosedWhereOnlyLinksAreServed() throws {
        let channel = try channel(servesCalls: false)
        try channel.writeInbound(ByteBuffer(string: "PRI * HTTP/2.0"))
        #expect(!channel.isActive)
    }

    @Test func gRPCReceivesAllEventsAndBytesOfItsConnection() throws {
        let channel = try channel()
        for piece in ["PRI ", "* HTTP/2.0"] { try channel.writeInbound(ByteBuffer(string: piece)) }
        #expect(listener.heard == ["active", "handshake", "PRI * HTTP/2.0", "complete"])
        #expect(try channel.readOutbound(as: ByteBuffer.self) == ByteBuffer(string: "settings"))
        try channel.writeInbound(ByteBuffer(string: "more"))
        #expect(listener.heard.suffix(2) == ["more", "complete"])
    }

    /// Even a read-complete event starts gRPC's keepalive, which would close the link a few seconds later.
    @Test func gRPCReceivesOnlyTheCloseEventOfALink() throws {
        let channel = try channel()
        var bytes = ByteBuffer(bytes: Preface.link)
        LinkFrame(LinkControl.hello(LinkHello(lane: .messages))).write(to: &bytes)
        while let piece = bytes.readSlice(length: min(5, bytes.readableBytes)), piece.readableBytes > 0 {
            try channel.writeInbound(piece)
        }
        channel.pipeline.fireChannelWritabilityChanged()
        #expect(listener.heard.isEmpty)
        let welcome = try #require(try channel.readOutbound(as: ByteBuffer.self))
        var frames: [LinkFrame] = []
        try LinkFrameReader(limit: 100).take(welcome) { frames.append($0) }
        #expect(frames == [LinkFrame(LinkControl.welcome)])
        #expect(try channel.readOutbound(as: ByteBuffer.self) == nil)
        _ = try channel.finish()
        #expect(listener.heard == ["inactive"])
    }

    /// gRPC no longer accepts connections, and would trap on a new one.
    @Test func aConnectionIsNotPassedToGRPCDuringShutdown() throws {
        let channel = try channel(behind: [PoliteHandler()])
        channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
        try channel.writeInbound(ByteBuffer(string: "PRI * HTTP/2.0"))
        #expect(listener.heard.isEmpty)
    }

    @Test func aConnectionWithAnIncompletePrefaceTimesOut() throws {
        let channel = try channel()
        try channel.writeInbound(ByteBuffer(string: "PRI"))
        channel.embeddedEventLoop.advanceTime(by: .init(WireLimits.firstBytes))
        #expect(!channel.isActive && listener.heard == ["inactive"])
    }
}
