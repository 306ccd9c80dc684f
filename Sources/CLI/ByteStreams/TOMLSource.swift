/// The text of a TOML file before it is parsed.
package struct TOMLSource {
    private static let backslash = UInt8(ascii: "\\")
    private static let newline = UInt8(ascii: "\n")
    private static let doubleQuote = UInt8(ascii: "\"")
    private static let knownEscapes: [UInt8] = Array(#"btnfruU"\"#.utf8)
    private static let spaces: [UInt8] = Array(" \t\r\n".utf8)

    private let bytes: [UInt8]

    package init(_ text: String) { bytes = Array(text.utf8) }

    /// Counts from 1.
    package func firstLine(withMoreDotsThan limit: Int) -> Int? {
        let lines = bytes.split(separator: Self.newline, omittingEmptySubsequences: false)
        return lines.firstIndex { line in line.count { $0 == UInt8(ascii: ".") } > limit }.map { $0 + 1 }
    }

    /// The text with a second backslash in each escape that TOML does not have, such as `\$`.
    package var withLiteralUnknownEscapes: String {
        var rest: ArraySlice<UInt8> = bytes[...]
        var result: [UInt8] = []
        while let byte = rest.first {
            switch byte {
            case Self.doubleQuote, UInt8(ascii: "'"): Self.moveString(in: byte, from: &rest, to: &result)
            case UInt8(ascii: "#"): Self.move(rest.prefix { $0 != Self.newline }.count, from: &rest, to: &result)
            default: result.append(rest.removeFirst())
            }
        }
        return String(decoding: result, as: UTF8.self)
    }

    private static func moveString(in quote: UInt8, from rest: inout ArraySlice<UInt8>, to result: inout [UInt8]) {
        let isLong: Bool = rest.starts(with: repeatElement(quote, count: 3))
        let delimiter = repeatElement(quote, count: isLong ? 3 : 1)
        move(delimiter.count, from: &rest, to: &result)
        while !rest.starts(with: delimiter), let byte = rest.popFirst() {
            result.append(byte)
            guard byte == backslash, quote == doubleQuote, let next = rest.popFirst() else { continue }
            // In a string of several lines, a backslash may end a line.
            if !knownEscapes.contains(next), !(isLong && spaces.contains(next)) { result.append(backslash) }
            result.append(next)
        }
        // The content of such a string may end with one or two quotes.
        move(rest.prefix(isLong ? 5 : 1).prefix { $0 == quote }.count, from: &rest, to: &result)
    }

    private static func move(_ count: Int, from rest: inout ArraySlice<UInt8>, to result: inout [UInt8]) {
        result += rest.prefix(count)
        rest = rest.dropFirst(count)
    }
}
