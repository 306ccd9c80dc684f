/// Carries variables through the merging of files without replacing them.
///
/// Merging splits values at `:`, `=` and `/`, and printing doubles `$`. So these characters of a variable are replaced
/// by characters for private use, and restored in the printed text.
enum KeptVariables {
    /// The first character of a masked variable.
    static let start: Character = "\u{10fff0}"

    private static let masks: [Unicode.Scalar: Unicode.Scalar] = [
        "$": "\u{10fff0}", ":": "\u{10fff1}", "=": "\u{10fff2}", "/": "\u{10fff3}",
    ]
    private static let originals = Dictionary(uniqueKeysWithValues: masks.map { ($0.value, $0.key) })

    /// Whether the setting chooses what is merged, so that its variables must be replaced. It is never printed.
    static func isNeededForMerging(_ path: String) -> Bool {
        let keys = path.split(separator: ".", maxSplits: 3)
        return keys.first == "include"
            || keys.count > 2 && keys[0] == "services" && ["extends", "profiles"].contains(keys[2])
    }

    static func masked(_ text: String, at place: Place) throws(ComposeError) -> String {
        var result = String.UnicodeScalarView()
        var depth = 0
        var isAfterDollar = false
        for scalar in text.unicodeScalars {
            guard originals[scalar] == nil else {
                throw ComposeError("--skip-interpolation cannot print the characters U+10FFF0 to U+10FFF3", at: place)
            }
            if scalar == "{", isAfterDollar { depth += 1 } else if scalar == "}", depth > 0 { depth -= 1 }
            isAfterDollar = scalar == "$" && !isAfterDollar
            result.append(scalar == "$" || depth > 0 ? masks[scalar] ?? scalar : scalar)
        }
        return String(result)
    }

    static func restored(_ text: String) -> String {
        String(String.UnicodeScalarView(text.unicodeScalars.lazy.map { originals[$0] ?? $0 }))
    }
}
