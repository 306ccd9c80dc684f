public import Primitives

extension UnlockKey: CustomStringConvertible {
    private static let prefix = "SWMKEY-1-"

    /// `SWMKEY-1-` and the bytes in base64 without padding (RFC 4648 §4), as Docker writes it.
    public var description: String {
        UnlockKey.prefix + Base64.encode(bytes).prefix { $0 != "=" }
    }

    /// - Throws: ``Failure`` `invalidArgument` saying what is wrong, without repeating the key.
    public init(parsing text: String) throws(Failure) {
        guard text.hasPrefix("SWMKEY-") else {
            throw Failure(
                .invalidArgument,
                "this is not an unlock key: it begins with SWMKEY-1-; \(Remedy.showUnlockKey) prints it"
            )
        }
        guard text.hasPrefix(UnlockKey.prefix) else {
            throw Failure(
                .invalidArgument,
                "unlock key of another version than 1, which this swarmd reads: upgrade it on this node")
        }
        // A key has one spelling: no padding, no digits of URLs, and zeros in the unused bits of the last digit.
        let bytes: [UInt8] = Base64.decode(String(text.dropFirst(UnlockKey.prefix.count))) ?? []
        guard let key = UnlockKey(bytes: bytes), key.description == text else {
            throw Failure(.invalidArgument, "the unlock key is truncated or damaged: copy the whole line")
        }
        self = key
    }
}
