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
                guard let text = string(&rest) else { return .none }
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

    /// Reads up to and including the closing quote.
    private static func string(_ rest: inout ArraySlice<Unicode.Scalar>) -> String? {
        var text = String.UnicodeScalarView()
        while let scalar = rest.popFirst() {
            switch scalar {
            case "\"": return String(text)
            case "\\":
                guard let escaped = escaped(&rest) else { return nil }
                text.append(escaped)
            case _ where scalar.value < 0x20: return nil
            default: text.append(scalar)
            }
        }
        return nil
    }

    private static func escaped(_ rest: inout ArraySlice<Unicode.Scalar>) -> Unicode.Scalar? {
        switch rest.popFirst() {
        case "\"": "\""
        case "\\": "\\"
        case "/": "/"
        case "b": "\u{8}"
        case "f": "\u{c}"
        case "n": "\n"
        case "r": "\r"
        case "t": "\t"
        case "u": unicode(&rest)
        default: nil
        }
    }

    private static func unicode(_ rest: inout ArraySlice<Unicode.Scalar>) -> Unicode.Scalar? {
        guard let high = unit(&rest) else { return nil }
        guard (0xd800..<0xdc00).contains(high) else { return Unicode.Scalar(high) ?? "\u{fffd}" }
        guard rest.hasPrefix("\\u") else { return "\u{fffd}" }
        rest = rest.dropFirst(2)
        guard let low = unit(&rest) else { return nil }
        guard (0xdc00..<0xe000).contains(low) else { return "\u{fffd}" }
        return Unicode.Scalar(0x10000 + (high - 0xd800) << 10 + (low - 0xdc00))
    }

    private static func unit(_ rest: inout ArraySlice<Unicode.Scalar>) -> UInt32? {
        let digits = rest.prefix(4)
        guard digits.count == 4, digits.allSatisfy(\.properties.isASCIIHexDigit) else { return nil }
        rest = rest.dropFirst(4)
        return UInt32(String(digits), radix: 16)
    }

    /// Formats a command as the image history shows it.
    static func text(of words: [String]) -> String {
        "["
            + words.map { "\"" + $0.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"") + "\"" }
            .joined(separator: " ") + "]"
    }
}
