/// Inline text that follows its instruction: `<<EOF`.
public struct Heredoc: Hashable, Sendable {
    public var name: String
    /// The raw content, including the final newline.
    public var content: String
    /// The name is unquoted, so variables in the content are expanded.
    public var expands: Bool
    /// `<<-EOF`: leading tabs are stripped from each line.
    public var dropsTabs: Bool

    /// The content, without leading tabs if ``dropsTabs`` is set.
    public var text: String {
        guard dropsTabs else { return content }
        return content.split(separator: "\n", omittingEmptySubsequences: false).map { $0.drop { $0 == "\t" } }
            .joined(separator: "\n")
    }
}

extension Heredoc {
    /// Parses a word such as `<<EOF`, `<<-"EOF"` or `3<<EOF`; nil for any other word.
    init?(word: ArraySlice<Unicode.Scalar>) {
        var rest = word.drop { ("0"..."9").contains($0) }
        guard rest.hasPrefix("<<") else { return nil }
        rest = rest.dropFirst(2)
        dropsTabs = rest.first == "-"
        if dropsTabs { rest = rest.dropFirst() }
        guard !rest.contains("<") else { return nil }
        let plain = rest.filter { $0 != "'" && $0 != "\"" && $0 != "\\" }
        guard !plain.isEmpty else { return nil }
        name = String(plain)
        expands = plain.count == rest.count
        content = ""
    }
}
