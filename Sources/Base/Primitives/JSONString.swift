extension Collection where Element == Unicode.Scalar, SubSequence == Self {
    /// Reads the rest of a JSON string, up to and including its closing quote. Nil if it is malformed.
    ///
    /// - Parameter loneSurrogate: stands for half of a surrogate pair. If nil, such a string is malformed.
    public mutating func popJSONString(allowsControls: Bool, loneSurrogate: Unicode.Scalar?) -> String? {
        var text = String.UnicodeScalarView()
        while let scalar = popFirst() {
            switch scalar {
            case "\"": return String(text)
            case "\\":
                guard let escaped = popEscape(loneSurrogate) else { return nil }
                text.append(escaped)
            case _ where scalar.value < 0x20 && !allowsControls: return nil
            default: text.append(scalar)
            }
        }
        return nil
    }

    private mutating func popEscape(_ loneSurrogate: Unicode.Scalar?) -> Unicode.Scalar? {
        switch popFirst() {
        case "\"": "\""
        case "\\": "\\"
        case "/": "/"
        case "b": "\u{8}"
        case "f": "\u{c}"
        case "n": "\n"
        case "r": "\r"
        case "t": "\t"
        case "u": popNumbered(loneSurrogate)
        default: nil
        }
    }

    /// Parses the rest of a `\u` escape: `00e9`, or a surrogate pair such as `d83d\udc0b`.
    private mutating func popNumbered(_ loneSurrogate: Unicode.Scalar?) -> Unicode.Scalar? {
        guard let high = popUnit() else { return nil }
        guard (0xd800..<0xdc00).contains(high) else { return Unicode.Scalar(high) ?? loneSurrogate }
        guard starts(with: "\\u".unicodeScalars) else { return loneSurrogate }
        self = dropFirst(2)
        guard let low = popUnit() else { return nil }
        guard (0xdc00..<0xe000).contains(low) else { return loneSurrogate }
        return Unicode.Scalar(0x10000 + (high - 0xd800) << 10 + (low - 0xdc00))
    }

    private mutating func popUnit() -> UInt32? {
        let digits: Self = prefix(4)
        guard digits.count == 4, digits.allSatisfy({ $0.properties.isASCIIHexDigit }) else { return nil }
        self = dropFirst(4)
        return UInt32(String(String.UnicodeScalarView(digits)), radix: 16)
    }
}
