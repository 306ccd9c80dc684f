package import NIOCore

/// Demultiplexes the output of a program without a terminal. A frame has an 8-byte header: the first byte is the
/// stream, the last four are the length. Partial frames are passed on at once, however long the frame is.
package struct OutputFrames {
    package struct Piece: Hashable {
        /// 1 is standard output, 2 standard error.
        package var stream: UInt8
        package var bytes: ByteBuffer
    }

    private var header: [UInt8] = []
    private var missingBytes = 0
    /// Whether an empty frame was read, which ends the output of a forwarded port.
    package private(set) var hasEnded = false

    package init() {}

    package var isWithinFrame: Bool { !header.isEmpty }

    /// - Returns: one piece for each run of frames in the same stream.
    package mutating func add(_ buffer: ByteBuffer) -> [Piece] {
        var buffer = buffer
        var pieces: [Piece] = []
        while buffer.readableBytes > 0 {
            if missingBytes > 0 {
                let count = min(missingBytes, buffer.readableBytes)
                guard let bytes = buffer.readSlice(length: count) else { break }
                missingBytes -= count
                if pieces.last?.stream == header[0] {
                    pieces[pieces.count - 1].bytes.writeImmutableBuffer(bytes)
                } else {
                    pieces.append(Piece(stream: header[0], bytes: bytes))
                }
                if missingBytes == 0 { header = [] }
            } else {
                header += buffer.readBytes(length: min(8 - header.count, buffer.readableBytes)) ?? []
                guard header.count == 8 else { break }
                missingBytes = header[4...].reduce(0) { $0 << 8 | Int($1) }
                if missingBytes == 0 { (header, hasEnded) = ([], true) }
            }
        }
        return pieces
    }
}
