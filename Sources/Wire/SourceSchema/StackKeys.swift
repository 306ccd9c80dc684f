// swift-format-ignore-file: AlwaysUseLowerCamelCase
/// The answer of `POST /stacks/{name}/key`.
public struct PublicStackKey: Codable, Hashable, Sendable {
    /// `age1…`
    public var Recipient: String

    public init(Recipient: String) { self.Recipient = Recipient }
}

/// The body of `POST /stacks/{name}/key/unwrap`.
public struct UnwrapRequest: Codable, Hashable, Sendable {
    /// The data key of one SOPS file as an armored age file, by recipient.
    public var WrappedKeys: [String: String]

    public init(WrappedKeys: [String: String]) { self.WrappedKeys = WrappedKeys }
}

public struct UnwrapAnswer: Codable, Hashable, Sendable {
    /// The stack's public key; nil if it has none yet.
    public var Recipient: String?
    /// In base64; nil if the stack is no recipient.
    public var DataKey: String?

    public init(Recipient: String? = nil, DataKey: String? = nil) {
        self.Recipient = Recipient
        self.DataKey = DataKey
    }
}
