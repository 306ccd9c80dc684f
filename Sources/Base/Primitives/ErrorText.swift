/// Shortens the error message of an RPC. It is sent in a header, where a printable ASCII character takes one byte and
/// any other byte three. A header that exceeds one HTTP/2 frame closes the connection, with all its calls.
public enum ErrorText {
    /// The budget for a message, out of the 16 KiB of an HTTP/2 frame.
    public static let headerBytes = 4 << 10
    private static let gap = "..."

    /// Returns the text if it fits. Otherwise keeps its first line, which says what failed, and its end, which may say
    /// why.
    public static func fitting(_ text: String, into room: Int = ErrorText.headerBytes) -> String {
        let text = Array(text.unicodeScalars)
        guard bytes(of: text) > room else { return string(text[...]) }
        let line = text.prefix { $0 != "\n" }
        let rest = text[line.endIndex...]
        guard !rest.isEmpty else { return shortened(line, to: room) }
        let first = shortened(line, to: room / 2)
        let left = room - bytes(of: first.unicodeScalars)
        guard bytes(of: rest) > left else { return first + string(rest) }
        let start = "\n" + gap
        return first + start + string(end(of: rest, within: left - bytes(of: start.unicodeScalars)))
    }

    /// Cuts out the middle of a line that does not fit.
    private static func shortened(_ line: ArraySlice<Unicode.Scalar>, to room: Int) -> String {
        guard bytes(of: line) > room else { return string(line) }
        let half = (room - gap.utf8.count) / 2
        var left = half
        let start = line.prefix { scalar in
            left -= bytes(of: scalar)
            return left >= 0
        }
        return string(start) + gap + string(end(of: line, within: half))
    }

    private static func end(of text: ArraySlice<Unicode.Scalar>, within room: Int) -> ArraySlice<Unicode.Scalar> {
        var left = room
        let count = text.reversed().prefix { scalar in
            left -= bytes(of: scalar)
            return left >= 0
        }.count
        return text.suffix(count)
    }

    private static func bytes(of text: some Sequence<Unicode.Scalar>) -> Int { text.reduce(0) { $0 + bytes(of: $1) } }

    private static func bytes(of scalar: Unicode.Scalar) -> Int {
        (" "..."~").contains(scalar) && scalar != "%" ? 1 : 3 * UTF8.width(scalar)
    }

    private static func string(_ text: ArraySlice<Unicode.Scalar>) -> String {
        var string = ""
        string.unicodeScalars.append(contentsOf: text)
        return string
    }
}
