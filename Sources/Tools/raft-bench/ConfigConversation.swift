import NIOCore
import Primitives

/// Creates configs (POST /configs/create), or only pings (GET /_ping), over HTTP/1.1.
struct ConfigConversation: Conversation {
    /// The request body after the name; nil for pings.
    private let rest: String?

    /// - Parameter value: the data of each config; nil sends pings.
    init(value: [UInt8]?) { rest = value.map { "\",\"Data\":\"\(Base64.encode($0))\"}" } }

    func begin(_ output: inout ByteBuffer) {}

    mutating func ask(_ name: String, _ output: inout ByteBuffer) {
        guard let rest else {
            output.writeString("GET /_ping HTTP/1.1\r\nHost: swarm\r\n\r\n")
            return
        }
        let start = "{\"Name\":\""
        let length = start.utf8.count + name.utf8.count + rest.utf8.count
        output.writeString(
            "POST /v1.47/configs/create HTTP/1.1\r\nHost: swarm\r\nContent-Type: application/json\r\nContent-Length: ")
        output.writeString("\(length)\r\n\r\n")
        output.writeString(start)
        output.writeString(name)
        output.writeString(rest)
    }

    mutating func hear(_ input: inout ByteBuffer, _ output: inout ByteBuffer) throws -> Answer? {
        guard let head = try input.withUnsafeReadableBytes({ try AnswerHead($0) }),
            input.readableBytes >= head.bytes + head.bodyBytes
        else { return nil }
        input.moveReaderIndex(forwardBy: head.bytes)
        let body = input.readSlice(length: head.bodyBytes)
        if head.status == (rest == nil ? 200 : 201) { return .done }
        return .refused("\(head.status) \(body.map { String(buffer: $0) } ?? "")")
    }
}

/// The relevant parts of a response head (RFC 9112 §4 to §6).
private struct AnswerHead {
    private static let lengthField = Array("content-length:".utf8)

    var status = 0
    /// Size of the head itself.
    var bytes = 0
    var bodyBytes = 0

    /// Nil while the head is incomplete.
    init?(_ text: UnsafeRawBufferPointer) throws {
        var line = 0
        var length: Int?
        while let end = text[line...].firstIndex(of: UInt8(ascii: "\n")) {
            if end - line <= 1 {
                guard let length else { throw ConversationError(description: "an answer without Content-Length") }
                (bytes, bodyBytes) = (end + 1, length)
                return
            }
            if line == 0 {
                // "HTTP/1.1 201 Created"
                status = AnswerHead.number(text[line..<end].dropFirst(9).prefix(3))
            } else if end - line > Self.lengthField.count,
                zip(text[line..<end], Self.lengthField).allSatisfy({ $0 | 0x20 == $1 })
            {
                length = AnswerHead.number(text[line..<end].dropFirst(Self.lengthField.count))
            }
            line = end + 1
        }
        return nil
    }

    /// Parses the digits, ignoring all other characters.
    private static func number(_ text: Slice<UnsafeRawBufferPointer>) -> Int {
        text.reduce(0) { (48...57).contains($1) ? $0 * 10 + Int($1) - 48 : $0 }
    }
}
