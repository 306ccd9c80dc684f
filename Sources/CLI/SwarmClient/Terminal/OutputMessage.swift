/// A request's message to its user, for a reader that is no terminal.
package struct OutputMessage: Codable, Hashable, Sendable {
    package enum Kind: String, Codable, Sendable {
        case result
        case note
        case warning
    }

    package var kind: Kind
    /// Without a prefix such as `WARNING:`.
    package var text: String
}
