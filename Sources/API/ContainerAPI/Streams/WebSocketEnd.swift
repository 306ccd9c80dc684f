import Crypto
import DockerSchema
package import NIOCore

/// WebSocket framing (RFC 6455) for a hijacked connection. Sits between the network and the ``ClientEnd``, which sees
/// only message payloads.
package final class WebSocketEnd: ChannelDuplexHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer
    package typealias OutboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    private enum State {
        /// The handshake response has not been sent yet.
        case opening
        case open
        /// A close frame was sent or the handshake was rejected, so no frame may follow.
        case closed
    }

    private var state = State.opening
    private var reader = WebSocketReader()

    /// The value of `Sec-WebSocket-Accept` for a client's key.
    package static func proof(for key: String) -> String {
        var hash = Insecure.SHA1()
        hash.update(data: Array((key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").utf8))
        return DockerJSON.base64(Array(hash.finalize()))
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        for message in reader.read(unwrapInboundIn(data)) {
            switch message {
            case .content(let bytes): context.fireChannelRead(wrapInboundOut(bytes))
            case .ping(let bytes): send(.pong, bytes, context, promise: nil)
            case .close: context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
            }
        }
    }

    package func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        let bytes = unwrapOutboundIn(data)
        switch state {
        case .opening where bytes.readableBytes > 0:
            // After any response other than 101, the connection closes without becoming a WebSocket.
            state = bytes.readableBytesView.starts(with: "HTTP/1.1 101".utf8) ? .open : .closed
            context.write(data, promise: promise)
        case .open where bytes.readableBytes > 0: send(.binary, bytes, context, promise: promise)
        case .opening, .open, .closed: context.write(data, promise: promise)
        }
    }

    package func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        if case .open = state {
            send(.close, ByteBuffer(), context, promise: nil)
            context.flush()
            state = .closed
        }
        context.close(mode: mode, promise: promise)
    }

    private func send(
        _ kind: WebSocketReader.Kind, _ content: ByteBuffer, _ context: ChannelHandlerContext,
        promise: EventLoopPromise<Void>?
    ) {
        guard case .open = state else { return }
        var header = ByteBuffer()
        header.writeInteger(0x80 | kind.rawValue)
        switch content.readableBytes {
        case ..<126: header.writeInteger(UInt8(content.readableBytes))
        case ...Int(UInt16.max):
            header.writeInteger(UInt8(126))
            header.writeInteger(UInt16(content.readableBytes))
        default:
            header.writeInteger(UInt8(127))
            header.writeInteger(UInt64(content.readableBytes))
        }
        context.write(wrapOutboundOut(header), promise: nil)
        context.write(wrapOutboundOut(content), promise: promise)
        if kind == .pong { context.flush() }
    }
}

/// Parses a client's frames. Payload is passed on as it arrives, however long the message is.
struct WebSocketReader {
    enum Kind: UInt8 {
        case continuation = 0
        case text = 1
        case binary = 2
        case close = 8
        case ping = 9
        case pong = 10
    }

    enum Message: Equatable {
        case content(ByteBuffer)
        case ping(ByteBuffer)
        /// The client's close frame, or a protocol violation.
        case close
    }

    private struct Frame {
        var kind: Kind
        var bytesLeft: UInt64
        var mask: [UInt8]
        var position = 0
    }

    /// Maximum payload of a control frame.
    private static let controlBytes = 125
    private var waiting = ByteBuffer()
    private var frame: Frame?
    private var isClosed = false

    mutating func read(_ bytes: ByteBuffer) -> [Message] {
        var messages: [Message] = []
        waiting.writeImmutableBuffer(bytes)
        while !isClosed, let message = next() {
            if message == .close { isClosed = true }
            if message != .content(ByteBuffer()) { messages.append(message) }
        }
        waiting.discardReadBytes()
        return messages
    }

    /// nil if more input is needed.
    private mutating func next() -> Message? {
        if frame == nil {
            guard let (length, found) = readHeader() else { return nil }
            guard let found else { return .close }
            waiting.moveReaderIndex(forwardBy: length)
            frame = found
        }
        guard var frame else { return nil }
        let isControl = frame.kind.rawValue >= Kind.close.rawValue
        let count = Int(min(frame.bytesLeft, UInt64(waiting.readableBytes)))
        if count == 0 || isControl, UInt64(count) < frame.bytesLeft { return nil }
        var plain = waiting.readBytes(length: count) ?? []
        for index in plain.indices { plain[index] ^= frame.mask[(frame.position + index) & 3] }
        let content = ByteBuffer(bytes: plain)
        frame.position += count
        frame.bytesLeft -= UInt64(count)
        self.frame = frame.bytesLeft > 0 ? frame : nil
        switch frame.kind {
        case .continuation, .text, .binary: return .content(content)
        case .ping: return .ping(content)
        case .pong: return .content(ByteBuffer())
        case .close: return .close
        }
    }

    /// - Returns: nil if the header is incomplete; a nil frame if it is invalid for a client.
    private func readHeader() -> (length: Int, Frame?)? {
        var rest = waiting
        guard let first: UInt8 = rest.readInteger(), let second: UInt8 = rest.readInteger() else { return nil }
        var length = UInt64(second & 0x7f)
        if length == 126 {
            guard let long: UInt16 = rest.readInteger() else { return nil }
            length = UInt64(long)
        } else if length == 127 {
            guard let long: UInt64 = rest.readInteger() else { return nil }
            length = long
        }
        guard let mask = rest.readBytes(length: 4) else { return nil }
        let headerBytes = waiting.readableBytes - rest.readableBytes
        guard second & 0x80 != 0, first & 0x70 == 0, let kind = Kind(rawValue: first & 0x0f),
            kind.rawValue < Kind.close.rawValue || length <= WebSocketReader.controlBytes
        else { return (headerBytes, nil) }
        return (headerBytes, Frame(kind: kind, bytesLeft: length, mask: mask))
    }
}
