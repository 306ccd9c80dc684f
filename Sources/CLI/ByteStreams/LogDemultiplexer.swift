/// Demultiplexes Docker's log stream. A frame has an 8-byte header: the first byte is the stream, the last four are the
/// length.
package struct LogDemultiplexer: Sendable {
    package struct Frame: Hashable, Sendable {
        package var stream: UInt8
        package var bytes: [UInt8]

        package init(stream: UInt8, bytes: [UInt8]) { (self.stream, self.bytes) = (stream, bytes) }
    }

    /// A terminal's bytes come without headers.
    package var isRaw: Bool
    private var rest: [UInt8] = []

    package init(isRaw: Bool) { self.isRaw = isRaw }

    /// - Returns: the frames that are complete now.
    package mutating func add(_ bytes: some Sequence<UInt8>) -> [Frame] {
        if isRaw { return [Frame(stream: 1, bytes: Array(bytes))] }
        rest.append(contentsOf: bytes)
        var frames: [Frame] = []
        var start = 0
        while rest.count - start >= 8 {
            let length = rest[start + 4..<start + 8].reduce(0) { $0 << 8 | Int($1) }
            guard rest.count - start - 8 >= length else { break }
            frames.append(Frame(stream: rest[start], bytes: Array(rest[start + 8..<start + 8 + length])))
            start += 8 + length
        }
        rest.removeFirst(start)
        return frames
    }
}
