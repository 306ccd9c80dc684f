import NIOCore

/// Answers the peer's pings before the HTTP/2 library sees them, because the library closes a connection after 200
/// pings in 30 seconds.
///
/// Go's gRPC library exceeds that: it measures the bandwidth with one ping for nearly every message that it receives.
final class PingResponder: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private var separation: PingSeparation
    /// The number of acknowledgements queued while the peer was not reading.
    private var pendingAnswers = 0
    private var hasWritten = false

    /// - Parameter isServer: whether this end has accepted the connection.
    init(isServer: Bool) { separation = PingSeparation(hasPreface: isServer) }

    /// Adds a responder in front of a connection's handlers.
    static func add(to channel: any Channel, isServer: Bool) -> EventLoopFuture<Void> {
        channel.eventLoop.makeCompletedFuture {
            try channel.pipeline.syncOperations.addHandler(PingResponder(isServer: isServer), position: .first)
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let (frames, pings) = separation.take(unwrapInboundIn(data))
        for ping in pings {
            pendingAnswers = context.channel.isWritable ? 0 : pendingAnswers + 1
            // The peer pings without reading, so the acknowledgements would exhaust memory.
            guard pendingAnswers <= BuildKitLimits.pendingPings else { return context.close(promise: nil) }
            context.write(wrapOutboundOut(ping.answer), promise: nil)
            hasWritten = true
        }
        if frames.readableBytes > 0 { context.fireChannelRead(wrapInboundOut(frames)) }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        if hasWritten { context.flush() }
        hasWritten = false
        context.fireChannelReadComplete()
    }
}

/// Takes the pings out of the bytes that arrive on an HTTP/2 connection (RFC 9113, 4.1 and 6.7).
struct PingSeparation {
    struct Ping: Hashable {
        var data: UInt64

        /// The frame that acknowledges it.
        var answer: ByteBuffer {
            var frame = ByteBuffer()
            frame.writeBytes([0, 0, UInt8(Ping.dataBytes), Ping.kind, Ping.acknowledgement, 0, 0, 0, 0])
            frame.writeInteger(data)
            return frame
        }

        fileprivate static let kind: UInt8 = 6
        fileprivate static let acknowledgement: UInt8 = 1
        fileprivate static let dataBytes = 8
    }

    private static let prefaceBytes = 24
    private static let headerBytes = 9

    /// Remaining bytes of the preface or of a non-ping frame.
    private var passing: Int
    /// Input kept for the next call: an incomplete frame header or ping.
    private var held = ByteBuffer()

    /// - Parameter hasPreface: whether the input starts with the connection preface, which only clients send.
    init(hasPreface: Bool) { passing = hasPreface ? PingSeparation.prefaceBytes : 0 }

    /// - Returns: the other frames, never with a partial header, and the pings.
    mutating func take(_ bytes: ByteBuffer) -> (frames: ByteBuffer, pings: [Ping]) {
        var input = bytes
        if held.readableBytes > 0 {
            held.writeImmutableBuffer(bytes)
            input = held
            held = ByteBuffer()
        }
        var frames = ByteBuffer()
        var pings: [Ping] = []
        /// The start of the bytes that are passed on as one slice, up to the next ping.
        var start = input.readerIndex
        var place = start
        while place < input.writerIndex {
            if passing > 0 {
                let count = min(passing, input.writerIndex - place)
                passing -= count
                place += count
                continue
            }
            guard let header = Header(input, at: place) else { break }
            guard header.isPing else {
                passing = PingSeparation.headerBytes + header.length
                continue
            }
            guard let data = input.getInteger(at: place + PingSeparation.headerBytes, as: UInt64.self) else { break }
            if let earlier = input.getSlice(at: start, length: place - start) { frames.writeImmutableBuffer(earlier) }
            pings.append(Ping(data: data))
            place += PingSeparation.headerBytes + Ping.dataBytes
            start = place
        }
        if let incomplete = input.getSlice(at: place, length: input.writerIndex - place) {
            held.writeImmutableBuffer(incomplete)
        }
        let rest = input.getSlice(at: start, length: place - start) ?? ByteBuffer()
        if frames.readableBytes == 0 { return (rest, pings) }
        frames.writeImmutableBuffer(rest)
        return (frames, pings)
    }

    private struct Header {
        var length: Int
        /// Whether the frame is a ping that asks for an answer. Malformed pings are left to the library, which ends the connection.
        var isPing: Bool

        /// Nil if the header is incomplete.
        init?(_ bytes: ByteBuffer, at place: Int) {
            guard let start = bytes.getInteger(at: place, as: UInt32.self),
                let flags = bytes.getInteger(at: place + 4, as: UInt8.self),
                let stream = bytes.getInteger(at: place + 5, as: UInt32.self)
            else { return nil }
            length = Int(start >> 8)
            isPing =
                UInt8(truncatingIfNeeded: start) == Ping.kind && flags & Ping.acknowledgement == 0
                && length == Ping.dataBytes && stream & 0x7fff_ffff == 0
        }
    }
}
