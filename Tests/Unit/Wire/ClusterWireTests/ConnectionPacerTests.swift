import NIOCore
import NIOEmbedded
import Testing

@testable import ClusterWire

@Suite struct ConnectionPacerTests {
    /// Counts the requests for more bytes that reach the socket.
    private final class ReadCounter: ChannelOutboundHandler {
        typealias OutboundIn = ByteBuffer

        private(set) var reads = 0

        func read(context: ChannelHandlerContext) { reads += 1 }
    }

    private let loop = EmbeddedEventLoop()
    private let pacer = ConnectionPacer()
    private let batch = WireLimits.pacedReadsAtOnce

    private func accept(_ count: Int, sending text: String? = "hello") throws -> [EmbeddedChannel] {
        try (0..<count).map { _ in
            let channel = EmbeddedChannel(loop: loop)
            try pacer.pace(channel)
            try channel.connect(to: SocketAddress(ipAddress: "192.0.2.1", port: 1)).wait()
            if let text { try channel.writeInbound(ByteBuffer(string: text)) }
            return channel
        }
    }

    private func received(_ channel: EmbeddedChannel) throws -> String? {
        try channel.readInbound(as: ByteBuffer.self).map { String(buffer: $0) }
    }

    private func pause(times: Int = 1) {
        for _ in 0..<times { loop.advanceTime(by: .init(WireLimits.pacedReadsPause)) }
    }

    @Test func newConnectionsAreServedInBatchesAndInOrder() throws {
        let channels = try accept(2 * batch + 1)
        for expected in [0..<batch, batch..<2 * batch, 2 * batch..<2 * batch + 1] {
            let served = try channels.indices.filter { try received(channels[$0]) == "hello" }
            #expect(served == Array(expected))
            pause()
        }
    }

    @Test func aBegunHandshakeGoesFirstAndAnEstablishedConnectionNeverWaits() throws {
        let first = try accept((WireLimits.pacedReads + 2) * batch)[0]
        #expect(try received(first) == "hello")
        for _ in 1..<WireLimits.pacedReads {
            try first.writeInbound(ByteBuffer(string: "more"))
            #expect(try received(first) == nil)
            pause()
            #expect(try received(first) == "more")
        }
        try first.writeInbound(ByteBuffer(string: "heartbeat"))
        #expect(try received(first) == "heartbeat")
        pause(times: 4)
    }

    @Test func silentAndClosedConnectionsTakeNoTurn() throws {
        _ = try accept(2 * batch, sending: nil)
        for channel in try accept(batch) { #expect(try received(channel) == "hello") }
        for channel in try accept(2 * batch) { channel.close(promise: nil) }
        let last = try accept(1)[0]
        #expect(try received(last) == nil)
        pause()
        #expect(try received(last) == "hello")
        pause()
    }

    @Test func aWaitingConnectionIsNotReadUntilItsTurn() throws {
        let channel = try accept(batch + 1)[batch]
        let counter = ReadCounter()
        try channel.pipeline.syncOperations.addHandler(counter, position: .first)
        channel.read()
        #expect(counter.reads == 0)
        // Before it reports the end of a connection, NIO delivers the remaining bytes unasked.
        try channel.writeInbound(ByteBuffer(string: " again"))
        pause()
        #expect(try received(channel) == "hello again")
        #expect(counter.reads == 1)
        pause()
    }

    @Test(arguments: [true, false]) func theEndOfInputLosesNoHeldBytes(isHalfClosed: Bool) throws {
        let channel = try accept(batch)[0]
        #expect(try received(channel) == "hello")
        try channel.writeInbound(ByteBuffer(string: "last"))
        #expect(try received(channel) == nil)
        if isHalfClosed {
            channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        } else {
            channel.pipeline.fireChannelInactive()
        }
        #expect(try received(channel) == "last")
        pause()
    }
}
