// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension AccessJSON {
    /// The body of `POST /oidc`. Absent fields keep their values, and empty ones restore the defaults.
    public struct ProviderChange: Codable, Hashable, Sendable {
        public var Issuer: String?
        public var ClientID: String?
        /// Needed with a new issuer; empty for a public client.
        public var ClientSecret: String?
        public var Name: String?
        /// PEM.
        public var CACertificate: String?
        public var Scopes: [String]?
        public var GroupsClaim: String?
        /// Such as `ops=admin` and `shop=deployer:shop,blog*`.
        public var Groups: [String]?
        public var DashboardURLs: [String]?

        public init() {}
    }

    /// The answer at `/oidc`. `Issuer` is empty unless single sign-on is set up.
    public struct Provider: Codable, Hashable, Sendable {
        public var Issuer: String = ""
        public var ClientID: String = ""
        public var HasClientSecret: Bool = false
        public var Name: String = ""
        public var CACertificate: String = ""
        public var Scopes: [String] = []
        public var GroupsClaim: String = ""
        public var Groups: [String] = []
        public var DashboardURLs: [String] = []
        /// The addresses that the provider must allow.
        public var RedirectURLs: [String] = []
        /// The names of the users who log in through the provider, and of those who were removed.
        public var Users: [String] = []
        public var Blocked: [String] = []
        /// After a change or a test: what the provider has answered, and what may still fail.
        public var Checks: [String] = []
        public var Warnings: [String] = []

        public init() {}
    }

    /// The part of a ``User`` who logs in through the provider.
    public struct ProviderUser: Codable, Hashable, Sendable {
        /// Empty until the invitation is used.
        public var Subject: String = ""
        public var IsInvited: Bool = false
        public var Groups: [String] = []

        public init() {}
    }

    /// One step of a login through the provider, at the login socket.
    public struct ProviderStep: Codable, Hashable, Sendable {
        public enum Kind: String, Codable, Hashable, Sendable {
            /// Asks whether there is a provider, and whose the invitation is.
            case offer
            case begin
            case finish
        }

        public var Step: Kind
        /// The origin of the page.
        public var Dashboard: String?
        /// The secret of an invitation.
        public var Invitation: String?
        /// The ``ProviderOffer/Attempt`` that this browser has got.
        public var Attempt: String?
        /// The query with which the provider has sent the browser back.
        public var Answer: [String: String]?

        public init(_ kind: Kind) { Step = kind }
    }

    /// The answer to a ``ProviderStep`` that opens no session. All is absent without a provider.
    public struct ProviderOffer: Codable, Hashable, Sendable {
        public var Name: String?
        /// The user whom an invitation is for.
        public var User: String?
        /// The provider's login page.
        public var URL: String?
        /// A secret that the browser keeps until it comes back.
        public var Attempt: String?

        public init() {}
    }
}
