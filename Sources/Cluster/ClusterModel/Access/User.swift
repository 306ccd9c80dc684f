public import Primitives

public enum UserTag: Sendable {}
public typealias UserID = Identifier<UserTag>

/// A person or program that calls the API under a name of its own.
public struct User: Hashable, Sendable {
    public var id: UserID
    public var meta = Meta()
    /// Unique among users.
    public var name: String
    public var isAdministrator = false
    /// Patterns of stack names; empty for an administrator.
    public var deploy: [String] = []
    public var view: [String] = []
    /// Nil if the user never expires.
    public var expiresAt: Timestamp?
    /// Oldest first.
    public var keys: [UserKey] = []
    /// Enrols one certificate.
    public var invitation: OneTimeSecret?
    public var login: PersonalLogin?
    /// Sets the password once, and so replaces ``login``.
    public var link: OneTimeSecret?
    /// The browsers that are logged in. Oldest first.
    public var sessions: [LoginSession] = []
    public var provider: ProviderAccount?

    public init(id: UserID, name: String) {
        self.id = id
        self.name = name
    }
}

extension User: StructMessage {
    public static let blank = User(id: UserID(value: 0), name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "name", &name)
        try coder.field(4, "is_administrator", &isAdministrator)
        try coder.list(5, "deploy", &deploy)
        try coder.list(6, "view", &view)
        try coder.field(7, "expires_at", &expiresAt)
        try coder.list(8, "keys", &keys)
        try coder.field(9, "invitation", &invitation)
        try coder.field(11, "login", &login)
        try coder.field(12, "link", &link)
        try coder.list(13, "sessions", &sessions)
        coder.isNew(if: !sessions.isEmpty)
        try coder.field(14, "provider", &provider)
    }
}

/// The password with which a user logs in at a dashboard.
public struct PersonalLogin: Hashable, Sendable {
    /// After this many ``wrongCodes``, only known browsers log in.
    public static let lockingCodes: UInt64 = 10

    /// Argon2id, in the text form that names its salt and costs.
    public var passwordHash: String
    /// Signs the tokens of the browsers that have logged in.
    public var browserKey: [UInt8]
    /// Random, and replaced with each change of the password or the second factor, which ends the older sessions.
    public var stamp: UInt64
    /// The session that made that change, and goes on.
    public var changedBy: UInt64 = 0
    /// The key of the second factor (RFC 6238); empty without one.
    public var factorKey: [UInt8] = []
    /// The time step of the last accepted code. Only later ones are accepted.
    public var usedStep: UInt64 = 0
    public var lastUsedAt = Timestamp.zero
    /// Wrong codes in a row after the right password, the time of the first, and the origin of the last.
    public var wrongCodes: UInt64 = 0
    public var wrongSince = Timestamp.zero
    public var wrongOrigin = ""
    /// SHA-256 of each unused recovery code, which replaces a code of the second factor once.
    public var recoveryCodes: [[UInt8]] = []

    public init(passwordHash: String, browserKey: [UInt8], stamp: UInt64) {
        self.passwordHash = passwordHash
        self.browserKey = browserKey
        self.stamp = stamp
    }

    public var isLocked: Bool { wrongCodes >= Self.lockingCodes }
}

extension PersonalLogin: StructMessage {
    public static let blank = PersonalLogin(passwordHash: "", browserKey: [], stamp: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "password_hash", &passwordHash)
        try coder.field(2, "browser_key", &browserKey)
        try coder.field(3, "stamp", &stamp)
        try coder.field(4, "changed_by", &changedBy)
        try coder.field(5, "factor_key", &factorKey)
        try coder.field(6, "used_step", &usedStep)
        try coder.field(7, "last_used_at", &lastUsedAt)
        try coder.field(8, "wrong_codes", &wrongCodes)
        try coder.field(9, "wrong_since", &wrongSince)
        try coder.field(10, "wrong_origin", &wrongOrigin)
        try coder.list(11, "recovery_codes", &recoveryCodes)
        coder.isNew(if: wrongCodes > 0 || !recoveryCodes.isEmpty)
    }
}

/// A public key with which a user proves its identity.
public struct UserKey: Hashable, Sendable {
    /// SHA-256 of a certificate's SubjectPublicKeyInfo, or of an SSH key's binary form.
    public var digest: [UInt8]
    /// Such as `ssh-ed25519`; empty for the key of a certificate.
    public var sshType: String
    /// Tells people which key this is.
    public var comment: String
    public var addedAt: Timestamp

    public init(digest: [UInt8], sshType: String = "", comment: String = "", addedAt: Timestamp = .zero) {
        self.digest = digest
        self.sshType = sshType
        self.comment = comment
        self.addedAt = addedAt
    }
}

extension UserKey: StructMessage {
    public static let blank = UserKey(digest: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "digest", &digest)
        try coder.field(2, "ssh_type", &sshType)
        try coder.field(3, "comment", &comment)
        try coder.field(4, "added_at", &addedAt)
    }
}

/// An invitation or a link. Using it removes it from the state.
public struct OneTimeSecret: Hashable, Sendable {
    /// SHA-256 of the secret.
    public var digest: [UInt8]
    public var expiresAt: Timestamp

    public init(digest: [UInt8], expiresAt: Timestamp) {
        self.digest = digest
        self.expiresAt = expiresAt
    }
}

extension OneTimeSecret: StructMessage {
    public static let blank = OneTimeSecret(digest: [], expiresAt: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "digest", &digest)
        try coder.field(2, "expires_at", &expiresAt)
    }
}

/// The certificate authority of users and of the managers' listeners for them. Rotating the nodes' root leaves it
/// unchanged.
public struct UserAuthority: Hashable, Sendable {
    /// PEM.
    public var certificate: String
    public var signingKey: String
    /// Names and addresses at which users reach the managers, besides the managers' own. Sorted.
    public var hosts: [String]

    public init(certificate: String, signingKey: String, hosts: [String] = []) {
        self.certificate = certificate
        self.signingKey = signingKey
        self.hosts = hosts
    }
}

extension UserAuthority: StructMessage {
    public static let blank = UserAuthority(certificate: "", signingKey: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "certificate", &certificate)
        try coder.field(2, "signing_key", &signingKey)
        try coder.list(3, "hosts", &hosts)
    }
}
