import ArgumentParser
import DockerSchema

/// How a list is printed.
struct OutputOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Output format: table, json, 'table TEMPLATE' or TEMPLATE, with fields such as {{.Name}}",
            valueName: "format"))
    var format: String?

    @Flag(name: .shortAndLong, help: "Only display IDs or names")
    var quiet = false

    @Flag(name: .customLong("no-trunc"), help: "Do not truncate output")
    var isWhole = false
}

extension OutputOptions {
    /// Whether the output is a table for humans. Other formats may be read by programs.
    var isTable: Bool { format == nil || format?.hasPrefix("table") == true }

    /// Creates the options for a command that declares its own output flags.
    static func with(format: String? = nil, isWhole: Bool = false) throws -> OutputOptions {
        var options = try parse([])
        options.format = format
        options.isWhole = isWhole
        return options
    }
}

/// A list of objects as named fields.
struct Listing {
    /// The columns of the table, in order.
    var columns: [(title: String, field: String)]
    /// Rows also hold fields that are not columns, for `--format`.
    var rows: [[String: String]]
    /// The field that `-q` prints.
    var key = "ID"
    /// The labels of each row, for `{{.Label "KEY"}}`.
    var labels: [[String: String]] = []
    /// The field of a column that is never truncated. If it makes the table too wide, it is printed on separate lines.
    var whole: String?

    func print(_ options: OutputOptions) throws {
        for line in try lines(options, width: options.isWhole ? nil : Console.width) { Console.line(line) }
    }

    func lines(_ options: OutputOptions, width: Int?) throws -> [String] {
        if options.quiet { return rows.map { $0[key] ?? "" } }
        guard let format = options.format, format != "table" else {
            return tableLines(width: width)
        }
        if format == "json" { return try rows.map { try DockerJSON.text($0) } }
        let isTable = format.hasPrefix("table ")
        let template = try Template(isTable ? String(format.dropFirst(6)) : format)
        let body = try rows.enumerated().map { index, row in
            var fields = row.mapValues(JSONValue.string)
            if index < labels.count { fields["Label"] = .object(labels[index].mapValues(JSONValue.string)) }
            return try template.render(.object(fields), strict: true)
        }
        guard isTable else { return body }
        let heading = template.heading { field in
            columns.first { $0.field == field }?.title ?? field.uppercased()
        }
        let cells = ([heading] + body).map { line in
            line.split(separator: "\t", omittingEmptySubsequences: false).map(String.init)
        }
        return TextTable(rows: cells).lines(width: width)
    }
}

extension Listing {
    /// Fields whose columns are truncated last.
    private static let important: Set<String> = [
        "Name", "Names", "Hostname", "Replicas", "Status", "StatusText", "CurrentState",
    ]

    private func tableLines(width: Int?) -> [String] {
        func lines(_ columns: [(title: String, field: String)], width: Int?) -> [String] {
            func table(_ columns: [(title: String, field: String)]) -> TextTable {
                let body = rows.map { row in columns.map { row[$0.field] ?? "" } }
                let important = columns.indices.filter { Listing.important.contains(columns[$0].field) }
                return TextTable(rows: [columns.map(\.title)] + body, important: Set(important))
            }
            guard let width else { return table(columns).lines(width: nil) }
            var columns = columns
            func isTooWide() -> Bool { table(columns).lines(width: nil).contains { $0.count > width } }
            if isTooWide(), !rows.isEmpty {
                columns.removeAll { column in rows.allSatisfy { ($0[column.field] ?? "").isEmpty } }
            }
            // The ID column can be dropped, because commands accept names wherever they accept IDs.
            if isTooWide(), columns.contains(where: { ["Name", "Names"].contains($0.field) }) {
                columns.removeAll { $0.field == "ID" }
            }
            return table(columns).lines(width: width)
        }
        guard let whole, let index = columns.firstIndex(where: { $0.field == whole }) else {
            return lines(columns, width: width)
        }
        var others = columns
        let column = others.remove(at: index)
        // Scripts expect the value on the row's line. As the last column, it widens no other line.
        guard let width else { return lines(others + [column], width: nil) }
        let all = lines(columns, width: nil)
        if all.allSatisfy({ $0.count <= width }) { return all }
        return zip([""] + rows.map { $0[whole] ?? "" }, lines(others, width: width)).flatMap { text, line in
            text.isEmpty ? [line] : [line, "    " + text]
        }
    }
}

/// Prints the result of `inspect`: a JSON list, or each object through a template.
enum Inspection {
    /// Fetches and prints the named objects. `kind` is the first part of their API path.
    static func show(
        _ kind: String, _ names: [String], _ query: [(String, String)] = [], format: String?, _ engine: EngineClient
    ) async throws {
        var found: [JSONValue] = []
        for name in names { found.append(try await engine.get([kind, name], query)) }
        try print(found, format: format)
    }

    static func print(_ objects: [JSONValue], format: String?) throws {
        guard let format, format != "json" else {
            Console.line(try DockerJSON.text(JSONValue.array(objects), pretty: format == nil))
            return
        }
        let template = try Template(format)
        for object in objects { Console.line(try template.render(object)) }
    }
}

extension String {
    /// The first characters of an id.
    func shortID(_ isWhole: Bool) -> String { isWhole ? self : String(prefix(CommandLimits.shortIDCharacters)) }
}
