public import AccessSchema
public import ClusterModel
import Primitives

extension IdentityProvider {
    private static let usualGroupsClaim: String = "groups"
    /// Claims that people can usually choose for themselves.
    private static let ownClaims: [String] = [
        "email", "name", "given_name", "family_name", "nickname", "preferred_username", "upn",
    ]

    /// The issuer as it identifies people, however an administrator has ended it.
    public var issuerKey: String { issuer.withoutTrailingSlash }
    public var shownName: String { name.isEmpty ? issuer.hostAndPort : name }
    public var redirectURLs: [String] { dashboards.map { $0 + LoginAttempt.callbackPath } }

    /// Whether the other settings reach the provider in the same way.
    public func isSameClient(as other: IdentityProvider) -> Bool {
        issuerKey == other.issuerKey && clientID == other.clientID && clientSecret == other.clientSecret
            && authority == other.authority
    }

    /// - Parameter key: random; it signs the attempts from now on, if the client changes.
    public func applying(_ change: AccessJSON.ProviderChange, key: [UInt8]) throws -> IdentityProvider {
        var new: IdentityProvider = self
        if let text: String = change.Issuer { new.issuer = try Self.issuer(text) }
        new.clientID = change.ClientID ?? clientID
        guard !new.issuer.isEmpty, !new.clientID.isEmpty else {
            throw Failure(.invalidArgument, "single sign-on needs an issuer and a client's ID: \(Remedy.setUpSignOn)")
        }
        // Otherwise an administrator could read the stored secret at a server of their own.
        guard change.ClientSecret != nil || new.issuerKey == issuerKey && new.clientID == clientID else {
            throw Failure(
                .invalidArgument,
                "a new issuer or client needs its secret: give it with --client-secret-file, or use --public-client")
        }
        new.clientSecret = change.ClientSecret ?? clientSecret
        new.name = change.Name ?? name
        new.authority = change.CACertificate ?? authority
        new.scopes = change.Scopes ?? scopes
        new.groupsClaim = change.GroupsClaim ?? groupsClaim
        if new.groupsClaim.isEmpty { new.groupsClaim = Self.usualGroupsClaim }
        if let rules: [String] = change.Groups { new.groups = try Group.all(rules) }
        if let urls: [String] = change.DashboardURLs { new.dashboards = try urls.map(Self.origin) }
        if !new.isSameClient(as: self) { new.attemptKey = key }
        try new.check()
        return new
    }

    /// Providers often show the address of the discovery document, so that is accepted too.
    private static func issuer(_ text: String) throws -> String {
        let issuer: String = text.hasSuffix(Discovery.path) ? String(text.dropLast(Discovery.path.count)) : text
        guard issuer.isSecureAddress, !issuer.contains("?") else {
            throw Failure(
                .invalidArgument,
                "the issuer \(text.quoted) is not an https:// address without a query, such as https://id.example.com")
        }
        return issuer
    }

    /// An address as browsers write it in the header `Origin`.
    public static func origin(_ url: String) throws -> String {
        let origin: String = url.withoutTrailingSlash.lowercased()
        guard origin.isSecureAddress, origin == "https://" + origin.hostAndPort else {
            throw Failure(
                .invalidArgument,
                "the dashboard's address \(url.quoted) is not an https:// address without a path, such as "
                    + "https://swarm.example.com")
        }
        return origin.hasSuffix(":443") ? String(origin.dropLast(":443".count)) : origin
    }

    private func check() throws {
        let texts: [String] = [issuer, clientID, clientSecret, name, groupsClaim] + scopes + dashboards
        guard texts.allSatisfy({ $0.utf8.count <= OpenIDLimits.settingBytes && $0.utf8.allSatisfy { $0 >= 0x20 } })
        else {
            throw Failure(
                .invalidArgument,
                "each setting of single sign-on must be one line of up to \(OpenIDLimits.settingBytes) bytes")
        }
        guard scopes.count <= OpenIDLimits.scopes, scopes.allSatisfy(\.isWord) else {
            throw Failure(.invalidArgument, "name up to \(OpenIDLimits.scopes) scopes, each as one word")
        }
        guard (1...OpenIDLimits.dashboards).contains(dashboards.count) else {
            throw Failure(
                .invalidArgument,
                "single sign-on needs 1 to \(OpenIDLimits.dashboards) addresses of the dashboard: enable the dashboard "
                    + "first, or name its address with --dashboard-url")
        }
        // Administrators get the certificates back.
        guard authority.utf8.count <= OpenIDLimits.authorityBytes, !authority.contains("PRIVATE KEY") else {
            throw Failure(
                .invalidArgument,
                "the provider's CA must be certificates without a key, of up to \(OpenIDLimits.authorityBytes) bytes")
        }
        guard !Self.ownClaims.contains(groupsClaim) else {
            throw Failure(
                .invalidArgument,
                "the claim \(groupsClaim) cannot give rights, because people can often choose it themselves: invite "
                    + "each person with \(Remedy.addUser("NAME")) and --oidc")
        }
    }
}
