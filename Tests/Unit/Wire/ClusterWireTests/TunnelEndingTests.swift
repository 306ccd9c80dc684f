import NIOCore
import NIOEmbedded
import Testing

@testable import ClusterWire

/// How a tunnel ends: with all of its bytes, and with an error only if it broke.
@Suite struct TunnelEndingTests {
    private struct Loss: Error {}

    private func tunnel() throws -> EmbeddedChannel {
        let buffer = TunnelReadBuffer()
        buffer.open()
        let channel = EmbeddedChannel(handler: buffer)
        try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).wait()
        return channel
    }

    @Test func bytesThatNobodyAskedForYetOutliveTheConnection() throws {
        let channel = try tunnel()
        try channel.writeInbound(ByteBuffer(string: "the end of a dump"))
        #expect(try channel.readInbound(as: ByteBuffer.self) == nil)
        channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        channel.pipeline.fireChannelInactive()
        #expect(try channel.readInbound(as: ByteBuffer.self) == ByteBuffer(string: "the end of a dump"))
    }

    @Test func anErrorCountsOnlyBeforeTheEnd() throws {
        let broken = try tunnel()
        broken.pipeline.fireErrorCaught(Loss())
        #expect(throws: Loss.self) { try broken.throwIfErrorCaught() }

        let ended = try tunnel()
        try ended.writeInbound(ByteBuffer(string: "all"))
        ended.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        ended.pipeline.fireErrorCaught(Loss())
        #expect(throws: Never.self) { try ended.throwIfErrorCaught() }
    }

    @Test func onlyAHostThatDoesNotAnswerIsSilent() {
        let rows: [(String, acknowledged: Double, sent: Double, segments: Int, probes: Int, isSilent: Bool)] = [
            ("idle", 4, 3600, 0, 0, false),
            ("a short outage", 9, 3, 10, 0, false),
            ("down while data is sent", 10, 3, 10, 0, true),
            ("paused, between two probes", 100, 600, 0, 0, false),
            ("paused, and one probe is lost", 200, 600, 0, 1, false),
            ("paused, and the last retransmission was answered", 100, 100.01, 1, 0, false),
            ("paused, and a retransmission is on its way", 120, 0.01, 1, 0, false),
            ("down while paused", 400, 600, 0, 3, true),
        ]
        for row in rows {
            let reading = SilentHost.Reading(
                sinceAcknowledgement: .seconds(row.acknowledged), sinceData: .seconds(row.sent),
                unacknowledgedSegments: row.segments, unansweredProbes: row.probes)
            #expect(reading.isSilent == row.isSilent, "\(row.0)")
        }
    }
}
