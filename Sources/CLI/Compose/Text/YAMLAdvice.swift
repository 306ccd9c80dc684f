/// Explains YAML syntax errors in the user's terms. The parser's own messages refer to its grammar.
struct YAMLAdvice {
    private let lines: [Substring]

    /// - Parameter text: the whole file.
    init(_ text: String) { lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline) }

    /// Finds a typo in the line where the parser stopped, or in an earlier line that made it stop there.
    ///
    /// - Returns: the explanation, and the position of the line's first character.
    func mistypedLine(of problem: String, line: Int, start: Int) -> (fault: String, line: Int, column: Int)? {
        var faults = [start, line].map { (text: Self.fault(ofLine: text($0)), line: $0) }
        if problem.hasPrefix("mapping values are not allowed") {
            let former = former(line)
            faults.append((Self.missingSpace(in: text(former)), former))
        }
        for case (let fault?, let line) in faults { return (fault, line, text(line).prefix { $0 == " " }.count + 1) }
        return nil
    }

    /// The last line before `line` that is not blank.
    private func former(_ line: Int) -> Int {
        (1..<max(line, 1)).reversed().first { !text($0).allSatisfy(\.isWhitespace) } ?? 0
    }

    /// - Parameters:
    ///   - problem: the parser's message.
    ///   - line: the line where the parser stopped, counted from 1.
    ///   - column: the column, counted from 1.
    ///   - start: the first line of the construct being parsed.
    /// - Returns: nil if there is no better explanation than the parser's.
    func explanation(of problem: String, line: Int, column: Int, start: Int) -> String? {
        switch problem {
        case _ where problem.hasPrefix("mapping values are not allowed"):
            if Self.value(in: text(line)).contains(": ") { return "text with a colon and a space in it needs quotes" }
            return "the line is indented further than line \(former(line)), which has a value already"
        case "found undefined alias": return problem + "; text that begins with * needs quotes"
        case _ where problem.contains("expected alphabetic or numeric character"):
            let first = Self.value(in: text(line)).first ?? " "
            return "*&".contains(first) ? "text that begins with \(first) needs quotes" : nil
        case "found character that cannot start any token":
            let character = text(line).dropFirst(column - 1).first ?? " "
            return "@`%".contains(character) ? "text that begins with \(character) needs quotes" : nil
        case "found unknown escape character":
            return "in double quotes \\ begins an escape such as \\n: write \\\\, or use single quotes"
        case "found unexpected end of stream": return "the quote in line \(start) is not closed"
        case "did not find expected ',' or ']'": return "the [ in line \(start) is not closed, or a comma is missing"
        case "did not find expected ',' or '}'": return "the { in line \(start) is not closed, or a comma is missing"
        case "did not find expected key", "did not find expected '-' indicator":
            let isAtStart = text(line).prefix(column - 1).allSatisfy(\.isWhitespace)
            return isAtStart
                ? "the indentation does not match any enclosing level"
                : "something follows a closing quote, or a quote above is not closed"
        default: return nil
        }
    }

    private func text(_ line: Int) -> Substring { lines.indices.contains(line - 1) ? lines[line - 1] : "" }

    /// Detects copy-and-paste artifacts and missing spaces.
    private static func fault(ofLine line: Substring) -> String? {
        let indentation = line.prefix { $0.isWhitespace }
        let text = line.dropFirst(indentation.count)
        if text.hasPrefix("```") || text.hasPrefix("~~~") {
            return "\(text.prefix(3)) is not part of the file, but of the page that it was copied from: remove the line"
        }
        if ["<<<<<<< ", ">>>>>>> "].contains(where: { text.hasPrefix($0) }) || text == "=======" {
            return "git has left the marks of a conflict: solve it first"
        }
        if indentation.contains("\t") { return "indent with spaces, not with tabs" }
        if indentation.contains(where: { $0 != " " }) { return otherSpaces }
        if text.first == "-", let next = text.dropFirst().first, next != "-", !next.isWhitespace {
            return "a space is missing after the dash"
        }
        return missingSpace(in: line)
    }

    static let otherSpaces =
        "the line begins with no-break spaces, as text from web pages has them: indent with common spaces"

    /// Returns advice for a line such as `image:busybox`, which lacks a normal space after the colon; nil for other
    /// lines. The advice omits the value, which may be a password.
    static func missingSpace(in line: some StringProtocol) -> String? {
        let text = line.drop { $0.isWhitespace }
        let key = text.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || "_.-".contains($0)) }
        let rest = text.dropFirst(key.count)
        guard key.first?.isLetter == true, rest.first == ":", let next = rest.dropFirst().first, next != "/",
            !rest.contains(": ")
        else { return nil }
        if next.isWhitespace {
            return next == " "
                ? nil : "after \"\(key):\" comes a no-break space, as web pages have it: use a common one"
        }
        return "\"\(key):…\" is text: a space is missing after the colon"
    }

    /// The text after the first colon, or after the dash.
    private static func value(in line: Substring) -> Substring {
        let text = line.drop { $0.isWhitespace }
        if text.hasPrefix("- ") { return text.dropFirst(2).drop { $0 == " " } }
        guard let colon = text.firstRange(of: ": ") else { return "" }
        return text[colon.upperBound...].drop { $0 == " " }
    }
}
