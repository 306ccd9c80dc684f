public import ClusterModel
import DockerSchema
import Primitives

/// What a provider says about itself (OpenID Connect Discovery §3).
public struct Discovery: Hashable, Sendable {
    static let path: String = "/.well-known/openid-configuration"
    private static let usualScopes: [String] = ["profile", "email"]

    /// As the provider's tokens spell it. The setting may differ by a trailing slash.
    let issuer: String
    let authorizationURL: String
    let tokenURL: String
    let keysURL: String
    let userInfoURL: String?
    /// Whether the client's secret goes into the token request's body, because the provider takes no header.
    let postsSecret: Bool
    /// Whether the provider names itself when it sends a browser back (RFC 9207).
    let namesIssuer: Bool
    private let offeredScopes: [String]?

    public static func request(for provider: IdentityProvider) -> ProviderRequest {
        ProviderRequest(url: provider.issuerKey + path)
    }

    public init(_ answer: ProviderAnswer, of provider: IdentityProvider) throws {
        let document: JSONValue = try answer.object(
            Self.request(for: provider).url,
            advice: "check the issuer. Keycloak's ends with /realms/NAME, and Authentik's with /application/o/SLUG/")
        issuer = document["issuer"]?.text ?? ""
        guard provider.issuerKey.isExactly(issuer.withoutTrailingSlash) else {
            let advice: String =
                issuer.contains("{tenantid}")
                ? "put your tenant's ID in the issuer"
                : "use that as the issuer, or correct the provider's own address in its settings"
            throw Failure(
                .failedPrecondition, "the provider at \(provider.issuer) calls itself \(issuer.quoted): \(advice)")
        }
        authorizationURL = try Self.address("authorization_endpoint", in: document)
        tokenURL = try Self.address("token_endpoint", in: document)
        keysURL = try Self.address("jwks_uri", in: document)
        userInfoURL =
            document["userinfo_endpoint"]?.text == nil ? nil : try Self.address("userinfo_endpoint", in: document)
        let methods: [String] = document["token_endpoint_auth_methods_supported"]?.texts ?? []
        postsSecret = methods.contains("client_secret_post") && !methods.contains("client_secret_basic")
        namesIssuer = document["authorization_response_iss_parameter_supported"] == .bool(true)
        offeredScopes = document["scopes_supported"]?.texts
        try Self.checkAbilities(in: document)
    }

    private static func address(_ name: String, in document: JSONValue) throws -> String {
        let address: String = document[name]?.text ?? ""
        guard address.isSecureAddress else {
            throw Failure(
                .failedPrecondition,
                "the provider's \(name) is \(address.quoted), and must be an https:// address. If the provider is "
                    + "behind a reverse proxy, tell the provider its public address")
        }
        return address
    }

    /// A list that is absent says nothing: Entra ID checks PKCE, and does not list it.
    private static func checkAbilities(in document: JSONValue) throws {
        if let types: [String] = document["response_types_supported"]?.texts, !types.contains("code") {
            throw Failure(.failedPrecondition, "the provider does not offer the authorization code flow: turn it on")
        }
        if let methods: [String] = document["code_challenge_methods_supported"]?.texts, !methods.contains("S256") {
            throw Failure(.failedPrecondition, "the provider does not offer PKCE with S256: turn it on")
        }
        if let algorithms: [String] = document["id_token_signing_alg_values_supported"]?.texts,
            algorithms.allSatisfy({ SigningKeys.Algorithm(rawValue: $0) == nil })
        {
            throw SigningKeys.refusal(ofAlgorithm: algorithms.joined(separator: ", "))
        }
    }

    /// Providers refuse a scope that they do not know, so the default has only offered ones.
    public func scopes(for provider: IdentityProvider) -> [String] {
        let wanted: [String] = Self.usualScopes + (provider.groups.isEmpty ? [] : ["groups"])
        let offered: [String] = wanted.filter { (offeredScopes ?? Self.usualScopes).contains($0) }
        return ["openid"] + (provider.scopes.isEmpty ? offered : provider.scopes.filter { $0 != "openid" })
    }

    public var keysRequest: ProviderRequest { ProviderRequest(url: keysURL) }
}
