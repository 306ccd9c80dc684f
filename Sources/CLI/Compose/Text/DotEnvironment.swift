import Primitives

/// Parses env files as Compose does: `.env`, `--env-file`, `env_file`, `label_file`. The format has `KEY=VALUE` with an
/// optional `export`, comments, variable interpolation, and values in single quotes (literal) or double quotes (with
/// backslash escapes), which may both span lines.
struct DotEnvironment {
    private var rest: Substring.UnicodeScalarView
    private var place: Place
    private var variables: [String: String]
    private var found: [String: String] = [:]
    private var interpreted: [String: InterpretedLine] = [:]
    private var diagnostics: Diagnostics
    /// The unset variables that the current line uses.
    private var unset: [String] = []
    /// An untrusted stored variable that the current line uses.
    private var untrusted: String?
    /// The current value before interpolation, if it uses variables.
    private var template: String?

    /// - Parameters:
    ///   - environment: takes precedence over the file for interpolation, and supplies the value of a bare `KEY`.
    ///   - skipsFaults: whether an invalid line is skipped with a warning.
    /// - Returns: the file's own variables.
    static func parse(
        _ text: String, file: String, environment: [String: String], diagnostics: inout Diagnostics,
        skipsFaults: Bool = false
    ) throws(ComposeError) -> [String: String] {
        try read(text, file: file, environment: environment, diagnostics: &diagnostics, skipsFaults: skipsFaults).values
    }

    /// Like ``parse(_:file:environment:diagnostics:skipsFaults:)``, and also returns the lines whose value is not their
    /// text.
    static func read(
        _ text: String, file: String, environment: [String: String], diagnostics: inout Diagnostics,
        skipsFaults: Bool = false
    ) throws(ComposeError) -> (values: [String: String], interpreted: [String: InterpretedLine]) {
        try diagnostics.budget.spend(envFile: text, at: Place(file: file))
        var parser = DotEnvironment(file: file, text: text, environment: environment, diagnostics: diagnostics)
        // The parser has the only reference meanwhile, so that a warning does not copy the others.
        diagnostics = Diagnostics()
        defer { diagnostics = parser.diagnostics }
        while !parser.rest.isEmpty {
            let line = parser.place.line
            do throws(ComposeError) {
                try parser.line()
            } catch {
                guard skipsFaults else { throw error }
                try parser.diagnostics.budget.spend(values: 1, at: error.place)
                parser.diagnostics.warn("\(error.message); the line is ignored", at: error.place)
                if parser.place.line == line { _ = parser.restOfLine() }
            }
        }
        return (parser.found, parser.interpreted)
    }

    private init(file: String, text: String, environment: [String: String], diagnostics: Diagnostics) {
        let hasReturns = text.utf8.contains(UInt8(ascii: "\r"))
        rest = (hasReturns ? text.replacing("\r\n", with: "\n").replacing("\r", with: "\n") : text).unicodeScalars[...]
        place = Place(file: file, line: 1, column: 1)
        variables = environment
        self.diagnostics = diagnostics
    }

    private mutating func next() -> Unicode.Scalar? {
        guard let scalar = rest.popFirst() else { return nil }
        place.column += 1
        if scalar == "\n" {
            place.line += 1
            place.column = 1
        }
        return scalar
    }

    /// Includes no-break spaces, which come with text copied from web pages.
    private mutating func skipBlanks() {
        while let scalar = rest.first, scalar != "\n", scalar.properties.isWhitespace { _ = next() }
    }

    private mutating func restOfLine() -> String {
        var line = String.UnicodeScalarView()
        while let scalar = next(), scalar != "\n" { line.append(scalar) }
        return String(line)
    }

    private mutating func line() throws(ComposeError) {
        skipBlanks()
        guard let first = rest.first else { return }
        if first == "\n" || first == "#" {
            _ = restOfLine()
            return
        }
        let start = place
        var key = String.UnicodeScalarView()
        while let scalar = rest.first, scalar != "=", scalar != "\n", scalar != ":" {
            key.append(scalar)
            _ = next()
        }
        var name = String(String(key).stripped)
        if name.hasPrefix("export"), name.dropFirst(6).first?.isWhitespace == true {
            name = String(name.dropFirst(6).stripped)
        }
        try EnvironmentFile.check(name, at: start)
        try diagnostics.budget.spend(values: 1, bytes: name.utf8.count, at: start)
        interpreted[name] = nil
        guard rest.first != nil, rest.first != "\n" else {
            diagnostics.variablesInLines.insert(name)
            if let value = variables[name] {
                diagnostics.inputs.lineNames.insert(name)
                try diagnostics.budget.spend(bytes: value.utf8.count, at: start)
                found[name] = value
            }
            _ = next()
            return
        }
        _ = next()
        let literal = String(Substring(rest.prefix { $0 != "\n" }))
        let sign = place.column
        skipBlanks()
        let isQuoted = rest.first == "'" || rest.first == "\""
        (unset, untrusted, template) = ([], nil, nil)
        let value = try value(at: place, isAfterBlank: place.column > sign)
        if let untrusted { diagnostics.untrustedVariables[name] = untrusted }
        if let template { diagnostics.inputs.templates[name, default: []].append(template) }
        if !unset.isEmpty {
            diagnostics.incompleteLines[name] = start
            diagnostics.unsetInLines[start] = unset
        }
        found[name] = value
        if value != literal {
            let loses = !isQuoted && (literal.contains("$$") || Self.withoutComment(literal, false) != literal)
            interpreted[name] = InterpretedLine(
                variable: name, literal: literal, value: value, place: start, losesCharacters: loses)
        }
        // The environment takes precedence over the file.
        if variables[name] == nil { variables[name] = value }
    }

    private mutating func value(at start: Place, isAfterBlank: Bool) throws(ComposeError) -> String {
        switch rest.first {
        case "'":
            _ = next()
            let value = try quoted(by: "'", at: start)
            try diagnostics.budget.spend(bytes: value.utf8.count, at: start)
            return value
        case "\"":
            _ = next()
            return try replaced(try quoted(by: "\"", at: start), at: start)
        default:
            return try replaced(String(Self.withoutComment(restOfLine(), isAfterBlank).stripped), at: start)
        }
    }

    /// A comment begins with a # after a blank: `COLOR=#ff0000` has none.
    private static func withoutComment(_ line: String, _ beginsAfterBlank: Bool) -> Substring {
        var isAfterBlank = beginsAfterBlank
        for index in line.indices {
            if isAfterBlank, line[index] == "#" { return line[..<index] }
            isAfterBlank = line[index].isWhitespace
        }
        return line[...]
    }

    /// Whether the next character is a single quote that does not close the value: `'Let\'s go!'`, but not `'C:\'`.
    private var isQuoteInside: Bool {
        rest.first == "'" && rest.dropFirst().first { $0 == "'" || $0 == "\n" } == "'"
    }

    private mutating func quoted(by quote: Unicode.Scalar, at start: Place) throws(ComposeError) -> String {
        var value = String.UnicodeScalarView()
        while let scalar = next() {
            if scalar == quote {
                // The error omits the remaining text, which may be part of a password.
                guard Self.withoutComment(restOfLine(), true).stripped.isEmpty else {
                    throw ComposeError("more follows the closing quote; write \\\(quote) for one inside", at: start)
                }
                return String(value)
            }
            if scalar == "\\", quote == "'", isQuoteInside {
                value.append(quote)
                _ = next()
                continue
            }
            guard scalar == "\\", quote == "\"", let escaped = next() else {
                value.append(scalar)
                continue
            }
            if escaped == "0", let character = octal() {
                value.append(character)
            } else if let character = Self.escapes[escaped] {
                value.append(contentsOf: character.unicodeScalars)
            } else {
                value.append("\\")
                value.append(escaped)
            }
        }
        throw ComposeError("the quote is not closed", at: start)
    }

    /// Escapes in double quotes, as in a shell's echo. The dollar sign is doubled to protect it from interpolation.
    private static let escapes: [Unicode.Scalar: String] = [
        "n": "\n", "r": "\r", "t": "\t", "\"": "\"", "\\": "\\", "$": "$$", "a": "\u{7}", "b": "\u{8}", "v": "\u{b}",
        "f": "\u{c}",
    ]

    /// Reads the last three digits of an octal escape such as `\0123`.
    private mutating func octal() -> Unicode.Scalar? {
        let digits = String(String.UnicodeScalarView(rest.prefix(3)))
        guard digits.utf8.count == 3, digits.allSatisfy(\.isNumber), let code = UInt8(digits, radix: 8) else {
            return nil
        }
        for _ in 0..<3 { _ = next() }
        return Unicode.Scalar(code)
    }

    private mutating func replaced(_ text: String, at place: Place) throws(ComposeError) -> String {
        let outcome = try diagnostics.budget.interpolate(text, variables, subject: "the value", at: place)
        for name in outcome.unset { diagnostics.unset(name, in: nil, at: place) }
        unset = Array(outcome.unset)
        if outcome.text != text {
            let names = Element.variableNames(in: text)
            diagnostics.fileVariables.formUnion(names.filter { found[$0] != nil })
            diagnostics.variablesInLines.formUnion(names)
            diagnostics.inputs.lineNames.formUnion(names)
            if !names.isEmpty { template = text }
            untrusted = names.compactMap { diagnostics.untrustedVariables[$0] }.first
        }
        return outcome.text
    }
}

extension ComposeLoader {
    /// The variables of env files, read as a `.env` is. Later files override earlier ones.
    public static func variables(
        inEnvironmentFiles files: [ComposeFile]
    ) throws(ComposeError) -> (variables: [String: String], warnings: [ComposeWarning]) {
        var diagnostics = Diagnostics()
        let loader = ComposeLoader(stack: nil, environment: [:], folder: "/") { _ in throw UnreadableFile.isMissing }
        let found = try loader.variables(of: files, environment: [:], skipsFaults: false, &diagnostics)
        return (found, diagnostics.warnings)
    }

    /// The variables of an env file, for settings that are needed before loading. Nothing is decrypted, and invalid
    /// lines are skipped, because loading reports them.
    public static func settings(inEnvironmentFile bytes: [UInt8], environment: [String: String] = [:]) -> [String:
        String]
    {
        var diagnostics = Diagnostics()
        let found = try? DotEnvironment.parse(
            FileText.decoded(envFile: bytes) ?? "", file: ".env", environment: environment, diagnostics: &diagnostics,
            skipsFaults: true)
        return found ?? [:]
    }
}
