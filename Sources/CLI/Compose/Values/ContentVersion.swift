import ByteStreams

/// The suffix of a secret's or config's name that identifies its content.
enum ContentVersion {
    /// The first digits of the content's SHA-256.
    static func of(_ content: [UInt8]) -> String {
        let digits = SHA256.hash(content).map { byte in (byte < 16 ? "0" : "") + String(byte, radix: 16) }
        return String(digits.joined().prefix(ComposeLimits.versionDigits))
    }
}
