import DockerSchema
import SwarmClient

/// Reads a template's text into nodes.
struct TemplateParser {
    private enum Ending: Hashable { case end, otherwise([TemplateLexer.Token]), input }
    private var rest: Substring

    init(_ text: String) { rest = text[...] }

    mutating func parseAll() throws -> [Template.Node] {
        let (nodes, ending) = try parseNodes()
        guard ending == .input else { throw CommandFailure("template: {{end}} or {{else}} without a beginning") }
        return nodes
    }

    /// Expands the escapes for tab and newline, which shells pass on literally.
    static func unescape(_ text: String) -> String {
        text.replacing("\\t", with: "\t").replacing("\\n", with: "\n")
    }

    private mutating func parseNodes() throws -> ([Template.Node], Ending) {
        var nodes: [Template.Node] = []
        while let range = rest.firstRange(of: "{{") {
            var literal = rest[..<range.lowerBound]
            rest = rest[range.upperBound...]
            if rest.hasPrefix("- ") {
                while literal.last?.isWhitespace == true { literal.removeLast() }
                rest = rest.dropFirst()
            }
            if !literal.isEmpty { nodes.append(.literal(String(literal))) }
            guard let action = try takeAction() else { continue }
            switch action.first {
            case .word("end"): return (nodes, .end)
            case .word("else"): return (nodes, .otherwise(Array(action.dropFirst())))
            case .word("range"), .word("if"), .word("with"): nodes.append(try block(action))
            default: nodes.append(try TemplateParser.statement(action))
            }
        }
        if !rest.isEmpty { nodes.append(.literal(String(rest))) }
        rest = ""
        return (nodes, .input)
    }

    /// Returns the tokens between the braces; nil for a comment.
    private mutating func takeAction() throws -> [TemplateLexer.Token]? {
        guard let close = rest.firstRange(of: "}}") else { throw CommandFailure("template: {{ without }}") }
        var text = rest[..<close.lowerBound]
        rest = rest[close.upperBound...]
        if text.hasSuffix(" -") {
            text = text.dropLast(2)
            rest = rest.drop(while: \.isWhitespace)
        }
        if text.drop(while: \.isWhitespace).hasPrefix("/*") { return nil }
        return try TemplateLexer.tokens(text)
    }

    /// Parses a `range`, `if` or `with` up to its `end`.
    private mutating func block(_ action: [TemplateLexer.Token]) throws -> Template.Node {
        let (binding, tokens) = TemplateParser.variables(action.dropFirst())
        let expression = try TemplateParser.expression(tokens)
        let (body, otherwise) = try parseBlock()
        switch action.first {
        case .word("range"): return .each(expression, binding, body, otherwise: otherwise)
        case .word("with"): return .with(expression, binding, body, otherwise: otherwise)
        default: return .condition(expression, binding, body, otherwise: otherwise)
        }
    }

    private mutating func parseBlock() throws -> ([Template.Node], [Template.Node]) {
        let (body, ending) = try parseNodes()
        switch ending {
        case .input: throw CommandFailure("template: {{end}} is missing")
        case .end: return (body, [])
        // `{{else if …}}` shares the `end` of the enclosing block.
        case .otherwise(let next) where !next.isEmpty: return (body, [try block(next)])
        case .otherwise: break
        }
        let (otherwise, last) = try parseNodes()
        guard last == .end else { throw CommandFailure("template: {{end}} is missing") }
        return (body, otherwise)
    }

    private static func statement(_ action: [TemplateLexer.Token]) throws -> Template.Node {
        let (binding, tokens) = variables(action[...])
        let expression = try expression(tokens)
        return binding.names.isEmpty ? .value(expression) : .variable(binding, expression)
    }

    /// Splits off `$key, $value :=` or `$name =`.
    private static func variables(
        _ tokens: ArraySlice<TemplateLexer.Token>
    ) -> (Template.Binding, ArraySlice<TemplateLexer.Token>) {
        guard let sign = tokens.firstIndex(where: { $0 == .word(":=") || $0 == .word("=") }) else {
            return (Template.Binding(), tokens)
        }
        let names = tokens[..<sign].compactMap { token -> String? in
            guard case .word(let name) = token, name.hasPrefix("$") else { return nil }
            return name
        }
        return (Template.Binding(names: names, isDeclaration: tokens[sign] == .word(":=")), tokens[(sign + 1)...])
    }

    /// `F A B | G C` is `G(C, F(A, B))`.
    private static func expression(_ tokens: ArraySlice<TemplateLexer.Token>) throws -> Template.Expression {
        var result: Template.Expression?
        var depth = 0
        let stages = tokens.split(omittingEmptySubsequences: false) { token in
            depth += token == .open ? 1 : token == .close ? -1 : 0
            return token == .pipe && depth == 0
        }
        for stage in stages {
            var stage = stage
            guard let head = try operand(&stage) else { throw CommandFailure("template: {{}} is empty") }
            var arguments: [Template.Expression] = []
            while let argument = try operand(&stage) { arguments.append(argument) }
            arguments += result.map { [$0] } ?? []
            if case .function(let name) = head {
                result = .call(name, arguments)
            } else {
                // `.Label "KEY"`: a field with an argument is an index operation.
                result = arguments.isEmpty ? head : .call("index", [head] + arguments)
            }
        }
        guard let result else { throw CommandFailure("template: {{}} is empty") }
        return result
    }

    /// Parses one value: a literal, a field, a variable, or a parenthesized expression optionally followed by fields.
    private static func operand(_ tokens: inout ArraySlice<TemplateLexer.Token>) throws -> Template.Expression? {
        guard let token = tokens.popFirst() else { return nil }
        switch token {
        case .text(let text): return .constant(.string(text))
        case .pipe: return nil
        case .close: throw CommandFailure("template: ) without (")
        case .open:
            var depth = 1
            let end = tokens.firstIndex { token in
                depth += token == .open ? 1 : token == .close ? -1 : 0
                return depth == 0
            }
            guard let end else { throw CommandFailure("template: ( without )") }
            let inner = try expression(tokens[..<end])
            tokens = tokens[(end + 1)...]
            guard case .field(let path) = tokens.first else { return inner }
            tokens.removeFirst()
            return .path(inner, path)
        case .field(let path): return .path(.current, path)
        case .word(let word): return try named(word)
        }
    }

    private static func named(_ word: String) throws -> Template.Expression {
        if word == "." { return .current }
        if word.hasPrefix("$") || word.hasPrefix(".") {
            let parts = word.split(separator: ".").map(String.init)
            let start: Template.Expression = word.hasPrefix("$") ? .variable(parts[0]) : .current
            let path = word.hasPrefix("$") ? Array(parts.dropFirst()) : parts
            return path.isEmpty ? start : .path(start, path)
        }
        if let number = Int64(word) { return .constant(.integer(number)) }
        if let number = Double(word) { return .constant(.number(number)) }
        switch word {
        case "true", "false": return .constant(.bool(word == "true"))
        case "nil": return .constant(.null)
        default: return .function(word)
        }
    }
}

/// Splits a template action into tokens.
enum TemplateLexer {
    enum Token: Hashable {
        case word(String)
        case text(String)
        /// `.A.B` after a closing parenthesis.
        case field([String])
        case pipe, open, close
    }

    static func tokens(_ text: Substring) throws -> [Token] {
        var tokens: [Token] = []
        var rest = text
        while let character = rest.first {
            switch character {
            case " ", "\t", "\n", ",": rest.removeFirst()
            case "|": tokens.append(take(&rest, .pipe))
            case "(": tokens.append(take(&rest, .open))
            case ")": tokens.append(take(&rest, .close))
            case "\"", "`": tokens.append(.text(try quoted(&rest)))
            default:
                let word = rest.prefix { !" \t\n|\"`(),".contains($0) }
                rest = rest[word.endIndex...]
                let isBehind = tokens.last == .close && word.hasPrefix(".") && text[..<word.startIndex].last == ")"
                tokens.append(isBehind ? .field(word.split(separator: ".").map(String.init)) : .word(String(word)))
            }
        }
        return tokens
    }

    private static func take(_ rest: inout Substring, _ token: Token) -> Token {
        rest.removeFirst()
        return token
    }

    private static func quoted(_ rest: inout Substring) throws -> String {
        let quote = rest.removeFirst()
        var text = ""
        while let character = rest.popFirst() {
            if character == quote { return text }
            guard character == "\\", quote == "\"", let escaped = rest.popFirst() else {
                text.append(character)
                continue
            }
            text.append(["n": "\n", "t": "\t", "r": "\r"][escaped] ?? escaped)
        }
        throw CommandFailure("template: a text has no end: \(text)")
    }
}
