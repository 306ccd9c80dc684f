/// A screen line made of styled spans.
public struct ScreenLine: Hashable, Sendable {
    public enum Style: Hashable, Sendable, CaseIterable {
        case plain, title, faint, added, changed, removed
    }

    public struct Span: Hashable, Sendable {
        public var text: PrintableText
        public var style: Style
        /// Highlights the cursor line.
        public var isMarked = false
    }

    public private(set) var spans: [Span] = []

    init(_ text: PrintableText = "", _ style: Style = .plain) { add(text, style) }

    mutating func add(_ text: PrintableText, _ style: Style = .plain) {
        if text != "" { spans.append(Span(text: text, style: style)) }
    }

    mutating func mark() { for index in spans.indices { spans[index].isMarked = true } }

    var columns: Int { spans.reduce(0) { $0 + $1.text.columns } }

    /// Truncates or pads the line to this width.
    func fitted(to columns: Int) -> ScreenLine {
        var (line, rest) = (ScreenLine(), columns)
        for span in spans where rest > 0 {
            var span = span
            span.text = span.text.cut(to: rest)
            line.spans.append(span)
            rest -= span.text.columns
        }
        if rest > 0 {
            line.spans.append(
                Span(text: PrintableText(blanks: rest), style: .plain, isMarked: spans.last?.isMarked ?? false))
        }
        return line
    }

    static func + (a: ScreenLine, b: ScreenLine) -> ScreenLine {
        var line = a
        line.spans += b.spans
        return line
    }

    /// The text without styles.
    public var text: String { spans.map(\.text.text).joined() }
}

extension PrintableText {
    init(blanks count: Int) { self.init(escaped: String(repeating: " ", count: max(0, count))) }

    /// Right-aligns the text with leading spaces.
    func right(in columns: Int) -> PrintableText { PrintableText(blanks: columns - self.columns) + self }

    /// Formats a size in decimal units with three digits: `12.3 MB`.
    public init(bytes: Int64) {
        var value = Double(bytes)
        var units = ["B", "kB", "MB", "GB", "TB", "PB"][...]
        while value >= 999.5, units.count > 1 {
            value /= 1000
            units.removeFirst()
        }
        let unit = units.first ?? ""
        let tenths = Int64((value * 10).rounded())
        self.init(
            escaped: unit == "B" || value >= 99.95
                ? "\(Int64(value.rounded())) \(unit)" : "\(tenths / 10).\(tenths % 10) \(unit)")
    }

    /// Formats a fraction from 0 to 1 as `93.4 %`.
    public init(part: Double) {
        let tenths = Int64((part * 1000).rounded())
        self.init(escaped: "\(tenths / 10).\(tenths % 10) %")
    }
}
