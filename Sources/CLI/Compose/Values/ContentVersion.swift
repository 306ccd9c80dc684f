import Crypto
import Primitives

/// The suffix of a secret's or config's name that identifies its content.
package enum ContentVersion {
    /// The first digits of the content's SHA-256.
    static func of(_ content: [UInt8]) -> String {
        String(Hexadecimal.text(of: SHA256.hash(data: content)).prefix(ComposeLimits.versionDigits))
    }

    /// A template gets a different version than the same bytes as plain content. Empty content has nothing to hide, and
    /// gets no salt, so that its version is known.
    static func of(_ content: [UInt8], salt: [UInt8], isTemplate: Bool) -> String {
        let mark: [UInt8] = isTemplate ? Array("template ".utf8) : []
        return of(content.isEmpty ? mark : salt + mark + content)
    }

    package static func isOfEmptyContent(_ version: String) -> Bool {
        [false, true].contains { of([], salt: [], isTemplate: $0) == version }
    }
}
