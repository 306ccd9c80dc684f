import Operations
import SwarmClient

/// A list's table, fitted to a terminal. Pure.
///
/// Columns without values are left out. If the table is still too wide, it makes ``concessions`` until it fits. Then
/// columns are truncated or left out, and names and states last.
struct TerminalTable {
    var columns: [(title: String, field: String)]
    var rows: [[String: String]]
    /// Whether the names alone do not identify the rows.
    var needsID = false
    /// Whether names may end with the IDs of a node and a task.
    var hasTaskNames = false

    private enum Concession {
        case omit(String)
        case shorten(String, @Sendable (String) -> String)
        /// Removes IDs from the names of tasks.
        case shortenTaskNames
    }

    /// Ordered by what the reader loses, least first.
    private static let concessions: [Concession] = [
        .shortenTaskNames, .omit("EngineVersion"), .omit("ID"), .omit("Command"), .omit("DesiredState"),
        .shorten("Ports", shortPorts), .omit("Mode"), .omit("RunningFor"), .omit("PIDs"), .omit("BlockIO"),
        .omit("BlockRate"), .shorten("CurrentState", shortAge), .shorten("Image", shortImage),
    ]

    /// Fields whose columns are truncated last.
    private static let important: Set<String> = [
        "ID", "Name", "Names", "Hostname", "Repository", "Tag", "Node", "Replicas", "Status", "StatusText",
        "CurrentState",
    ]

    func lines(width: Int) -> [String] {
        var table = self
        table.omitEmptyColumns()
        for concession in TerminalTable.concessions where table.width(of: table.widths) > width {
            table.make(concession)
        }
        while table.width(of: table.leastWidths) > width, let widest = table.widestMinorColumn {
            table.columns.remove(at: widest)
        }
        var text = TextTable(
            rows: [table.columns.map(\.title)] + table.rows.map { row in table.columns.map { row[$0.field] ?? "" } },
            important: Set(table.columns.indices.filter(table.isImportant)))
        if table.width(of: table.widths, gap: text.gap) > width { text.gap = CommandLimits.narrowGapCharacters }
        return text.lines(width: width)
    }

    /// Whether the table fits without any concession.
    func fits(width: Int) -> Bool {
        var table = self
        table.omitEmptyColumns()
        return table.width(of: table.widths) <= width
    }

    private mutating func omitEmptyColumns() {
        guard !rows.isEmpty else { return }
        columns = columns.filter { column in rows.contains { $0[column.field]?.isEmpty == false } }
    }

    private mutating func make(_ concession: Concession) {
        switch concession {
        case .omit(let field):
            // Commands accept names wherever they accept IDs.
            let hasNames = columns.contains { ["Name", "Names", "Hostname"].contains($0.field) }
            if field != "ID" || hasNames && !needsID { columns.removeAll { $0.field == field } }
        case .shorten(let field, let short):
            for index in rows.indices { rows[index][field] = rows[index][field].map(short) }
        case .shortenTaskNames:
            guard hasTaskNames else { return }
            for field in ["Name", "Names"] { make(.shorten(field, TerminalTable.withoutIDs)) }
        }
    }

    private func isImportant(_ index: Int) -> Bool { TerminalTable.important.contains(columns[index].field) }

    private var widths: [Int] {
        columns.map { column in rows.reduce(column.title.count) { max($0, $1[column.field]?.count ?? 0) } }
    }

    /// The widths below which the columns are not worth reading.
    private var leastWidths: [Int] {
        widths.enumerated().map { isImportant($0) ? $1 : min($1, CommandLimits.readableColumnCharacters) }
    }

    private var widestMinorColumn: Int? {
        let widths = widths
        return columns.count > 1 ? columns.indices.filter { !isImportant($0) }.max { widths[$0] < widths[$1] } : nil
    }

    private func width(of widths: [Int], gap: Int = CommandLimits.narrowGapCharacters) -> Int {
        widths.reduce(0, +) + (widths.count - 1) * gap
    }
}

extension TerminalTable {
    /// `8080->80,53->53/udp` for `*:8080->80/tcp,*:53->53/udp`.
    private static func shortPorts(_ text: String) -> String {
        text.split(separator: ",").map { port in
            port.trimmingPrefix(" ").trimmingPrefix("*:").trimmingPrefix("0.0.0.0:").replacing("/tcp", with: "")
        }.joined(separator: ",")
    }

    /// `Running 2 min ago` for `Running 2 minutes ago`.
    private static func shortAge(_ text: String) -> String {
        let words = [
            ("less than a second", "<1 s"), ("about a minute", "1 min"), ("about an hour", "1 h"), ("seconds", "s"),
            ("second", "s"), ("minutes", "min"), ("hours", "h"),
        ]
        return words.reduce(text) { $0.replacing(" \($1.0) ago", with: " \($1.1) ago") }
    }

    /// `web:2` for `registry.example/shop/web:2`.
    private static func shortImage(_ text: String) -> String {
        text.split(separator: "/").last.map(String.init) ?? text
    }

    /// `web.2` for `web.2.TASK`, and `agent` for `agent.NODE.TASK`.
    private static func withoutIDs(_ name: String) -> String {
        var parts = name.split(separator: ".", omittingEmptySubsequences: false)
        while parts.count > 1, let last = parts.last, last.count == CommandLimits.idCharacters,
            last.allSatisfy({ $0.isLowercase || $0.isNumber })
        {
            parts.removeLast()
        }
        return parts.joined(separator: ".")
    }
}
