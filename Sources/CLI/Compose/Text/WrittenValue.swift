/// Single values of a compose text, for programs that rewrite one.
package enum WrittenValue {
    /// A YAML scalar. Its dollar signs stay, so variables are still replaced.
    package static func quoted(_ text: String) -> String { Element.quotedKey(text) }

    /// Nil for a text that the loader refuses.
    package static func interpolated(_ text: String, _ variables: [String: String]) -> String? {
        try? Interpolation(variables: variables).apply(to: text).text
    }
}
