/// Expands variables as Docker's builder does: `$NAME`, `${NAME}`, `${NAME:-…}` and the other modifiers.
struct Expansion {
    struct Fault: Error, Hashable {
        var message: String
        init(_ message: String) { self.message = message }
    }

    /// The expanded text, and the same text split at unquoted whitespace.
    struct Result: Hashable {
        var text = ""
        var words: [String] = []
    }

    private let escape: Unicode.Scalar
    /// False in heredocs, where quotes are ordinary characters.
    private let readsQuotes: Bool
    private let value: (String) -> String?
    /// Undefined variable names, in order of first use.
    private(set) var undefined: [String] = []
    private var knownUndefined: Set<String> = []
    var budget = DockerfileBudget()

    private var source: [Unicode.Scalar] = []
    private var position = 0
    private var depth = 0

    init(escape: Unicode.Scalar, readsQuotes: Bool = true, value: @escaping (String) -> String?) {
        self.escape = escape
        self.readsQuotes = readsQuotes
        self.value = value
    }

    mutating func expand(_ text: String) throws(Fault) -> Result {
        source = Array(text.unicodeScalars)
        position = 0
        depth = 0
        return try read(until: nil, keepsEscapes: false).result
    }

    private var next: Unicode.Scalar? { position < source.count ? source[position] : nil }

    private mutating func take() -> Unicode.Scalar? {
        guard let scalar = next else { return nil }
        position += 1
        return scalar
    }

    // MARK: Pieces

    private struct Pieces {
        private var text = String.UnicodeScalarView()
        private(set) var count = 0
        private var words: [String] = []
        private var word = String.UnicodeScalarView()

        /// - Parameter splits: whether whitespace ends a word.
        mutating func append(_ scalar: Unicode.Scalar, splits: Bool) {
            text.append(scalar)
            count += 1
            guard splits, scalar.isBlank || scalar == "\n" else { return word.append(scalar) }
            endWord()
        }

        mutating func append(_ piece: String, splits: Bool) {
            for scalar in piece.unicodeScalars { append(scalar, splits: splits) }
        }

        private mutating func endWord() {
            if !word.isEmpty { words.append(String(word)) }
            word = String.UnicodeScalarView()
        }

        var result: Result {
            var copy = self
            copy.endWord()
            return Result(text: String(text), words: copy.words)
        }
    }

    /// - Parameters:
    ///   - stop: the terminator, which is consumed; nil reads to the end.
    ///   - keepsEscapes: keeps escape characters, which have their own meaning in patterns.
    private mutating func read(until stop: Unicode.Scalar?, keepsEscapes: Bool) throws(Fault) -> Pieces {
        var pieces = Pieces()
        while let scalar = next {
            if scalar == stop {
                position += 1
                return pieces
            }
            switch scalar {
            case "$": pieces.append(try variable(), splits: true)
            case "'" where readsQuotes: pieces.append(try singleQuoted(), splits: false)
            case "\"" where readsQuotes: pieces.append(try doubleQuoted(keepsEscapes: keepsEscapes), splits: false)
            case escape:
                position += 1
                if keepsEscapes { pieces.append(scalar, splits: false) }
                if let escaped = take() { pieces.append(escaped, splits: false) }
            default:
                position += 1
                pieces.append(scalar, splits: true)
            }
            guard pieces.count <= DockerfileLimits.expandedScalars else {
                throw Fault("with its variables it has more than \(DockerfileLimits.expandedScalars) characters")
            }
        }
        if let stop { throw Fault("unexpected end of statement while looking for matching \(stop)") }
        return pieces
    }

    private mutating func singleQuoted() throws(Fault) -> String {
        position += 1
        var text = String.UnicodeScalarView()
        while let scalar = take() {
            if scalar == "'" { return String(text) }
            text.append(scalar)
        }
        throw Fault("unexpected end of statement while looking for matching single-quote")
    }

    private mutating func doubleQuoted(keepsEscapes: Bool) throws(Fault) -> String {
        position += 1
        var text = String.UnicodeScalarView()
        while let scalar = next {
            switch scalar {
            case "\"":
                position += 1
                return String(text)
            case "$": text.append(contentsOf: try variable().unicodeScalars)
            case escape:
                position += 1
                if keepsEscapes { text.append(scalar) }
                // Only `"`, `$` and the escape character can be escaped here. Before any other character, the escape
                // character is kept.
                if let escaped = next, escaped == "\"" || escaped == "$" || escaped == escape {
                    position += 1
                    text.append(escaped)
                } else if next != nil {
                    text.append(scalar)
                }
            default:
                position += 1
                text.append(scalar)
            }
        }
        throw Fault("unexpected end of statement while looking for matching double-quote")
    }

    // MARK: Variables

    private mutating func lookUp(_ name: String) -> String? {
        let found = value(name)
        if found == nil, knownUndefined.insert(name).inserted { undefined.append(name) }
        return found
    }

    private mutating func variable() throws(Fault) -> String {
        let text = try substitution()
        try budget.spend(bytes: text.utf8.count, values: 1)
        return text
    }

    private mutating func substitution() throws(Fault) -> String {
        position += 1
        guard next == "{" else {
            let name = name()
            return name.isEmpty ? "$" : lookUp(name) ?? ""
        }
        position += 1
        depth += 1
        defer { depth -= 1 }
        guard depth <= DockerfileLimits.nestedVariables else {
            throw Fault("variables are nested more than \(DockerfileLimits.nestedVariables) levels deep")
        }
        let name = name()
        guard !name.isEmpty else {
            throw Fault(next == nil ? "syntax error: missing '}'" : "syntax error: bad substitution")
        }
        switch take() {
        case nil: throw Fault("syntax error: missing '}'")
        case "}": return lookUp(name) ?? ""
        case ":":
            guard let modifier = take(), "-+?".unicodeScalars.contains(modifier) else {
                throw Fault("${\(name):…}: expected -, + or ? after the colon")
            }
            return try conditional(name, modifier, emptyIsUnset: true)
        case let modifier? where "-+?".unicodeScalars.contains(modifier):
            return try conditional(name, modifier, emptyIsUnset: false)
        case "#": return try trimmed(name, atStart: true)
        case "%": return try trimmed(name, atStart: false)
        case "/": return try replaced(name)
        case let other?: throw Fault("unsupported modifier (\(other)) in substitution")
        }
    }

    /// Reads a variable name: letters, digits and `_`, or a number, or one of the shell's special parameters.
    private mutating func name() -> String {
        guard let first = next else { return "" }
        if ("0"..."9").contains(first) {
            let start = position
            while let digit = next, ("0"..."9").contains(digit) { position += 1 }
            return String(source[start..<position])
        }
        if "@*#?-$!".unicodeScalars.contains(first) {
            position += 1
            return String(first)
        }
        let start = position
        while let scalar = next, scalar == "_" || scalar.properties.isAlphabetic || ("0"..."9").contains(scalar) {
            position += 1
        }
        return String(source[start..<position])
    }

    private mutating func conditional(
        _ name: String, _ modifier: Unicode.Scalar, emptyIsUnset: Bool
    ) throws(Fault) -> String {
        let word = try read(until: "}", keepsEscapes: false).result.text
        // Do not report the variable as undefined if the modifier handles the unset case.
        let value = modifier == "?" ? lookUp(name) : self.value(name)
        let isSet = value.map { !emptyIsUnset || !$0.isEmpty } ?? false
        switch modifier {
        case "-": return isSet ? value ?? "" : word
        case "+": return isSet ? word : ""
        default:
            if isSet { return value ?? "" }
            let problem = value == nil ? "is not allowed to be unset" : "is not allowed to be empty"
            throw Fault("\(name): \(word.isEmpty ? problem : word)")
        }
    }

    // MARK: Patterns

    private mutating func checkLength(_ value: String, _ name: String) throws(Fault) {
        try budget.spend(bytes: value.utf8.count)
        guard value.unicodeScalars.count <= DockerfileLimits.patternValueScalars else {
            throw Fault(
                "\(name) has more than \(DockerfileLimits.patternValueScalars) characters, too many for a pattern")
        }
    }

    /// `${NAME#PATTERN}` removes the shortest matching prefix, and `##` the longest. `%` and `%%` remove a suffix.
    private mutating func trimmed(_ name: String, atStart: Bool) throws(Fault) -> String {
        let takesLongest = next == (atStart ? "#" : "%")
        if takesLongest { position += 1 }
        let pattern = try ShellPattern(try read(until: "}", keepsEscapes: true).result.text)
        let value = lookUp(name) ?? ""
        try checkLength(value, name)
        let scalars = Array(value.unicodeScalars)
        if atStart {
            let matches = try pattern.prefixes(of: scalars[...], &budget)
            return String(scalars.dropFirst((takesLongest ? matches.last : matches.first) ?? 0))
        }
        let matches = try pattern.reversed.prefixes(of: Array(scalars.reversed())[...], &budget)
        return String(scalars.dropLast((takesLongest ? matches.last : matches.first) ?? 0))
    }

    /// `${NAME/PATTERN/TEXT}` replaces the first match, `${NAME//PATTERN/TEXT}` all matches.
    private mutating func replaced(_ name: String) throws(Fault) -> String {
        let replacesAll = next == "/"
        if replacesAll { position += 1 }
        let pattern = try ShellPattern(try read(until: "/", keepsEscapes: true).result.text)
        let replacement = try read(until: "}", keepsEscapes: true).result.text
        let value = lookUp(name) ?? ""
        try checkLength(value, name)
        var result = String.UnicodeScalarView()
        var rest = Array(value.unicodeScalars)[...]
        while !rest.isEmpty {
            if let length = try pattern.prefixes(of: rest, &budget).last, length > 0 {
                try budget.spend(bytes: replacement.utf8.count)
                result.append(contentsOf: replacement.unicodeScalars)
                rest = rest.dropFirst(length)
                if !replacesAll { break }
            } else {
                result.append(rest.removeFirst())
            }
        }
        result.append(contentsOf: rest)
        return String(result)
    }
}
