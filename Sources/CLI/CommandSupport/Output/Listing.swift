package import ArgumentParser
package import DockerSchema
package import Operations
package import SwarmClient

/// How a list is printed.
package struct OutputOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Output format: table, json, 'table TEMPLATE' or TEMPLATE, with fields such as {{.Name}}",
            valueName: "format"))
    package var format: String?

    @Flag(name: .shortAndLong, help: "Only display IDs or names")
    package var quiet = false

    @Flag(name: .customLong("no-trunc"), help: "Do not truncate output")
    package var isWhole = false

    package init() {}
}

extension OutputOptions {
    /// Whether the output is a table for humans. Other formats may be read by programs.
    package var isTable: Bool { format == nil || format?.hasPrefix("table") == true }

    /// Whether the output is the default table on a terminal. Only that table may change between versions, because no
    /// script reads it.
    package var isForTerminal: Bool { (format ?? "table") == "table" && !quiet && !isWhole && Console.width != nil }

    package var style: RowStyle { RowStyle(isTable: isTable, isWhole: isWhole, hasWholeIDs: quiet) }

    /// Creates the options for a command that declares its own output flags.
    package static func with(format: String? = nil, isWhole: Bool = false) throws -> OutputOptions {
        var options = try parse([])
        options.format = format
        options.isWhole = isWhole
        return options
    }
}

/// A list of objects as named fields.
package struct Listing {
    /// The columns of the table, in order.
    package var columns: [(title: String, field: String)]
    /// Rows also hold fields that are not columns, for `--format`.
    package var rows: [[String: String]]
    /// The field that `-q` prints.
    package var key = "ID"
    /// The labels of each row, for `{{.Label "KEY"}}`.
    package var labels: [[String: String]] = []
    /// The field of a column that is never truncated. If it makes the table too wide, it is printed on separate lines.
    package var whole: String?
    /// See ``TerminalTable``.
    package var needsID = false
    package var hasTaskNames = false

    package init(
        columns: [(title: String, field: String)], rows: [[String: String]], key: String = "ID",
        labels: [[String: String]] = [], whole: String? = nil, needsID: Bool = false, hasTaskNames: Bool = false
    ) {
        self.columns = columns
        self.rows = rows
        self.key = key
        self.labels = labels
        self.whole = whole
        self.needsID = needsID
        self.hasTaskNames = hasTaskNames
    }

    package func print(_ options: OutputOptions) throws {
        for line in try lines(options, width: options.isWhole ? nil : Console.width) { Console.data(line) }
    }

    package func lines(_ options: OutputOptions, width: Int?) throws -> [String] {
        if options.quiet { return rows.map { TerminalText.line($0[key] ?? "") } }
        guard let format = options.format, format != "table" else {
            return tableLines(width: width)
        }
        if format == "json" { return try rows.map { try DockerJSON.text($0) } }
        let isTable = format.hasPrefix("table ")
        let template = try Template(isTable ? String(format.dropFirst(6)) : format)
        let body: [String] = try rows.enumerated().map { index, row in
            var fields = row.mapValues(JSONValue.string)
            if index < labels.count { fields["Label"] = .object(labels[index].mapValues(JSONValue.string)) }
            return try template.render(.object(fields), strict: true) { (text: String) -> String in
                isTable ? TerminalText.line(text) : Template.usualEscape(text)
            }
        }
        guard isTable else { return body }
        let heading = template.heading { field in
            columns.first { $0.field == field }?.title ?? field.uppercased()
        }
        let cells = ([heading] + body).map { line in
            line.split(separator: "\t", omittingEmptySubsequences: false).map(String.init)
        }
        return TextTable(rows: cells, isEscaped: true).lines(width: width)
    }
}

extension Listing {
    private func tableLines(width: Int?) -> [String] {
        let others = columns.filter { $0.field != whole }
        guard let width else {
            // Scripts expect the value on the row's line. As the last column, it widens no other line.
            let all = others + columns.filter { $0.field == whole }
            return TextTable(rows: [all.map(\.title)] + self.rows.map { row in all.map { row[$0.field] ?? "" } })
                .lines(width: nil)
        }
        let rows = rows.map { $0.mapValues(TerminalText.line) }
        var table = TerminalTable(columns: columns, rows: rows, needsID: needsID, hasTaskNames: hasTaskNames)
        guard let whole, !table.fits(width: width) else { return table.lines(width: width) }
        table.columns = others
        return zip([""] + rows.map { $0[whole] ?? "" }, table.lines(width: width)).flatMap { text, line in
            text.isEmpty ? [line] : [line, "    " + text]
        }
    }
}

/// Prints the result of `inspect`: a JSON list, or each object through a template.
package enum Inspection {
    /// Fetches and prints the named objects. `kind` is the first part of their API path.
    package static func show(
        _ kind: String, _ names: [String], _ query: [(String, String)] = [], format: String?, _ engine: EngineClient
    ) async throws {
        var found: [JSONValue] = []
        for name in names { found.append(try await engine.get([kind, name], query)) }
        try print(found, format: format)
    }

    package static func print(_ objects: [JSONValue], format: String?) throws {
        guard let format, format != "json" else {
            Console.data(try DockerJSON.text(JSONValue.array(objects), pretty: format == nil))
            return
        }
        let template = try Template(format)
        for object in objects { Console.data(try template.render(object)) }
    }
}

extension Listing {
    /// The first column is the key.
    package init(keyed columns: [(title: String, field: String)], rows: [[String: String]]) {
        self.init(columns: columns, rows: rows, key: columns[0].field)
    }
}

package enum LabelText {
    /// `a=1,b=2`.
    package static func text(_ labels: [String: String]?) -> String {
        (labels ?? [:]).map { "\($0.key)=\($0.value)" }.sorted().joined(separator: ",")
    }
}
