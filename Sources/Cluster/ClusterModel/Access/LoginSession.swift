public import Primitives

/// One browser's login at the dashboard. It is stored, so any manager continues it, also after a restart.
public struct LoginSession: Hashable, Sendable {
    /// A session that is not ``isLasting`` ends after this time without a use.
    public static let idleTime: Duration = .seconds(3600)

    /// Random, and not 0.
    public var id: UInt64
    /// SHA-256 of the browser's secret.
    public var digest: [UInt8]
    public var beganAt: Timestamp
    /// Lags behind the latest request by some minutes, to save writes.
    public var usedAt: Timestamp
    public var expiresAt: Timestamp
    /// Whether the person has chosen to stay logged in.
    public var isLasting = false
    /// The address of the login, and the browser's name, such as "Firefox on Linux".
    public var address = ""
    public var client = ""

    public init(id: UInt64, digest: [UInt8], beganAt: Timestamp, expiresAt: Timestamp) {
        self.id = id
        self.digest = digest
        self.beganAt = beganAt
        usedAt = beganAt
        self.expiresAt = expiresAt
    }

    public func isOpen(at now: Timestamp) -> Bool { now < expiresAt && (isLasting || now < usedAt + Self.idleTime) }
}

extension LoginSession: StructMessage {
    public static let blank = LoginSession(id: 0, digest: [], beganAt: .zero, expiresAt: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "digest", &digest)
        try coder.field(3, "began_at", &beganAt)
        try coder.field(4, "used_at", &usedAt)
        try coder.field(5, "expires_at", &expiresAt)
        try coder.field(6, "is_lasting", &isLasting)
        try coder.field(7, "address", &address)
        try coder.field(8, "client", &client)
    }
}
