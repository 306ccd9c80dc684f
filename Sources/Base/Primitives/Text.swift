extension StringProtocol {
    /// Without white space at either end.
    public var stripped: SubSequence {
        var text = drop(while: \.isWhitespace)
        while text.last?.isWhitespace == true { text.removeLast() }
        return text
    }
}

extension String {
    /// The components of a path from the root, resolved lexically: `.` is dropped, `..` removes one component, and the
    /// root has no parent.
    public var pathNames: [Substring] {
        var names: [Substring] = []
        for name in split(separator: "/") where name != "." {
            if name == ".." { _ = names.popLast() } else { names.append(name) }
        }
        return names
    }

    /// Percent-encodes everything except letters, digits and `-_.~`, for use in a URL (RFC 3986 §2.3).
    public var percentEncoded: String {
        var encoded = ""
        for byte in utf8 {
            if byte.isLetterOrDigit || "-_.~".utf8.contains(byte) {
                encoded.unicodeScalars.append(Unicode.Scalar(byte))
            } else {
                encoded += "%" + Hexadecimal.text(of: [byte]).uppercased()
            }
        }
        return encoded
    }
}

extension String {
    /// A message of at most that many scalars and an ellipsis. The middle is left out, because the cause is often at the
    /// end.
    public func shortened(toScalars limit: Int) -> String {
        guard unicodeScalars.dropFirst(limit).first != nil else { return self }
        let (start, end) = (unicodeScalars.prefix(limit / 2), unicodeScalars.suffix(limit / 2))
        return String(Substring(start)) + "…" + String(Substring(end))
    }
}
