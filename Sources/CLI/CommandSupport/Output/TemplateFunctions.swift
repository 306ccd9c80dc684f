import DockerSchema
import FoundationEssentials
import SwarmClient

/// The template functions: Go's built-in ones and those that Docker adds.
enum TemplateFunctions {
    static func call(_ name: String, _ arguments: [JSONValue]) throws -> JSONValue {
        guard let first = arguments.first else {
            if name == "println" { return .string("\n") }
            throw CommandFailure(
                "template: \(isKnown(name) ? "\(name) needs a value" : "function \"\(name)\" is not known")")
        }
        if let result = texts(name, first, arguments) ?? comparison(name, first, arguments.dropFirst()) {
            return result
        }
        switch name {
        case "json": return .string(try DockerJSON.text(first))
        case "print": return .string(arguments.map(Template.text).joined())
        case "printf": return .string(try formatted(Template.text(of: first), arguments.dropFirst()))
        case "len":
            switch first {
            case .array(let items): return .integer(Int64(items.count))
            case .object(let members): return .integer(Int64(members.count))
            default: return .integer(Int64(Template.text(of: first).utf8.count))
            }
        case "index": return arguments.dropFirst().reduce(first, element)
        case "slice":
            let bounds = arguments.dropFirst().map { value in
                if case .integer(let index) = value { Int(index) } else { 0 }
            }
            return part(of: first, from: bounds.first ?? 0, to: bounds.dropFirst().first)
        default: throw CommandFailure("template: function \"\(name)\" is not known")
        }
    }

    private static func isKnown(_ name: String) -> Bool {
        [
            "json", "print", "printf", "len", "index", "slice", "upper", "lower", "title", "join", "split", "truncate",
            "pad", "eq", "ne", "lt", "le", "gt", "ge", "and", "or", "not",
        ].contains(name)
    }

    private static func texts(_ name: String, _ first: JSONValue, _ arguments: [JSONValue]) -> JSONValue? {
        let text = Template.text(of: first)
        let rest = arguments.dropFirst()
        func number(_ index: Int) -> Int {
            guard arguments.indices.contains(index), case .integer(let number) = arguments[index] else { return 0 }
            return max(0, Int(number))
        }
        switch name {
        case "upper": return .string(text.uppercased())
        case "lower": return .string(text.lowercased())
        case "title": return .string(text.capitalized)
        case "println": return .string(arguments.map(Template.text).joined(separator: " ") + "\n")
        case "truncate": return .string(String(text.prefix(number(1))))
        case "pad":
            let blanks = (String(repeating: " ", count: number(1)), String(repeating: " ", count: number(2)))
            return .string(text.isEmpty ? text : blanks.0 + text + blanks.1)
        case "split":
            let separator = rest.first.map(Template.text) ?? ""
            return .array(text.components(separatedBy: separator).map(JSONValue.string))
        case "join":
            // In a pipeline, the list is the last argument.
            let lists = arguments.compactMap { value in if case .array(let items) = value { items } else { nil } }
            guard let items = lists.first else { return first }
            let separator = arguments.first { if case .array = $0 { false } else { true } }.map(Template.text) ?? ""
            return .string(items.map(Template.text).joined(separator: separator))
        default: return nil
        }
    }

    private static func comparison(_ name: String, _ first: JSONValue, _ rest: ArraySlice<JSONValue>) -> JSONValue? {
        func order(_ other: JSONValue) -> Int {
            let (a, b) = (Template.text(of: first), Template.text(of: other))
            if let left = Double(a), let right = Double(b) { return left < right ? -1 : left > right ? 1 : 0 }
            return a < b ? -1 : a > b ? 1 : 0
        }
        switch name {
        case "eq": return .bool(rest.contains { order($0) == 0 })
        case "ne": return .bool(rest.allSatisfy { order($0) != 0 })
        case "lt": return .bool(rest.allSatisfy { order($0) < 0 })
        case "le": return .bool(rest.allSatisfy { order($0) <= 0 })
        case "gt": return .bool(rest.allSatisfy { order($0) > 0 })
        case "ge": return .bool(rest.allSatisfy { order($0) >= 0 })
        case "not": return .bool(!first.isTrue)
        case "and": return ([first] + rest).first { !$0.isTrue } ?? rest.last ?? first
        case "or": return ([first] + rest).first(where: \.isTrue) ?? rest.last ?? first
        default: return nil
        }
    }

    private static func element(_ value: JSONValue, _ key: JSONValue) -> JSONValue {
        if case .array(let items) = value, case .integer(let index) = key {
            return items.indices.contains(Int(index)) ? items[Int(index)] : .null
        }
        return value[Template.text(of: key)] ?? .null
    }

    private static func part(of value: JSONValue, from start: Int, to end: Int?) -> JSONValue {
        if case .array(let items) = value {
            return .array(Array(items.prefix(end ?? items.count).dropFirst(start)))
        }
        let text = Template.text(of: value)
        return .string(String(text.prefix(end ?? text.count).dropFirst(start)))
    }

    /// `%s`, `%v`, `%d`, `%q`, `%t`, `%x` and `%f`, with `-`, `0`, a width and decimals.
    private static func formatted(_ format: String, _ arguments: ArraySlice<JSONValue>) throws -> String {
        var (result, rest, arguments) = ("", format[...], arguments)
        while let percent = rest.firstIndex(of: "%") {
            result += rest[..<percent]
            rest = rest[rest.index(after: percent)...]
            let modifiers = rest.prefix { "-+0123456789.".contains($0) }
            rest = rest[modifiers.endIndex...]
            guard let verb = rest.popFirst() else { throw CommandFailure("template: \"\(format)\" ends with a %") }
            if verb == "%" {
                result += "%"
                continue
            }
            guard let value = arguments.popFirst() else {
                throw CommandFailure("template: \"\(format)\" needs more values")
            }
            let text = Template.text(of: value)
            switch verb {
            case "s", "v", "d", "t": result += padded(text, modifiers)
            case "q": result += padded("\"\(text)\"", modifiers)
            case "x": result += padded(Int64(text).map { String($0, radix: 16) } ?? text, modifiers)
            case "f": result += (Double(text) ?? 0).decimalText(modifiers)
            default: throw CommandFailure("template: %\(verb) is not known")
            }
        }
        return result + rest
    }

    private static func padded(_ text: String, _ modifiers: Substring) -> String {
        let parts = modifiers.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
        let text = parts.count > 1 ? String(text.prefix(Int(parts[1]) ?? 0)) : text
        let flags = parts.first ?? ""
        let width = Int(flags.drop { "-+0".contains($0) }) ?? 0
        let missing = String(repeating: flags.hasPrefix("0") ? "0" : " ", count: max(0, width - text.count))
        return flags.hasPrefix("-") ? text + missing : missing + text
    }
}
