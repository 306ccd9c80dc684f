public import Primitives

/// Where and how the leader orders certificates (RFC 8555).
public struct ACMESettings: Hashable, Sendable {
    /// Whether the DNS hook gets the target of a challenge's name that is a CNAME.
    public enum HookAlias: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// The target, and then the name itself if that does not set the record.
        case auto
        case follow, ignore

        public var name: String {
            switch self {
            case .auto: "auto"
            case .follow: "follow"
            case .ignore: "ignore"
            }
        }
    }

    public static let defaultDirectory = "https://acme-v02.api.letsencrypt.org/directory"

    /// The authority's directory URL; empty for ``defaultDirectory``.
    public var directory = ""
    /// The account's contact; may be empty.
    public var email = ""
    /// Root certificates for the directory's server, in PEM; empty for those of the system.
    public var roots = ""
    /// Orders without checking first that a name leads here, for clusters that cannot reach their own public address.
    public var skipsCheck = false
    /// `HOST:PORT` of the primary name server that takes updates for DNS-01 (RFC 2136); empty if there is none.
    public var dnsServer = ""
    /// Its TSIG key, as `nsupdate -y` takes it: `ALGORITHM:NAME:BASE64`. No API returns it.
    public var dnsKey = ""
    /// A program on the managers that sets the records for DNS-01 instead; empty if there is none.
    public var dnsHook = ""
    public var hookAlias = HookAlias.auto
    /// A provider whose API sets the records instead.
    public var dnsProvider = DNSProvider()
    /// The account's P-256 key; empty until the leader has made it. No API returns it.
    public var accountKey: [UInt8] = []
    /// The key's thumbprint (RFC 7638), with which entry nodes answer every HTTP-01 challenge.
    public var thumbprint = ""

    public init() {}

    public var directoryURL: String { directory.isEmpty ? ACMESettings.defaultDirectory : directory }

    /// Whether DNS-01 is configured.
    public var updatesDNS: Bool { !dnsServer.isEmpty || !dnsHook.isEmpty || dnsProvider.isSet }

    /// Changes with the settings that users make (FNV-1a). It is stored, so the computation must not change.
    public var digest: UInt64 {
        var parts = [directoryURL, email, roots, "\(skipsCheck)", dnsServer, dnsKey, dnsHook]
        if hookAlias != .auto { parts.append(hookAlias.name) }
        if dnsProvider.isSet {
            parts += [dnsProvider.name, dnsProvider.zone] + dnsProvider.credentials.map { "\($0)=\($1)" }.sorted()
        }
        return parts.joined(separator: "\0").utf8
            .reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }
}

/// The account at a DNS provider.
public struct DNSProvider: Hashable, Sendable {
    /// The provider that is built in. Lexicon serves all others.
    public static let cloudflare = "cloudflare"
    /// Lexicon's name for the credential of most providers.
    public static let tokenName = "auth_token"
    /// The credential that replaces the address of Cloudflare's API.
    public static let addressName = "api_url"

    /// Empty if there is none.
    public var name = ""
    /// The zone in which new settings are tried. The provider may have others.
    public var zone = ""
    /// No API returns them.
    public var credentials: [String: String] = [:]

    public init() {}

    public var isSet: Bool { !name.isEmpty }
    public var cloudflareURL: String { credentials[Self.addressName] ?? "https://api.cloudflare.com/client/v4" }
}

extension ACMESettings: StructMessage {
    public static let blank = ACMESettings()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "directory", &directory)
        try coder.field(2, "email", &email)
        try coder.field(3, "roots", &roots)
        try coder.field(4, "skips_check", &skipsCheck)
        try coder.field(5, "dns_server", &dnsServer)
        try coder.field(6, "dns_key", &dnsKey)
        try coder.field(7, "dns_hook", &dnsHook)
        try coder.field(8, "account_key", &accountKey)
        try coder.field(9, "thumbprint", &thumbprint)
        try coder.field(10, "hook_alias", &hookAlias)
        try coder.field(11, "dns_provider", &dnsProvider.name)
        try coder.field(12, "dns_zone", &dnsProvider.zone)
        try coder.map(13, "dns_credentials", &dnsProvider.credentials)
    }
}
