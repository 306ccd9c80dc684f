/// Groups the lines of a Dockerfile into instructions, including continuation lines and heredocs.
struct DockerfileLineReader {
    private let lines: [[Unicode.Scalar]]
    private var next = 0
    private(set) var directives = ParserDirectives()
    /// Positions of empty lines within a continued instruction.
    private(set) var emptyContinuations: [SourcePlace] = []

    /// - Parameters:
    ///   - known: directives to use instead of parsing them, for an ONBUILD trigger of an image.
    ///   - checks: overrides the file's selection of checks.
    init(_ text: String, known: ParserDirectives? = nil, checks: String? = nil) throws(DockerfileError) {
        var scalars = Array(text.unicodeScalars)
        if scalars.first == "\u{feff}" { scalars.removeFirst() }
        lines = scalars.split(separator: "\n", omittingEmptySubsequences: false).map { line in
            Array(line.last == "\r" ? line.dropLast() : line)
        }
        if let known {
            directives = known
            return
        }
        while next < lines.count, try directives.read(lines[next][...], at: SourcePlace(line: next + 1, column: 1)) {
            next += 1
        }
        if let checks { try directives.replaceChecks(checks) }
    }

    private static func isComment(_ line: [Unicode.Scalar]) -> Bool { line[...].trimmedStart.first == "#" }

    /// The next instruction's text; nil at the end.
    mutating func line() -> (line: LogicalLine, lastLine: Int)? {
        while next < lines.count, lines[next][...].trimmedStart.isEmpty || Self.isComment(lines[next]) { next += 1 }
        guard next < lines.count else { return nil }
        var line = LogicalLine()
        let first = lines[next][...].trimmedStart
        var isContinued = append(first, to: &line)
        var last = next + 1
        next += 1
        while isContinued, next < lines.count {
            let more = lines[next]
            defer { next += 1 }
            if Self.isComment(more) { continue }
            if more[...].trimmedStart.isEmpty {
                emptyContinuations.append(SourcePlace(line: next + 1, column: 1))
                continue
            }
            isContinued = append(more[...], to: &line)
            last = next + 1
        }
        return (line, last)
    }

    /// - Returns: whether the instruction continues on the next line.
    private func append(_ piece: ArraySlice<Unicode.Scalar>, to line: inout LogicalLine) -> Bool {
        let place = SourcePlace(line: next + 1, column: piece.startIndex + 1)
        var end = piece
        while end.last == " " || end.last == "\t" { end.removeLast() }
        // A doubled escape character is literal.
        guard end.last == directives.escape, end.dropLast().last != directives.escape else {
            line.append(piece, at: place)
            return false
        }
        line.append(end.dropLast(), at: place)
        return true
    }

    /// Reads the lines after the current instruction, up to the line with the heredoc's name.
    mutating func content(of heredoc: Heredoc, at place: SourcePlace) throws(DockerfileError) -> String {
        var content = String.UnicodeScalarView()
        while next < lines.count {
            let line = lines[next]
            next += 1
            let end = heredoc.dropsTabs ? line.drop { $0 == "\t" } : line[...]
            if String(end) == heredoc.name { return String(content) }
            content.append(contentsOf: line)
            content.append("\n")
        }
        throw DockerfileError("unterminated heredoc: no line says \(heredoc.name)", at: place)
    }

    /// The line that was read last, counted from 1.
    var lastLine: Int { next }
}
