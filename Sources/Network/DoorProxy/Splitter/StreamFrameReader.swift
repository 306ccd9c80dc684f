/// Cuts a peer's bytes into frames of valid sizes, without padding, and with each header block in one frame.
struct StreamFrameReader {
    private let payloadLimit: Int
    var unread: ArraySlice<UInt8> = []
    /// A HEADERS frame that awaits its CONTINUATION.
    private var unfinished: StreamFrame?

    init(payloadLimit: Int) { self.payloadLimit = payloadLimit }

    mutating func append(_ bytes: [UInt8]) {
        // A slice keeps the bytes before it alive.
        if unread.startIndex > 0 { unread = Array(unread)[...] }
        if unread.isEmpty { unread = bytes[...] } else { unread.append(contentsOf: bytes) }
    }

    /// - Returns: nil if more bytes are needed.
    mutating func next() throws(StreamFault) -> StreamFrame? {
        while unread.count >= StreamFrame.headBytes {
            let (head, size) = (unread, unread.bigEndian(at: 0, count: 3))
            guard size <= payloadLimit else { throw .frameSize }
            guard unread.count >= StreamFrame.headBytes + size else { return nil }
            unread = unread.dropFirst(StreamFrame.headBytes + size)
            let kind = StreamFrame.Kind(rawValue: head[head.startIndex + 3])
            guard (kind == .continuation) == (unfinished != nil) else { throw .malformed }
            guard let kind else { continue }
            var frame = StreamFrame(
                kind: kind, flags: head[head.startIndex + 4],
                stream: head.bigEndian(at: 5, count: 4) & StreamFrame.greatest,
                payload: head.dropFirst(StreamFrame.headBytes).prefix(size))
            try Self.check(frame)
            if kind == .data || kind == .headers { try Self.trim(&frame) }
            guard kind == .headers || kind == .continuation else { return frame }
            if let whole = try join(frame) { return whole }
        }
        if unread.isEmpty { unread = [] }
        return nil
    }

    private mutating func join(_ frame: StreamFrame) throws(StreamFault) -> StreamFrame? {
        var whole = unfinished.take() ?? frame
        guard whole.stream == frame.stream else { throw .malformed }
        if frame.kind == .continuation { whole.payload.append(contentsOf: frame.payload) }
        guard whole.payload.count <= SplitterLimits.blockBytes else { throw .excessive }
        if frame.has(StreamFrame.endHeaders) { return whole }
        unfinished = whole
        return nil
    }

    private static func check(_ frame: StreamFrame) throws(StreamFault) {
        let (size, hasStream) = (frame.payload.count, frame.stream != 0)
        let (isInPlace, hasItsSize) =
            switch frame.kind {
            case .data, .headers, .continuation: (hasStream, true)
            case .priority: (hasStream, size == 5)
            case .reset: (hasStream, size == 4)
            case .settings: (!hasStream, frame.has(StreamFrame.acknowledgement) ? size == 0 : size % 6 == 0)
            case .push: (false, true)
            case .ping: (!hasStream, size == 8)
            case .goAway: (!hasStream, size >= 8)
            case .window: (true, size == 4)
            }
        guard isInPlace else { throw .malformed }
        guard hasItsSize else { throw .frameSize }
    }

    /// Removes the padding, and the priority, which HAProxy ignores.
    private static func trim(_ frame: inout StreamFrame) throws(StreamFault) {
        var (before, after) = frame.has(StreamFrame.padded) ? (1, Int(frame.payload.first ?? 0)) : (0, 0)
        if frame.kind == .headers, frame.has(StreamFrame.prioritized) { before += 5 }
        frame.padding = before + after
        guard frame.padding <= frame.payload.count else { throw .malformed }
        frame.payload = frame.payload.dropFirst(before).dropLast(after)
    }
}
