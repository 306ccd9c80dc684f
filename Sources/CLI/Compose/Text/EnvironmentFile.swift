import Primitives

/// Parses env files as `docker run --env-file` and `env_file` with `format: raw` do: values are literal, including
/// quotes, spaces and dollar signs. For Compose's own format, see ``DotEnvironment``.
public enum EnvironmentFile {
    /// Reads lines `KEY=VALUE` and `KEY`. Empty lines and those that begin with `#` are skipped.
    ///
    /// - Returns: a nil value for a `KEY` alone.
    public static func variables(
        in text: String, file: String
    ) throws(ComposeError) -> [(key: String, value: String?)] {
        var variables: [(key: String, value: String?)] = []
        for (index, line) in lines(text).enumerated() {
            let line = line.drop { $0.isWhitespace }
            if line.isEmpty || line.first == "#" { continue }
            let sign = line.firstIndex(of: "=")
            let key = sign.map { String(line[..<$0]) } ?? String(line.stripped)
            try check(key, at: Place(file: file, line: index + 1, column: 1))
            variables.append((key, sign.map { String(line[line.index(after: $0)...]) }))
        }
        return variables
    }

    /// - Throws: ``ComposeError`` that shows invisible characters. It omits the text after the first whitespace, which
    ///   may be a secret value.
    static func check(_ key: String, at place: Place) throws(ComposeError) {
        let blank = key.firstIndex(where: \.isWhitespace)
        guard key.isEmpty || blank != nil else { return }
        var shown = visible(key)
        if let blank, case let rest = key[key.index(after: blank)...], !rest.isEmpty {
            shown = visible(String(key[...blank])) + "…"
        }
        throw ComposeError("\"\(shown)\" is not a variable's name; write KEY=VALUE", at: place)
    }

    /// Spells out invisible characters: `A<U+00A0>B` for a no-break space, which looks like a normal one.
    private static func visible(_ text: String) -> String {
        var result = ""
        for scalar in text.unicodeScalars {
            if scalar != " ", scalar.properties.isWhitespace || scalar.value < 32 {
                let digits = String(scalar.value, radix: 16, uppercase: true)
                result += "<U+" + String(repeating: "0", count: max(0, 4 - digits.count)) + digits + ">"
            } else {
                result.unicodeScalars.append(scalar)
            }
        }
        return result
    }

    private static func lines(_ text: String) -> [Substring] {
        text.split(omittingEmptySubsequences: false) { ["\n", "\r\n", "\r"].contains($0) }
    }
}
