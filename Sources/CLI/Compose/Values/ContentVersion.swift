import Crypto
import Primitives

/// The suffix of a secret's or config's name that identifies its content.
enum ContentVersion {
    /// The first digits of the content's SHA-256.
    static func of(_ content: [UInt8]) -> String {
        String(Hexadecimal.text(of: SHA256.hash(data: content)).prefix(ComposeLimits.versionDigits))
    }
}
