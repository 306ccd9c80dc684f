public import Primitives

/// Frames and buffers DNS messages on one TCP connection (RFC 1035 section 4.2.2, RFC 7766). Does no I/O.
///
/// If a client sends faster than it reads, reading from it pauses, so that the kernel's buffers fill and the client
/// blocks. A client that does not catch up is disconnected at the deadline.
public struct MessageStream: Sendable {
    /// A byte queue with a read offset, so that consuming from the front rarely moves memory.
    private struct Buffer: Sendable {
        private var bytes: [UInt8] = []
        private var start = 0

        var count: Int { bytes.count - start }
        var content: ArraySlice<UInt8> { bytes[start...] }

        mutating func append(_ more: [UInt8]) { bytes += more }

        mutating func drop(_ count: Int) {
            start += count
            if start == bytes.count {
                bytes.removeAll(keepingCapacity: true)
                start = 0
            } else if start > bytes.count / 2 {
                bytes.removeFirst(start)
                start = 0
            }
        }
    }

    private var input = Buffer()
    private var output = Buffer()
    private var unanswered = 0
    private let patience: Duration
    /// When to close the connection. Extended when the last output is written, and by a query while no output waits.
    public private(set) var deadline: Instant

    public init(patience: Duration, now: Instant) {
        self.patience = patience
        deadline = now + patience
    }

    /// Whether too much output is unread, or too many queries are pending, to read more from the client.
    private var isFull: Bool {
        output.count >= NameLimits.waitingAnswerBytes || unanswered >= NameLimits.queriesPerConnection
    }

    /// Whether to read from the connection now.
    public var wantsInput: Bool { !isFull && !hasMessage }

    /// The output that has not been written yet.
    public var waitingOutput: ArraySlice<UInt8> { output.content }

    private var messageLength: Int? {
        let content = input.content
        guard content.count >= 2 else { return nil }
        return Int(content[content.startIndex]) << 8 | Int(content[content.startIndex + 1])
    }

    /// Whether a complete message is buffered.
    public var hasMessage: Bool { messageLength.map { input.count >= 2 + $0 } ?? false }

    public mutating func received(_ bytes: [UInt8]) { input.append(bytes) }

    /// The next complete query; nil if there is none or a limit is reached. Call ``answered()`` once for each query.
    public mutating func nextQuery(now: Instant) -> [UInt8]? {
        guard !isFull, let message = takeMessage() else { return nil }
        if output.count == 0 { deadline = now + patience }
        unanswered += 1
        return message
    }

    /// The next complete message, without the server's limits. Used on connections to upstreams.
    public mutating func takeMessage() -> [UInt8]? {
        guard let length = messageLength, hasMessage else { return nil }
        let message = Array(input.content.dropFirst(2).prefix(length))
        input.drop(2 + length)
        return message
    }

    /// Records that a query was answered or dropped.
    public mutating func answered() { unanswered = max(0, unanswered - 1) }

    /// Queues a message. A message too long for the 16-bit length prefix is dropped.
    public mutating func append(_ message: [UInt8]) {
        guard message.count <= NameLimits.greatestMessageBytes else { return }
        output.append([UInt8(message.count >> 8), UInt8(message.count & 0xff)])
        output.append(message)
    }

    /// Records that `count` bytes of the output were written to the socket.
    public mutating func wrote(_ count: Int, now: Instant) {
        guard count > 0 else { return }
        output.drop(count)
        if output.count == 0 { deadline = now + patience }
    }
}
