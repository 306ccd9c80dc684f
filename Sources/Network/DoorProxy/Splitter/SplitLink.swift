import Primitives

/// One HTTP/2 connection of the splitter: that of a client, or a lane, which carries one stream at a time to HAProxy.
final class SplitLink {
    var reader: StreamFrameReader
    var output: [UInt8]
    /// The socket gets one more attempt to write the output.
    var isClosed = false
    /// Whether the link is among the changes that ``SplitConnection/advance(now:isFull:)`` returns next.
    var isChanged = false
    /// Whether either side has sent GOAWAY.
    var isDraining = false
    /// The highest id of a stream so far.
    var lastStream = 0
    /// A lane's current stream.
    var stream: SplitStream?
    var idleSince: Instant

    /// The peer's window for the whole connection.
    var window = StreamFrame.defaultWindow
    /// The peer's initial window for each stream.
    private(set) var streamWindow = StreamFrame.defaultWindow
    private var unrenewedBytes = 0

    private init(opening: [UInt8], settings: StreamFrame, payloadLimit: Int, now: Instant) {
        reader = StreamFrameReader(payloadLimit: payloadLimit)
        output = opening
        idleSince = now
        send(settings)
        // Only the windows of streams limit the peer: stalled streams would use up a shared one.
        send(.window(StreamFrame.greatest - StreamFrame.defaultWindow, stream: 0))
    }

    static func client(now: Instant) -> SplitLink {
        let settings = StreamFrame.settings([
            .streams: SplitterLimits.streams, .window: ProxyLimits.uploadWindowBytes, .extendedConnect: 1,
        ])
        return SplitLink(opening: [], settings: settings, payloadLimit: StreamFrame.payloadBytes, now: now)
    }

    /// Without a dynamic table, HAProxy's header blocks are valid on the client's connection too. Its trailers must fit
    /// into one frame.
    static func lane(opening: [UInt8], now: Instant) -> SplitLink {
        let settings = StreamFrame.settings([
            .tableSize: 0, .push: 0, .window: SplitterLimits.responseBytes, .frameSize: SplitterLimits.blockBytes,
        ])
        return SplitLink(opening: opening, settings: settings, payloadLimit: SplitterLimits.blockBytes, now: now)
    }

    var hasRoom: Bool { output.count < SplitterLimits.batchBytes }

    func send(_ frame: StreamFrame) { frame.write(to: &output) }

    /// Returns the next frame, after doing what it asks of the connection as a whole.
    func receive() throws(StreamFault) -> StreamFrame? {
        guard !isClosed, let frame = try reader.next() else { return nil }
        switch frame.kind {
        case .settings where !frame.has(StreamFrame.acknowledgement):
            streamWindow = frame.value(of: .window) ?? streamWindow
            send(StreamFrame(kind: .settings, flags: StreamFrame.acknowledgement))
        case .ping where !frame.has(StreamFrame.acknowledgement):
            send(StreamFrame(kind: .ping, flags: StreamFrame.acknowledgement, payload: frame.payload))
        case .window where frame.stream == 0:
            window += frame.number
        case .data:
            unrenewedBytes += frame.payload.count + frame.padding
            if unrenewedBytes >= SplitterLimits.renewalBytes {
                send(.window(exchange(&unrenewedBytes, with: 0), stream: 0))
            }
        default: break
        }
        guard max(window, streamWindow) <= StreamFrame.greatest else { throw .flowControl }
        return frame
    }
}
