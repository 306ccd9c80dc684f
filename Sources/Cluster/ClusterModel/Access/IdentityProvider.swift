public import Primitives

/// The OpenID Connect provider through which people log in at the dashboard.
public struct IdentityProvider: Hashable, Sendable {
    /// The rights that the members of one group get.
    public struct Group: Hashable, Sendable {
        public var name: String = ""
        public var isAdministrator: Bool = false
        /// Patterns of stack names.
        public var deploy: [String] = []
        public var view: [String] = []

        public init() {}
    }

    public var issuer: String = ""
    public var clientID: String = ""
    /// Empty for a public client. No route returns it.
    public var clientSecret: String = ""
    /// The name on the login page's button; empty for the issuer's host.
    public var name: String = ""
    /// PEM. If set, it replaces the machine's trusted authorities.
    public var authority: String = ""
    /// Empty to choose among the scopes that the provider offers.
    public var scopes: [String] = []
    public var groupsClaim: String = ""
    /// Sorted by name.
    public var groups: [Group] = []
    /// The origins to which the provider may send a browser back.
    public var dashboards: [String] = []
    /// Signs the logins that have begun, so that any manager can finish one.
    public var attemptKey: [UInt8] = []

    public init() {}
}

extension IdentityProvider: StructMessage {
    public static let blank: IdentityProvider = IdentityProvider()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "issuer", &issuer)
        try coder.field(2, "client_id", &clientID)
        try coder.field(3, "client_secret", &clientSecret)
        try coder.field(4, "name", &name)
        try coder.field(5, "authority", &authority)
        try coder.list(6, "scopes", &scopes)
        try coder.field(7, "groups_claim", &groupsClaim)
        try coder.list(8, "groups", &groups)
        try coder.list(9, "dashboards", &dashboards)
        try coder.field(10, "attempt_key", &attemptKey)
        coder.isNew(if: true)
    }
}

extension IdentityProvider.Group: StructMessage {
    public static let blank: IdentityProvider.Group = IdentityProvider.Group()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "is_administrator", &isAdministrator)
        try coder.list(3, "deploy", &deploy)
        try coder.list(4, "view", &view)
    }
}

/// A user's account at the cluster's ``IdentityProvider``. Such a user has no password and no keys.
public struct ProviderAccount: Hashable, Sendable {
    /// The `sub` of the provider's tokens; empty until an invitation is used.
    public var subject: String = ""
    /// If true, an administrator has set the user's rights. Otherwise they follow from ``groups``.
    public var isInvited: Bool = false
    /// The mapped groups that the person had at the last login. Sorted.
    public var groups: [String] = []
    /// Binds the person who logs in with it.
    public var invitation: OneTimeSecret?
    /// The logins that are finished and not yet expired, so that none is repeated.
    public var usedAttempts: [OneTimeSecret] = []

    public init() {}
}

extension ProviderAccount: StructMessage {
    public static let blank: ProviderAccount = ProviderAccount()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "subject", &subject)
        try coder.field(2, "is_invited", &isInvited)
        try coder.list(3, "groups", &groups)
        try coder.field(4, "invitation", &invitation)
        try coder.list(5, "used_attempts", &usedAttempts)
        coder.isNew(if: true)
    }
}

/// A person whose user was removed, and whom no group or invitation lets in again.
public struct BlockedPerson: Hashable, Sendable {
    public var issuer: String
    public var subject: String
    /// The name of the removed user.
    public var name: String

    public init(issuer: String, subject: String, name: String) {
        self.issuer = issuer
        self.subject = subject
        self.name = name
    }
}

extension BlockedPerson: StructMessage {
    public static let blank: BlockedPerson = BlockedPerson(issuer: "", subject: "", name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "issuer", &issuer)
        try coder.field(2, "subject", &subject)
        try coder.field(3, "name", &name)
        coder.isNew(if: true)
    }
}
