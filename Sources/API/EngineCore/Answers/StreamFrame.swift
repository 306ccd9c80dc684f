package import NIOCore

/// Docker's frames for multiplexing streams on one connection: one byte with the stream number, three zero bytes, the
/// length as four bytes big-endian, and the content.
package enum StreamFrame {
    package enum Stream: UInt8 {
        case output = 1
        case error = 2
        /// Messages from the daemon itself.
        case daemon = 3
    }

    static let headerBytes = 8

    package static func header(_ stream: Stream, length: Int) -> ByteBuffer {
        var header = ByteBuffer()
        header.reserveCapacity(headerBytes)
        writeHeader(stream, length: length, to: &header)
        return header
    }

    /// The stream in the first byte, and the length in the last four.
    package static func writeHeader(_ stream: Stream, length: Int, to buffer: inout ByteBuffer) {
        buffer.writeInteger(UInt64(stream.rawValue) << 56 | UInt64(UInt32(length)))
    }

    package static func frame(_ stream: Stream, _ content: some Collection<UInt8>) -> ByteBuffer {
        var frame = header(stream, length: content.count)
        frame.writeBytes(content)
        return frame
    }

    /// Strips the frame headers from a stream.
    package struct Reader {
        private var header: [UInt8] = []
        private var bytesLeft = 0
        /// Whether an empty frame was read, which ends a direction of a forwarded port.
        package private(set) var hasEnded = false

        package init() {}

        package mutating func content(of bytes: ByteBuffer) -> ByteBuffer {
            var (rest, content) = (bytes, ByteBuffer())
            while rest.readableBytes > 0 {
                if bytesLeft > 0, var piece = rest.readSlice(length: min(bytesLeft, rest.readableBytes)) {
                    bytesLeft -= piece.readableBytes
                    content.writeBuffer(&piece)
                } else {
                    header += rest.readBytes(length: min(headerBytes - header.count, rest.readableBytes)) ?? []
                    guard header.count == headerBytes else { break }
                    bytesLeft = header[4...].reduce(0) { $0 << 8 | Int($1) }
                    if bytesLeft == 0 { hasEnded = true }
                    header = []
                }
            }
            return content
        }
    }

    /// A frame that reports an error after the HTTP status was sent.
    package static func failure(_ error: some Error) -> ByteBuffer {
        frame(.daemon, Array("error from daemon in stream: \(error)\n".utf8))
    }
}
