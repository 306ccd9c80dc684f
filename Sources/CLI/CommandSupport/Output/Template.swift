package import DockerSchema
import StackClient
import SwarmClient

/// The subset of Go templates commonly used with Docker's commands: fields, variables, `range`, `if`, `with`, and the
/// functions in ``TemplateFunctions``.
package struct Template: Sendable {
    indirect enum Node: Hashable, Sendable {
        case literal(String)
        case value(Expression)
        case variable(Binding, Expression)
        /// The binding names the variable for the element, or those for the key and the element.
        case each(Expression, Binding, [Node], otherwise: [Node])
        case condition(Expression, Binding, [Node], otherwise: [Node])
        case with(Expression, Binding, [Node], otherwise: [Node])
    }

    /// The variables before `:=` or `=`; none if the action has neither.
    struct Binding: Hashable, Sendable {
        var names: [String] = []
        /// `:=` declares variables that last until the block's `end`; `=` assigns to existing ones.
        var isDeclaration = true
    }

    indirect enum Expression: Hashable, Sendable {
        /// `.`
        case current
        case variable(String)
        case path(Expression, [String])
        case constant(JSONValue)
        case call(String, [Expression])
        /// A function's name, before its arguments are known.
        case function(String)
    }

    /// The current value and the variables at a point in the template.
    private struct Scope {
        var current: JSONValue
        /// A stack: later variables shadow earlier ones of the same name.
        var variables: [(name: String, value: JSONValue)]
        /// Whether a field that the value does not have is an error, or prints as `<no value>`.
        var isStrict: Bool
        var escape: (String) -> String

        /// Gives the values to the binding's names, in order. Assigning to an unknown variable declares it.
        mutating func bind(_ binding: Binding, to values: [JSONValue]) {
            for (name, value) in zip(binding.names, values) {
                if !binding.isDeclaration, let index = variables.lastIndex(where: { $0.name == name }) {
                    variables[index].value = value
                } else {
                    variables.append((name: name, value: value))
                }
            }
        }
    }

    let nodes: [Node]

    /// - Throws: ``CommandFailure`` for a syntax error.
    package init(_ text: String) throws {
        var parser = TemplateParser(TemplateParser.unescape(text))
        nodes = try parser.parseAll()
    }

    /// Escapes values for a terminal. In a pipe they stay exact, because programs read them.
    static func usualEscape(_ text: String) -> String { Console.isTerminal ? TerminalText.lines(text) : text }

    /// - Parameters:
    ///   - strict: whether a field that the value does not have is an error, or prints as `<no value>`.
    ///   - escape: applied to each printed value, but not to the template's own text.
    package func render(
        _ value: JSONValue, strict: Bool = false, escape: @escaping (String) -> String = Template.usualEscape
    ) throws -> String {
        var scope = Scope(current: value, variables: [(name: "$", value: value)], isStrict: strict, escape: escape)
        return try Template.render(nodes, &scope)
    }

    /// The fields that are printed, in order; the headings of a table.
    package var fields: [String] {
        func fields(_ expression: Expression) -> [String] {
            switch expression {
            case .path(_, let path): path.last.map { [$0] } ?? []
            case .call(_, let arguments): arguments.flatMap(fields)
            case .current, .variable, .constant, .function: []
            }
        }
        return nodes.flatMap { node in
            if case .value(let expression) = node { return fields(expression) }
            return []
        }
    }

    /// Returns a table's heading: the template with each expression replaced by the titles of its fields.
    func heading(_ title: (String) -> String) -> String {
        nodes.map { node in
            switch node {
            case .literal(let text): text
            case .value(let expression):
                Template(nodes: [.value(expression)]).fields.map(title).joined(separator: " ")
            case .variable, .each, .condition, .with: ""
            }
        }.joined()
    }

    private init(nodes: [Node]) { self.nodes = nodes }

    private static func render(_ nodes: [Node], _ scope: inout Scope) throws -> String {
        var result = ""
        for node in nodes { result += try render(node, &scope) }
        return result
    }

    private static func render(_ node: Node, _ scope: inout Scope) throws -> String {
        switch node {
        case .literal(let text): return text
        case .value(let expression): return text(of: try escaped(expression, scope))
        case .variable(let binding, let expression):
            let value = try evaluate(expression, scope)
            scope.bind(binding, to: [value])
            return ""
        case .condition(let expression, let binding, let then, let otherwise):
            let value = try evaluate(expression, scope)
            return try block(value.isTrue ? then : otherwise, current: scope.current, binding, [value], &scope)
        case .with(let expression, let binding, let then, let otherwise):
            let value = try evaluate(expression, scope)
            guard value.isTrue else { return try block(otherwise, current: scope.current, binding, [value], &scope) }
            return try block(then, current: value, binding, [value], &scope)
        case .each(let expression, let binding, let body, let otherwise):
            return try each(try evaluate(expression, scope), binding, body, otherwise, &scope)
        }
    }

    /// Renders the body of a block. Its declarations end with it; its assignments to outer variables persist.
    private static func block(
        _ nodes: [Node], current: JSONValue, _ binding: Binding, _ values: [JSONValue], _ scope: inout Scope
    ) throws -> String {
        var inner = scope
        inner.current = current
        inner.bind(binding, to: values)
        let result = try render(nodes, &inner)
        let outerCount = scope.variables.count
        scope.variables = Array(inner.variables.prefix(outerCount))
        return result
    }

    private static func each(
        _ list: JSONValue, _ binding: Binding, _ body: [Node], _ otherwise: [Node], _ scope: inout Scope
    ) throws -> String {
        let items: [(key: JSONValue, value: JSONValue)] =
            switch list {
            case .array(let items): items.enumerated().map { (.integer(Int64($0)), $1) }
            case .object(let members): members.sorted { $0.key < $1.key }.map { (.string($0.key), $0.value) }
            default: []
            }
        if items.isEmpty { return try block(otherwise, current: scope.current, Binding(), [], &scope) }
        var result = ""
        for item in items {
            let values = binding.names.count > 1 ? [item.key, item.value] : [item.value]
            result += try block(body, current: item.value, binding, values, &scope)
        }
        return result
    }

    /// Evaluates an expression for output. Values are escaped, but not the constants that format or separate them.
    private static func escaped(_ expression: Expression, _ scope: Scope) throws -> JSONValue {
        func escape(_ value: JSONValue) -> JSONValue {
            switch value {
            case .array(let items): .array(items.map(escape))
            case .string, .object: .string(scope.escape(text(of: value)))
            default: value
            }
        }
        switch expression {
        case .constant, .function: return try evaluate(expression, scope)
        case .call(let name, let arguments) where ["join", "print", "printf", "println"].contains(name):
            return try TemplateFunctions.call(name, try arguments.map { try escaped($0, scope) })
        default: return escape(try evaluate(expression, scope))
        }
    }

    private static func evaluate(_ expression: Expression, _ scope: Scope) throws -> JSONValue {
        switch expression {
        case .current: return scope.current
        case .constant(let value): return value
        case .variable(let name):
            guard let variable = scope.variables.last(where: { $0.name == name }) else {
                throw CommandFailure("template: there is no \(name)")
            }
            return variable.value
        case .path(let start, let path):
            var current = try evaluate(start, scope)
            for name in path {
                guard let next = current[name] else {
                    if scope.isStrict { throw CommandFailure("template: there is no field .\(name)") }
                    return .null
                }
                current = next
            }
            return current
        case .function(let name): return try TemplateFunctions.call(name, [])
        case .call(let name, let arguments):
            return try TemplateFunctions.call(name, try arguments.map { try evaluate($0, scope) })
        }
    }

    /// Formats a value as Go does.
    package static func text(of value: JSONValue) -> String {
        switch value {
        case .null: "<no value>"
        case .bool(let value): String(value)
        case .integer(let value): String(value)
        case .number(let value): String(value)
        case .string(let value): value
        case .array(let items): "[" + items.map(text).joined(separator: " ") + "]"
        case .object(let members):
            "map["
                + members.sorted { $0.key < $1.key }.map { "\($0.key):\(text(of: $0.value))" }
                .joined(separator: " ") + "]"
        }
    }
}

extension JSONValue {
    /// Go's truthiness: everything except null, false, zero and empty values.
    var isTrue: Bool {
        switch self {
        case .null: false
        case .bool(let value): value
        case .integer(let value): value != 0
        case .number(let value): value != 0
        case .string(let value): !value.isEmpty
        case .array(let items): !items.isEmpty
        case .object(let members): !members.isEmpty
        }
    }
}
