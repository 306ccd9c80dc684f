import NIOCore
import NIOHPACK

/// Puts one key after the other: etcdserverpb.KV/Put, gRPC over HTTP/2 (RFC 9113), one stream at a time.
struct PutConversation: Conversation {
    private enum FrameType: UInt8 {
        case data = 0, headers, priority, reset, settings, pushPromise, ping, goAway, windowUpdate, continuation
    }

    private struct Flags {
        static let acknowledges: UInt8 = 1
        static let endsStream: UInt8 = 1
        static let endsHeaders: UInt8 = 4
        static let isPaddedOrHasPriority: UInt8 = 0x28
    }

    private static let frameHeadBytes = 9
    /// The default maximum frame payload (RFC 9113 §4.2).
    static let frameBytes = 16_384
    private static let firstWindow = 65_535

    /// The header fields of a request. The first request adds those missing from HPACK's static table (RFC 7541
    /// appendix A) to the dynamic table, which later requests refer to.
    private static let firstFields: [UInt8] =
        [0x83, 0x87, 0x44] + text("/etcdserverpb.KV/Put") + [0x41] + text("etcd") + [0x5f] + text("application/grpc")
        + [0x40]
        + text("te") + text("trailers")
    private static let laterFields: [UInt8] = [0x83, 0x87, 0xc1, 0xc0, 0xbf, 0xbe]

    private static func text(_ text: String) -> [UInt8] { [UInt8(text.utf8.count)] + text.utf8 }

    private let value: [UInt8]
    private var stream: UInt32 = 1
    private var decoder = HPACKDecoder(allocator: ByteBufferAllocator())
    /// The remaining send window.
    private var window = firstWindow
    /// Bytes received since the last window update.
    private var taken = 0

    init(value: [UInt8]) { self.value = value }

    func begin(_ output: inout ByteBuffer) {
        output.writeString("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        Self.write(.settings, stream: 0, count: 0, &output)
    }

    private static func write(
        _ type: FrameType, flags: UInt8 = 0, stream: UInt32, count: Int, _ output: inout ByteBuffer
    ) {
        output.writeInteger(UInt32(count) << 8 | UInt32(type.rawValue))
        output.writeInteger(flags)
        output.writeInteger(stream)
    }

    mutating func ask(_ name: String, _ output: inout ByteBuffer) {
        let fields = stream == 1 ? Self.firstFields : Self.laterFields
        Self.write(.headers, flags: Flags.endsHeaders, stream: stream, count: fields.count, &output)
        output.writeBytes(fields)
        // PutRequest: bytes key = 1, bytes value = 2. gRPC prefixes it with a flag and the length.
        let (key, content) = (varint(name.utf8.count), varint(value.count))
        let message = 2 + key.count + name.utf8.count + content.count + value.count
        Self.write(.data, flags: Flags.endsStream, stream: stream, count: 5 + message, &output)
        output.writeInteger(0 as UInt8)
        output.writeInteger(UInt32(message))
        output.writeInteger(0x0a as UInt8)
        output.writeBytes(key)
        output.writeString(name)
        output.writeInteger(0x12 as UInt8)
        output.writeBytes(content)
        output.writeBytes(value)
        window -= 5 + message
        stream += 2
    }

    private func varint(_ number: Int) -> [UInt8] {
        var rest = number
        var bytes: [UInt8] = []
        while rest >= 0x80 {
            bytes.append(UInt8(rest & 0x7f | 0x80))
            rest >>= 7
        }
        return bytes + [UInt8(rest)]
    }

    mutating func hear(_ input: inout ByteBuffer, _ output: inout ByteBuffer) throws -> Answer? {
        while let start: UInt32 = input.getInteger(at: input.readerIndex),
            let flags: UInt8 = input.getInteger(at: input.readerIndex + 4),
            let stream: UInt32 = input.getInteger(at: input.readerIndex + 5),
            input.readableBytes >= Self.frameHeadBytes + Int(start >> 8)
        {
            input.moveReaderIndex(forwardBy: Self.frameHeadBytes)
            guard var payload = input.readSlice(length: Int(start >> 8)) else { return nil }
            let type = FrameType(rawValue: UInt8(start & 0xff))
            if type == .windowUpdate, stream == 0 { window += Int(payload.readInteger(as: UInt32.self) ?? 0) }
            let answer = try take(type, flags, &payload, &output)
            if let answer { return answer }
        }
        return nil
    }

    private mutating func take(
        _ type: FrameType?, _ flags: UInt8, _ payload: inout ByteBuffer, _ output: inout ByteBuffer
    ) throws -> Answer? {
        switch type {
        case .headers:
            guard flags & Flags.endsHeaders != 0, flags & Flags.isPaddedOrHasPriority == 0 else {
                throw ConversationError(description: "fields in several frames, padded or with a priority")
            }
            let fields = try decoder.decodeHeaders(from: &payload)
            guard flags & Flags.endsStream != 0 else { return nil }
            let status = fields.first(name: "grpc-status")
            // Fail instead of waiting for a window update: the server has read every request that it answered, and
            // refills the window long before only a quarter is left.
            guard window >= Self.frameBytes else {
                throw ConversationError(description: "the server's flow-control window is exhausted")
            }
            if status == "0" { return .done }
            return .refused("grpc-status \(status ?? "-"): \(fields.first(name: "grpc-message") ?? "")")
        case .data:
            // gRPC ends a stream with trailers, not with data.
            if flags & Flags.endsStream != 0 { throw ConversationError(description: "an answer that is not gRPC's") }
            taken += payload.readableBytes
            if taken > Self.firstWindow / 2 {
                Self.write(.windowUpdate, stream: 0, count: 4, &output)
                output.writeInteger(UInt32(taken))
                taken = 0
            }
        case .settings where flags & Flags.acknowledges == 0:
            Self.write(.settings, flags: Flags.acknowledges, stream: 0, count: 0, &output)
        case .ping where flags & Flags.acknowledges == 0:
            Self.write(.ping, flags: Flags.acknowledges, stream: 0, count: payload.readableBytes, &output)
            output.writeBuffer(&payload)
        case .reset, .goAway:
            let code = payload.getInteger(at: payload.writerIndex - 4, as: UInt32.self)
            throw ConversationError(
                description: "the server ended the stream or the connection: \(code.map(String.init) ?? "-")")
        case .continuation, .pushPromise:
            throw ConversationError(description: "unexpected CONTINUATION or PUSH_PROMISE frame")
        case .settings, .ping, .windowUpdate, .priority, nil: break
        }
        return nil
    }
}
