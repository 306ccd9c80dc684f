import AccessSchema
import ClusterModel
import Crypto
import DockerSchema
import FoundationEssentials
import Primitives
import Testing

@testable import OpenID

/// A provider without a network, and one login at it.
struct SampleProvider {
    static let issuer: String = "https://id.example.com/application/o/swarm/"
    static let dashboard: String = "https://swarm.example.com"
    static let seconds: Int64 = 1_800_000_000
    static let now: Timestamp = Timestamp.zero + .seconds(seconds)

    let key: P256.Signing.PrivateKey = P256.Signing.PrivateKey()
    var settings: IdentityProvider
    var document: [String: JSONValue] = [
        "issuer": .string(SampleProvider.issuer), "authorization_endpoint": .string("https://id.example.com/auth"),
        "token_endpoint": .string("https://id.example.com/token"), "jwks_uri": .string("https://id.example.com/keys"),
        "userinfo_endpoint": .string("https://id.example.com/me"),
    ]
    var attempt: LoginAttempt

    init(groups: [String] = ["ops=admin", "shop=deployer:shop", "staff=viewer:*"]) throws {
        var change: AccessJSON.ProviderChange = AccessJSON.ProviderChange()
        change.Issuer = Self.issuer
        change.ClientID = "swarm"
        change.ClientSecret = "a secret:+"
        change.Groups = groups
        change.DashboardURLs = [Self.dashboard]
        settings = try IdentityProvider().applying(change, key: [1, 2, 3])
        attempt = try LoginAttempt(of: settings, from: Self.dashboard, invitation: [], random: [7], at: Self.now)
    }

    mutating func begin(_ number: UInt8, invitation: [UInt8] = []) throws {
        attempt = try LoginAttempt(
            of: settings, from: Self.dashboard, invitation: invitation, random: [number], at: Self.now)
    }

    static func answer(_ object: [String: JSONValue], status: Int = 200) throws -> ProviderAnswer {
        ProviderAnswer(status: status, body: try DockerJSON.encode(JSONValue.object(object)))
    }

    static func list(_ texts: [String]) -> JSONValue { .array(texts.map { .string($0) }) }

    func discovery() throws -> Discovery { try Discovery(try Self.answer(document), of: settings) }

    var publicKey: [String: JSONValue] {
        let point: [UInt8] = Array(key.publicKey.rawRepresentation)
        return [
            "kty": .string("EC"), "crv": .string("P-256"), "kid": .string("1"),
            "x": .string(String(base64URLOf: point.prefix(32))), "y": .string(String(base64URLOf: point.suffix(32))),
        ]
    }

    /// The part of a token that is signed. A claim that is changed to null is left out.
    func unsigned(_ changes: [String: JSONValue] = [:], header: [String: JSONValue]) throws -> String {
        let usual: [String: JSONValue] = [
            "iss": .string(Self.issuer), "sub": .string("u1"), "aud": .string("swarm"), "nonce": .string(attempt.nonce),
            "iat": .integer(Self.seconds), "exp": .integer(Self.seconds + 300), "preferred_username": .string("Ada"),
            "groups": Self.list(["shop"]),
        ]
        let claims: [String: JSONValue] = usual.merging(changes) { $1 }.filter { $0.value != .null }
        return try [header, claims].map { String(base64URLOf: try Self.answer($0).body) }.joined(separator: ".")
    }

    func token(
        _ changes: [String: JSONValue] = [:],
        header: [String: JSONValue] = ["alg": .string("ES256"), "kid": .string("1")]
    ) throws -> String {
        let text: String = try unsigned(changes, header: header)
        return text + "." + String(base64URLOf: try key.signature(for: Array(text.utf8)).rawRepresentation)
    }

    func person(by token: String, keys: [[String: JSONValue]]? = nil) throws -> ProviderPerson {
        let published: JSONValue = .array((keys ?? [publicKey]).map { .object($0) })
        return try ProviderPerson(
            try ProviderTokens(try Self.answer(["id_token": .string(token)])), of: attempt, at: try discovery(),
            keys: try SigningKeys(try Self.answer(["keys": published])), now: Self.now)
    }

    func person(_ changes: [String: JSONValue] = [:]) throws -> ProviderPerson {
        try person(by: try token(changes))
    }
}

/// Expects an error whose text has these words.
func expectRefusal<Value>(
    _ words: String, at place: SourceLocation = #_sourceLocation, _ work: () throws -> Value
) {
    do {
        _ = try work()
        Issue.record("nothing was refused with \(words)", sourceLocation: place)
    } catch {
        #expect("\(error)".contains(words), "\(error)", sourceLocation: place)
    }
}
