/// Splits an instruction's text into words. Each method matches one of Docker's parsers.
struct WordSplitting {
    let escape: Unicode.Scalar

    /// Splits at whitespace, ignoring quotes.
    static func plain(_ text: ArraySlice<Unicode.Scalar>) -> [ArraySlice<Unicode.Scalar>] {
        text.split(whereSeparator: \.isBlank)
    }

    /// Splits at whitespace outside quotes. Quotes and escapes are kept for variable expansion.
    func quoted(_ text: ArraySlice<Unicode.Scalar>) -> [ArraySlice<Unicode.Scalar>] {
        var words: [ArraySlice<Unicode.Scalar>] = []
        var start: Int?
        var quote: Unicode.Scalar?
        var index = text.startIndex
        while index < text.endIndex {
            let scalar = text[index]
            if quote == nil, scalar.isBlank {
                if let begun = start { words.append(text[begun..<index]) }
                start = nil
                index += 1
                continue
            }
            start = start ?? index
            if scalar == escape, quote != "'", index + 1 < text.endIndex {
                index += 2
                continue
            }
            if scalar == quote {
                quote = nil
            } else if quote == nil, scalar == "'" || scalar == "\"" {
                quote = scalar
            }
            index += 1
        }
        if let start { words.append(text[start...]) }
        return words
    }

    /// An option before an instruction's arguments, `--name` or `--name=value`, with quotes removed.
    struct Option {
        var name: String
        var value: String?
        var place: SourcePlace
    }

    /// Returns the leading options of a line, and the remaining text.
    func options(
        _ text: ArraySlice<Unicode.Scalar>, of line: LogicalLine
    ) -> (options: [Option], rest: ArraySlice<Unicode.Scalar>) {
        var rest = text.trimmedStart
        var options: [Option] = []
        while rest.hasPrefix("--"), let word = quoted(rest).first {
            rest = rest[word.endIndex...].trimmedStart
            if word.count == 2 { break }
            let plain = unquoted(word.dropFirst(2))
            let parts = plain.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            options.append(
                Option(
                    name: parts.first ?? "", value: parts.count > 1 ? parts[1] : nil,
                    place: line.place(at: word.startIndex)
                ))
        }
        return (options, rest)
    }

    private func unquoted(_ word: ArraySlice<Unicode.Scalar>) -> String {
        var text = String.UnicodeScalarView()
        var quote: Unicode.Scalar?
        var isEscaped = false
        for scalar in word {
            if isEscaped {
                text.append(scalar)
                isEscaped = false
            } else if scalar == escape, quote != "'" {
                isEscaped = true
            } else if scalar == quote {
                quote = nil
            } else if quote == nil, scalar == "'" || scalar == "\"" {
                quote = scalar
            } else {
                text.append(scalar)
            }
        }
        return String(text)
    }
}
