// An error may end with a quote: a command of the task's spec, or its output. Either may hold a password. The text stays
// whole, because older programs and Docker's clients read it, and a field beside it says how long the quote is.

extension TaskStatus {
    /// - Parameter quote: begins with its separator, such as `: `.
    public mutating func setError(_ text: String, quoting quote: String) {
        let fitting = quote.cut(to: Int(UInt16.max))
        error = text + fitting
        quotedBytes = UInt16(clamping: fitting.utf8.count)
    }

    /// The error up to its quote.
    public var unquotedError: String { error.dropping(lastBytes: Int(quotedBytes)) }
    public var quote: String { String(decoding: error.utf8.suffix(Int(quotedBytes)), as: UTF8.self) }

    /// The length of a message's end from this error's quote on; 0 if the message does not repeat it.
    public func quotedBytes(in message: String) -> UInt16 {
        guard quotedBytes != 0, let range = Array(message.utf8).firstRange(of: Array(error.utf8)) else { return 0 }
        return UInt16(clamping: message.utf8.count - range.upperBound + Int(quotedBytes))
    }
}

extension String {
    public func dropping(lastBytes count: Int) -> String {
        count == 0 ? self : String(decoding: utf8.dropLast(count), as: UTF8.self)
    }
}
