import Primitives

/// An action of a Go template: `{{ .Node.ID }}`, or `{{- .Node.ID -}}`, which trims the surrounding whitespace.
public struct TemplateAction {
    /// Includes the braces.
    let range: Range<String.Index>
    /// The text between the braces, trimmed.
    public let body: Substring
    /// The text before and after the action, without the whitespace that the action trims.
    public let before: Substring
    public let after: Substring

    /// Parses the first action in the text; nil if there is none or it is not closed.
    public init?(in text: Substring) {
        guard let open = text.firstRange(of: "{{"), let end = TemplateAction.end(of: text[open.upperBound...]) else {
            return nil
        }
        var body = text[open.upperBound..<end]
        var before = text[..<open.lowerBound]
        var after = text[end...].dropFirst(2)
        range = open.lowerBound..<after.startIndex
        if body.first == "-", body.dropFirst().first?.isWhitespace == true {
            body.removeFirst()
            while before.last?.isWhitespace == true { before.removeLast() }
        }
        if body.last == "-", body.dropLast().last?.isWhitespace == true {
            body.removeLast()
            after = after.drop(while: \.isWhitespace)
        }
        self.body = body.stripped
        self.before = before
        self.after = after
    }

    static func all(in text: String) -> [TemplateAction] {
        var all: [TemplateAction] = []
        var rest = text[...]
        while let action = TemplateAction(in: rest) {
            all.append(action)
            rest = rest[action.range.upperBound...]
        }
        return all
    }

    /// Finds the closing `}}`, skipping string literals, which may contain braces.
    private static func end(of text: Substring) -> String.Index? {
        var quote: Character?
        var index = text.startIndex
        while index < text.endIndex {
            let character = text[index]
            if let open = quote {
                if character == "\\", open == "\"" { index = text.index(after: index) }
                if character == open { quote = nil }
            } else if character == "\"" || character == "`" {
                quote = character
            } else if text[index...].hasPrefix("}}") {
                return index
            }
            guard index < text.endIndex else { return nil }
            index = text.index(after: index)
        }
        return nil
    }

    /// The body without any whitespace, which is tolerated inside a name.
    public var name: String { body.filter { !$0.isWhitespace } }

    /// The value of a string literal, or an empty string for a comment; nil for other actions.
    public var constant: String? { body.hasPrefix("/*") ? "" : TemplateAction.text(body) }

    /// The name of the service label in `index .Service.Labels "zone"`.
    var serviceLabel: String? {
        var rest = body
        for word in ["index", ".Service.Labels"] {
            guard rest.hasPrefix(word) else { return nil }
            rest = rest.dropFirst(word.count).drop(while: \.isWhitespace)
        }
        return TemplateAction.text(rest)
    }

    /// Parses a quoted string literal, ignoring surrounding whitespace.
    public static func text(_ part: Substring) -> String? {
        var part = part.stripped
        guard part.count > 1, let quote = part.first, quote == part.last, "\"`".contains(quote) else { return nil }
        part = part.dropFirst().dropLast()
        if quote == "`" { return part.contains("`") ? nil : String(part) }
        var result = ""
        var isEscaped = false
        for character in part {
            if isEscaped {
                result.append(character == "n" ? "\n" : character == "t" ? "\t" : character)
                isEscaped = false
            } else if character == "\"" {
                return nil
            } else if character == "\\" {
                isEscaped = true
            } else {
                result.append(character)
            }
        }
        return isEscaped ? nil : result
    }

    /// Escapes a text for use in a template. It becomes a string literal action only if it is empty, has braces, or
    /// starts or ends with whitespace that a neighboring action could trim. Stored specs have this form.
    static func saying(_ text: String) -> String {
        let hasPlainEnds = text.first?.isWhitespace == false && text.last?.isWhitespace == false
        if hasPlainEnds, !text.contains(where: { "{}".contains($0) }) { return text }
        var action = "{{\""
        for character in text {
            if character == "\\" || character == "\"" { action.append("\\") }
            action.append(character)
        }
        return action + "\"}}"
    }
}

extension String {
    /// Whether the string contains `{{`. Looks for a single brace first, which is faster, because this runs for every
    /// new task.
    var mayBeTemplate: Bool { utf8.contains(UInt8(ascii: "{")) && contains("{{") }

    /// Returns the string with its actions replaced.
    ///
    /// - Parameter fill: returns the replacement, or nil to keep the action.
    public func fillingPlaceholders(_ fill: (TemplateAction) -> String?) -> String {
        var result = ""
        var rest = self[...]
        while let action = TemplateAction(in: rest) {
            if let value = fill(action) {
                result += action.before
                result += value
                rest = action.after
            } else {
                result += rest[..<action.range.upperBound]
                rest = rest[action.range.upperBound...]
            }
        }
        return result + rest
    }
}
