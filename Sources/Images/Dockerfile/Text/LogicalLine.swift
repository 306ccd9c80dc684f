/// An instruction's text, joined from its physical lines. Maps offsets back to positions in the file.
struct LogicalLine {
    private(set) var text: [Unicode.Scalar] = []
    /// The start of each run of text that is contiguous in the file.
    private var pieces: [(offset: Int, place: SourcePlace)] = []

    mutating func append(_ piece: ArraySlice<Unicode.Scalar>, at place: SourcePlace) {
        pieces.append((text.count, place))
        text += piece
    }

    func place(at offset: Int) -> SourcePlace {
        if pieces.isEmpty { return SourcePlace(line: 1, column: 1) }
        // Binary search for the last piece that starts at or before the offset: one instruction may have many lines.
        var (low, high) = (0, pieces.count)
        while high - low > 1 {
            let middle = (low + high) / 2
            if pieces[middle].offset <= offset { low = middle } else { high = middle }
        }
        let piece = pieces[low]
        return SourcePlace(line: piece.place.line, column: piece.place.column + max(0, offset - piece.offset))
    }

    func word(_ part: ArraySlice<Unicode.Scalar>) -> Word { Word(String(part), at: place(at: part.startIndex)) }
}

extension String {
    init(_ scalars: some Sequence<Unicode.Scalar>) {
        var text = String.UnicodeScalarView()
        text.append(contentsOf: scalars)
        self.init(text)
    }
}

extension Unicode.Scalar {
    /// Whitespace in a Dockerfile: ASCII only, excluding the line feed.
    var isBlank: Bool { self == " " || self == "\t" || self == "\r" || self == "\u{b}" || self == "\u{c}" }
}

extension ArraySlice<Unicode.Scalar> {
    var trimmedStart: Self { drop(while: \.isBlank) }

    var trimmed: Self {
        var rest = trimmedStart
        while rest.last?.isBlank == true { rest.removeLast() }
        return rest
    }

    func hasPrefix(_ prefix: String) -> Bool { starts(with: prefix.unicodeScalars) }
}

extension StringProtocol {
    var trimmed: String { String(Array(unicodeScalars)[...].trimmed) }
}
