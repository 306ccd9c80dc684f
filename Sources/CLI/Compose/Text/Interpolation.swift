/// Replaces variables in a text, as Docker does: `$V`, `${V}`, `${V:-d}`, `${V-d}`, `${V:?e}`, `${V?e}`, `${V:+x}`,
/// `${V+x}`, and `$$` for a dollar sign. Words after an operator may hold variables again. A dollar sign that begins no variable stays:
/// `$(date)`, `$1`.
struct Interpolation {
    let variables: [String: String]
    /// The total size of the values that one text may take from variables.
    var limitBytes = ComposeLimits.expandedBytes
    /// Whether to list the missing variables: a required one is then only unset, and ``Outcome/defaulted`` is filled.
    var isSurvey = false

    struct Outcome: Hashable {
        var text = ""
        /// Variables without a value and without a default, in order.
        var unset: [String] = []
        var defaulted: [ComposeOutline.Variable] = []
    }

    /// An invalid expression or a missing required variable.
    struct Problem: Error, Hashable {
        var message: String
        var lacksVariable = false

        static let tooLong = Problem(message: "is too long with its variables replaced")
        static let tooDeep = Problem(
            message: "has more than \(ComposeLimits.nestedVariables) variables inside each other")
    }

    func apply(to text: String) throws(Problem) -> Outcome {
        guard text.utf8.contains(UInt8(ascii: "$")) else { return Outcome(text: text) }
        var interpolation = self
        return try interpolation.expand(text.unicodeScalars[...], depth: 0)
    }

    private struct Scanner {
        var rest: Substring.UnicodeScalarView
        /// Whether the braces inside words have been balanced so far.
        var isBalanced = true

        mutating func next() -> Unicode.Scalar? { rest.popFirst() }

        mutating func name() -> String {
            var name = String.UnicodeScalarView()
            while let scalar = rest.first, Interpolation.isNamePart(scalar, first: name.isEmpty) {
                name.append(scalar)
                rest.removeFirst()
            }
            return String(name)
        }

        /// Consumes and returns the text before the variable's closing brace, and skips the brace; nil if there is
        /// none. Inner braces belong to the word if they are balanced, as in `${HOST:-{{.Node.Hostname}}}`.
        mutating func word() throws(Problem) -> Substring.UnicodeScalarView? {
            let start = rest
            if isBalanced, let word = try word(countsBraces: true) { return word }
            (rest, isBalanced) = (start, false)
            return try word(countsBraces: false)
        }

        private mutating func word(countsBraces: Bool) throws(Problem) -> Substring.UnicodeScalarView? {
            let start = rest
            var depth = 1
            // The depths of the open variables. Expansion would scan the whole word once for each of them.
            var variables: [Int] = []
            while let scalar = rest.first {
                if scalar == "}" {
                    if variables.last == depth { variables.removeLast() }
                    depth -= 1
                    if depth == 0 {
                        let word = start[..<rest.startIndex]
                        rest.removeFirst()
                        return word
                    }
                }
                rest.removeFirst()
                if countsBraces, scalar == "{" { depth += 1 }
                guard scalar == "$" else { continue }
                if rest.first == "{" {
                    depth += 1
                    variables.append(depth)
                    guard variables.count <= ComposeLimits.nestedVariables else { throw .tooDeep }
                }
                if rest.first == "$" || rest.first == "{" { rest.removeFirst() }
            }
            return nil
        }
    }

    private static func isNamePart(_ scalar: Unicode.Scalar, first: Bool) -> Bool {
        switch scalar {
        case "a"..."z", "A"..."Z", "_": true
        case "0"..."9": !first
        default: false
        }
    }

    private mutating func expand(_ source: Substring.UnicodeScalarView, depth: Int) throws(Problem) -> Outcome {
        guard depth <= ComposeLimits.nestedVariables else { throw .tooDeep }
        var scanner = Scanner(rest: source)
        var outcome = Outcome()
        var word = Word()
        while let scalar = scanner.next() {
            if scalar == "$" {
                try addVariable(&scanner, to: &word, depth: depth)
            } else {
                if scalar.properties.isWhitespace { word.end(&outcome) }
                word.text.unicodeScalars.append(scalar)
            }
        }
        word.end(&outcome)
        return outcome
    }

    /// The text up to the next space.
    private struct Word {
        var text = ""
        var hasLooseDollar = false
        /// Each unset variable without braces, with the text before it.
        private var parts: [(text: String, variable: String)] = []
        private var unset: [(name: String, hasBraces: Bool)] = []
        private var defaulted: [ComposeOutline.Variable] = []

        mutating func add(_ outcome: Outcome) {
            text += outcome.text
            unset += outcome.unset.map { ($0, true) }
            defaulted += outcome.defaulted
        }

        mutating func addUnset(_ name: String) {
            parts.append((text, name))
            text = ""
            unset.append((name, false))
        }

        /// Keeps a password hash such as `$2y$05$oZcj…` intact, although `$oZcj…` looks like a variable.
        mutating func end(_ outcome: inout Outcome) {
            for part in parts {
                outcome.text += part.text
                if hasLooseDollar { outcome.text += "$" + part.variable }
            }
            outcome.text += text
            outcome.unset += unset.filter { $0.hasBraces || !hasLooseDollar }.map(\.name)
            outcome.defaulted += defaulted
            self = Word()
        }
    }

    /// Parses the text after a dollar sign.
    private mutating func addVariable(_ scanner: inout Scanner, to word: inout Word, depth: Int) throws(Problem) {
        switch scanner.rest.first {
        case "$":
            scanner.rest.removeFirst()
            word.text.append("$")
        case "{":
            scanner.rest.removeFirst()
            word.add(try braced(&scanner, depth: depth))
        default:
            let name = scanner.name()
            if name.isEmpty {
                word.hasLooseDollar = true
                word.text.append("$")
            } else if let value = variables[name] {
                word.text += try taken(value)
            } else {
                word.addUnset(name)
            }
        }
    }

    private mutating func taken(_ value: String) throws(Problem) -> String {
        limitBytes -= value.utf8.count
        guard limitBytes >= 0 else { throw .tooLong }
        return value
    }

    private mutating func value(of name: String) throws(Problem) -> Outcome {
        guard let value = variables[name] else { return Outcome(unset: [name]) }
        return Outcome(text: try taken(value))
    }

    private mutating func braced(_ scanner: inout Scanner, depth: Int) throws(Problem) -> Outcome {
        let name = scanner.name()
        guard !name.isEmpty else {
            throw Problem(message: "has a ${ without a variable's name; write $$ for a dollar sign")
        }
        var countsEmpty = false
        var sign = scanner.next()
        if sign == ":" {
            countsEmpty = true
            sign = scanner.next()
        }
        if sign == "}", !countsEmpty { return try value(of: name) }
        guard let sign, "-?+".unicodeScalars.contains(sign) else {
            throw Problem(
                message: "has ${\(name)… with neither } nor one of :- - :? ? :+ + after the name; "
                    + "write $$ for a dollar sign")
        }
        guard let word = try scanner.word() else { throw Problem(message: "has a ${ without its }") }
        // The word is expanded only if it is used.
        let value = variables[name].flatMap { countsEmpty && $0.isEmpty ? nil : $0 }
        switch (sign, value) {
        case ("?", nil) where isSurvey: return Outcome(unset: [name])
        case (_, nil) where isSurvey:
            var outcome = sign == "-" ? try expand(word, depth: depth + 1) : Outcome()
            outcome.defaulted.append(ComposeOutline.Variable(name: name, fallback: outcome.text))
            return outcome
        case ("-", nil), ("+", .some): return try expand(word, depth: depth + 1)
        case ("+", nil): return Outcome()
        case (_, let value?): return Outcome(text: try taken(value))
        case (_, nil):
            let word = try expand(word, depth: depth + 1).text
            let reason = word.isEmpty ? "it is not set" + (countsEmpty ? " or empty" : "") : word
            throw Problem(message: "needs the variable \(name): \(reason)", lacksVariable: true)
        }
    }
}
