import Primitives

/// A JSON array of strings, such as `["/bin/sh", "-c"]`: the exec form of instructions.
enum JSONList {
    enum Reading: Hashable {
        /// An array of strings. Text after the array is ignored, as in Docker.
        case texts([String])
        /// An array with elements that are not strings.
        case mixed
        /// Not JSON, such as `[ -e /x ] && make`, which is a shell command.
        case none
    }

    /// Nil for anything except an array of strings.
    static func texts(_ text: ArraySlice<Unicode.Scalar>) -> [String]? {
        if case .texts(let texts) = read(text) { texts } else { nil }
    }

    static func read(_ text: ArraySlice<Unicode.Scalar>) -> Reading {
        var rest = text.trimmedStart
        guard rest.popFirst() == "[" else { return .none }
        rest = rest.trimmedStart
        var texts: [String] = []
        var isMixed = false
        var isFirst = true
        while true {
            if rest.first == "]", isFirst { break }
            isFirst = false
            if rest.first == "\"" {
                rest.removeFirst()
                guard let text = rest.popJSONString(allowsControls: false, loneSurrogate: "\u{fffd}") else {
                    return .none
                }
                texts.append(text)
            } else {
                guard skipOther(&rest) else { return .none }
                isMixed = true
            }
            rest = rest.trimmedStart
            if rest.first == "]" { break }
            guard rest.popFirst() == "," else { return .none }
            rest = rest.trimmedStart
        }
        return isMixed ? .mixed : .texts(texts)
    }

    /// - Returns: whether the skipped element was a number, a Boolean or null.
    private static func skipOther(_ rest: inout ArraySlice<Unicode.Scalar>) -> Bool {
        let word = rest.prefix { $0 != "," && $0 != "]" && !$0.isBlank }
        rest = rest.dropFirst(word.count)
        let text = String(word)
        if ["true", "false", "null"].contains(text) { return true }
        return word.allSatisfy { "0123456789+-.eE".unicodeScalars.contains($0) } && Double(text) != nil
    }

    /// Formats a command as the image history shows it.
    static func text(of words: [String]) -> String {
        "["
            + words.map { "\"" + $0.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"") + "\"" }
            .joined(separator: " ") + "]"
    }
}
