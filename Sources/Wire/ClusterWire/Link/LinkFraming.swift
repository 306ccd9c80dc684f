internal import ClusterMessages
internal import NIOCore
public import Primitives

/// The first bytes that a non-gRPC client sends, in place of the HTTP/2 preface (RFC 9113 §3.4).
enum Preface {
    static let link = Array("SWARM/1\n".utf8)
    /// Must have the same length as `link`.
    static let tunnel = Array("SWARM/T\n".utf8)
    /// Sent before TLS, and followed by a ticket of the ``Switchboard``.
    static let ticket = Array("SWARM/S\n".utf8)
}

/// One frame of a link: the bytes of a `LinkFrame` of link.proto.
public struct LinkFrame: Hashable, Sendable {
    public let bytes: [UInt8]

    public init(bytes: [UInt8]) {
        self.bytes = bytes
    }

    public init(_ content: some ChoiceMessage) { bytes = content.serialized() }

    /// The number of the frame's only field; nil for an empty keepalive frame.
    public var field: Int? { bytes.first.map { Int($0 >> 3) } }

    /// The fields of the oneof, as in link.proto.
    public enum Field {
        public static let (hello, welcome, messages, proposals, outcomes, refusal) = (1, 2, 3, 4, 5, 6)
    }

    func write(to buffer: inout ByteBuffer) {
        buffer.writeInteger(UInt32(bytes.count))
        buffer.writeBytes(bytes)
    }
}

/// Splits the input into frames, each prefixed with its length as 32 bits, big endian.
///
/// An incomplete frame is copied out of the input buffer. The TLS handler reuses that buffer, and would copy all of it
/// (32 KiB or more) on write if a slice were still referenced.
final class LinkFrameReader {
    /// Maximum frame size in bytes.
    var limit: Int
    /// The incomplete frame, in its own storage.
    private var rest = ByteBuffer()

    init(limit: Int) {
        self.limit = limit
    }

    /// Calls `body` with each complete frame.
    ///
    /// - Throws: ``LinkFramingError``, or the error of `body`. The reader is unusable afterwards.
    func take(_ buffer: ByteBuffer, _ body: (LinkFrame) throws -> Void) throws {
        var bytes = buffer
        let isJoined = rest.readableBytes > 0
        if isJoined {
            rest.writeImmutableBuffer(buffer)
            swap(&rest, &bytes)
            rest = ByteBuffer()
        }
        while let frame = try next(in: &bytes) { try body(frame) }
        if bytes.readableBytes == 0 { return }
        if isJoined {
            bytes.discardReadBytes()
            rest = bytes
        } else {
            rest.writeImmutableBuffer(bytes)
        }
    }

    private func next(in buffer: inout ByteBuffer) throws -> LinkFrame? {
        guard let length = buffer.getInteger(at: buffer.readerIndex, as: UInt32.self) else { return nil }
        guard length <= limit else { throw LinkFramingError.tooLong(Int(length), limit: limit) }
        guard buffer.readableBytes >= Int(length) + 4 else { return nil }
        buffer.moveReaderIndex(forwardBy: 4)
        return LinkFrame(bytes: buffer.readBytes(length: Int(length)) ?? [])
    }
}

/// Control frames, common to all links. All other frames carry the link's payload.
enum LinkControl: ChoiceMessage {
    /// The caller's first frame.
    case hello(LinkHello)
    case welcome
    /// The last frame, with the reason for closing the link.
    case refusal(Failure)

    func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .hello(let hello): coder.write(LinkFrame.Field.hello, hello)
        case .welcome: coder.write(LinkFrame.Field.welcome, EmptyMessage())
        case .refusal(let failure): coder.write(LinkFrame.Field.refusal, failure)
        }
    }

    static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> LinkControl? {
        switch number {
        case LinkFrame.Field.hello: return .hello(try coder.next("hello"))
        case LinkFrame.Field.welcome:
            let _: EmptyMessage = try coder.next("welcome")
            return .welcome
        case LinkFrame.Field.refusal: return .refusal(try coder.next("refusal"))
        default: return nil
        }
    }
}

enum LinkFramingError: Error, CustomStringConvertible {
    case tooLong(Int, limit: Int)

    var description: String {
        switch self {
        case .tooLong(let bytes, let limit): "a frame of \(bytes) bytes, the limit is \(limit)"
        }
    }
}

extension IdleStateHandler {
    static func ofLinks() -> IdleStateHandler {
        IdleStateHandler(
            readTimeout: .init(WireLimits.linkReadTimeout), writeTimeout: .init(WireLimits.linkKeepAliveInterval))
    }
}
