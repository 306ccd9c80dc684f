public import Primitives

/// The `grep` parameter of logs: plain text, which matches regardless of the case of ASCII letters.
public struct LogPattern: Hashable, Sendable {
    /// The response header by which a daemon confirms that it has searched.
    public static let header = "X-Swarm-Grep"

    public let text: String
    private let folded: [UInt8]

    /// - Throws: ``Failure`` with code `invalidArgument` for text that is too long or spans lines.
    public init(_ text: String) throws(Failure) {
        guard text.utf8.count <= SchemaLimits.grepBytes else {
            throw Failure(
                .invalidArgument,
                "grep: the text has \(text.utf8.count) bytes, and at most \(SchemaLimits.grepBytes) are allowed: "
                    + "search for a part of it")
        }
        guard !text.utf8.contains(UInt8(ascii: "\n")) else {
            throw Failure(.invalidArgument, "grep: the text has a line break: search for one of its lines")
        }
        self.text = text
        folded = text.utf8.map(LogPattern.fold)
    }

    public func isFound(in line: [UInt8]) -> Bool {
        var start = 0
        while start + folded.count <= line.count {
            var equal = 0
            while equal < folded.count, LogPattern.fold(line[start + equal]) == folded[equal] { equal += 1 }
            if equal == folded.count { return true }
            start += 1
        }
        return false
    }

    private static func fold(_ byte: UInt8) -> UInt8 {
        byte >= UInt8(ascii: "A") && byte <= UInt8(ascii: "Z") ? byte | 0x20 : byte
    }
}

/// A log stores a line longer than 16 KiB in pieces.
public enum LogPieces {
    /// The sizes of a line's leading pieces: the limit, less an incomplete UTF-8 character.
    public static let leadingBytes = ((16 << 10) - 3)...(16 << 10)

    /// Whether the line goes on in the next piece. A shorter piece without a newline is a program's last output.
    public static func continues(after piece: [UInt8]) -> Bool {
        piece.last != UInt8(ascii: "\n") && piece.count >= leadingBytes.lowerBound
    }
}
