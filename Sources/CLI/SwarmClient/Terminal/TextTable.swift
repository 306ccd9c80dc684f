/// Text in columns.
package struct TextTable {
    package var rows: [[String]]
    /// Indexes of the columns that are truncated last.
    package var important: Set<Int> = []
    /// Spaces between two columns.
    package var gap = 3
    /// Whether the cells come from a template, whose own line breaks and colors stay.
    package var isEscaped = false

    package init(rows: [[String]], important: Set<Int> = [], gap: Int = 3, isEscaped: Bool = false) {
        (self.rows, self.important, self.gap, self.isEscaped) = (rows, important, gap, isEscaped)
    }

    /// - Parameter width: the line width. The widest columns are truncated to fit; nil truncates nothing.
    package func lines(width: Int?) -> [String] {
        let rows = isEscaped ? rows : rows.map { $0.map(TerminalText.line) }
        var widths: [Int] = []
        for row in rows {
            for (index, cell) in row.enumerated() {
                if index == widths.count { widths.append(0) }
                widths[index] = max(widths[index], cell.count)
            }
        }
        if let width { widths = fitted(widths, width: width) }
        return rows.map { row in
            let cells = zip(row, widths).map { cell, width in
                let cut = cell.count > width ? cell.prefix(max(0, width - 1)) + "…" : cell[...]
                return cut + String(repeating: " ", count: width - cut.count)
            }
            var line = cells.joined(separator: String(repeating: " ", count: gap))
            while line.last == " " { line.removeLast() }
            return line
        }
    }

    private func fitted(_ widths: [Int], width: Int) -> [Int] {
        var widths = widths
        for columns in [widths.indices.filter { !important.contains($0) }, Array(widths.indices)] {
            while widths.reduce(0, +) + (widths.count - 1) * gap > width {
                guard let widest = columns.max(by: { widths[$0] < widths[$1] }),
                    widths[widest] > CommandLimits.columnCharacters
                else { break }
                widths[widest] -= 1
            }
        }
        return widths
    }
}
