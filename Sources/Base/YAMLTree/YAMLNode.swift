/// A value of a YAML document. An alias is a copy of the node that its anchor names.
package struct YAMLNode {
    package enum Content {
        /// A plain scalar has no quotes and is no block.
        case scalar(String, isPlain: Bool)
        case sequence([YAMLNode])
        case mapping([(key: YAMLNode, value: YAMLNode)])
    }

    /// A position in the text, counted from 1.
    package struct Mark: Hashable {
        package var line: Int
        package var column: Int
    }

    package static let tagPrefix = "tag:yaml.org,2002:"

    package var content: Content
    package var anchor: String?
    /// The tag as written, or that of text for a quoted scalar. Empty otherwise.
    package var tag: String
    package var mark: Mark
    /// The position after its last character.
    package var end = Mark(line: 0, column: 0)
    /// Whether it is a sequence or mapping in brackets.
    package var isFlow = false

    /// The text of a scalar.
    package var text: String? {
        if case .scalar(let text, _) = content { text } else { nil }
    }

    /// Equal for two scalars that are the same key: `a` and `"a"` are, `1` and `"1"` are not.
    var keyIdentity: [String]? {
        text.map { [tag.isEmpty && !Self.isTyped(plain: $0) ? Self.tagPrefix + "str" : tag, $0] }
    }

    private static let typedWords: Set = ["", "~", "<<", "=", "null", "true", "false", "yes", "no", "on", "off"]

    /// Whether YAML 1.1 may read a plain scalar as something other than text.
    private static func isTyped(plain text: String) -> Bool {
        let unsigned = text.drop { "+-.".contains($0) }.lowercased()
        return typedWords.contains(text.lowercased()) || unsigned.first?.isNumber == true
            || text.contains(".") && ["inf", "nan"].contains(unsigned)
    }
}
