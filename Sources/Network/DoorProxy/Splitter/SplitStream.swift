import Primitives

/// A client's stream on its way through the splitter.
final class SplitStream {
    /// One direction: the frames that have arrived and are not passed on yet.
    struct Flow {
        private var frames: [StreamFrame] = []
        private(set) var bytes = 0
        /// All data that has arrived.
        private(set) var bodyBytes = 0
        /// The kind of the frame that had END_STREAM.
        private(set) var end: StreamFrame.Kind?
        /// The receiver's window updates less the data sent.
        var balance = 0
        /// The data that was passed on since the sender's window was last renewed.
        var credit = 0

        var isEmpty: Bool { frames.isEmpty }
        var isDone: Bool { end != nil && isEmpty }

        /// Copies the payload, which shares the storage of a whole read. Small pieces of data are merged.
        mutating func append(_ frame: StreamFrame) {
            let (flags, size) = (frame.flags & StreamFrame.endStream, frame.payload.count)
            if flags != 0 { end = frame.kind }
            bytes += size
            if frame.kind == .data {
                bodyBytes += size
                credit += frame.padding
                if size == 0, flags == 0 { return }
                if let last = frames.indices.last, frames[last].kind == .data,
                    frames[last].payload.endIndex + size <= StreamFrame.payloadBytes
                {
                    frames[last].payload.append(contentsOf: frame.payload)
                    frames[last].flags = flags
                    return
                }
            }
            frames.append(StreamFrame(kind: frame.kind, flags: flags, payload: Array(frame.payload)[...]))
        }

        /// Takes as much of the next frame as the link's windows admit, and charges them.
        mutating func take(for link: SplitLink, stream: Int) -> StreamFrame? {
            guard var frame = frames.first else { return nil }
            var size = frame.payload.count
            if frame.kind == .data, size > 0 {
                size = min(size, StreamFrame.payloadBytes, link.window, link.streamWindow + balance)
                guard size > 0 else { return nil }
                link.window -= size
                balance -= size
                credit += size
            }
            if size < frame.payload.count {
                frames[0].payload = frame.payload.dropFirst(size)
                (frame.payload, frame.flags) = (frame.payload.prefix(size), 0)
            } else {
                frames.removeFirst()
            }
            bytes -= size
            frame.stream = stream
            return frame
        }

        mutating func discard() { (frames, bytes) = ([], 0) }
    }

    /// Whether HAProxy may have stopped reading the lane because the task does not read the request.
    enum Blockage {
        case impossible, possible
        /// A ping follows the request's end. Its answer shows that HAProxy has read everything.
        case probed
        case over
    }

    let id: Int
    var request = Flow()
    var response = Flow()
    /// The data that the client may still send.
    var uploadWindow = ProxyLimits.uploadWindowBytes
    var isStarted = false
    /// Nil before the start, and once HAProxy is done with the stream.
    var lane: SplitLink?
    var blockage = Blockage.impossible
    /// The reset that the client gets after the queued response.
    var fault: StreamFault?
    /// Whether the stream is waiting for its turn in ``SplitConnection/advance(now:isFull:)``.
    var isQueued = false
    /// The first tick that found the response waiting since the client last took some of it.
    var unreadSince: Instant?

    init(id: Int) { self.id = id }

    /// Moves the request into the lane, as far as that has room, and renews HAProxy's window.
    func feed(_ lane: SplitLink) {
        if blockage == .impossible, request.bodyBytes > SplitterLimits.smallBodyBytes {
            blockage = .possible
            // Later window updates may be stuck after the body, so from now on only the socket slows the response.
            let increment = StreamFrame.greatest - SplitterLimits.responseBytes
            if response.end == nil { lane.send(.window(increment, stream: id)) }
        }
        if lane.hasRoom, response.end == nil, response.credit >= SplitterLimits.responseBytes / 4 {
            lane.send(.window(exchange(&response.credit, with: 0), stream: id))
        }
        while lane.hasRoom, let frame = request.take(for: lane, stream: id) { lane.send(frame) }
        if blockage == .possible, request.isDone {
            blockage = .probed
            lane.send(StreamFrame(kind: .ping, payload: ArraySlice(repeating: 0, count: 8)))
        }
    }
}
