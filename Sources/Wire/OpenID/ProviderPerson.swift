import ClusterModel
import DockerSchema
public import Primitives

/// A person for whom the provider has vouched. Only ``subject`` identifies them: names and addresses of mail can be
/// chosen or given to somebody else.
public struct ProviderPerson: Sendable {
    public let subject: String
    private let groupsClaim: String
    /// The ID token's claims, and then those of the userinfo endpoint.
    private var sources: [JSONValue]

    /// Checks the ID token.
    public init(
        _ tokens: ProviderTokens, of attempt: LoginAttempt, at discovery: Discovery, keys: SigningKeys, now: Timestamp
    ) throws {
        let token: IDToken = try IDToken(tokens.idToken, of: attempt, at: discovery, keys: keys, now: now)
        subject = token.subject
        groupsClaim = attempt.provider.groupsClaim
        sources = [token.claims]
    }

    /// OpenID Connect Core §5.3.2.
    public mutating func add(userInfo answer: ProviderAnswer) throws {
        let claims: JSONValue = try answer.object(
            "the userinfo", advice: "put the groups into the ID token, or let the provider send userinfo unsigned")
        guard subject.isExactly(claims["sub"]?.text) else {
            throw Failure(.unauthenticated, "the provider's userinfo is about another person than its ID token")
        }
        sources.append(claims)
    }

    /// Nil if the provider has not sent the claim.
    public var groups: [String]? { sources.compactMap(groups(in:)).first }

    /// A dot leads into an object, as in Keycloak's `realm_access.roles`, unless a claim has the whole name.
    private func groups(in claims: JSONValue) -> [String]? {
        var nested: JSONValue? = claims
        for name in groupsClaim.split(separator: ".") { nested = nested?[String(name)] }
        return (claims[groupsClaim] ?? nested)?.texts
    }

    /// The names of the person's groups that have rights here. Sorted.
    func mappedGroups(of provider: IdentityProvider) -> [String] {
        let own: Set<[UInt8]> = Set((groups ?? []).map { Array($0.utf8) })
        return provider.groups.map(\.name).filter { own.contains(Array($0.utf8)) }
    }

    /// Tells a person without a mapped group what an administrator would have to change.
    func refusal(by provider: IdentityProvider) -> Failure {
        Failure(.permissionDenied, "the provider knows you, but you have no rights here: \(obstacle(at: provider))")
    }

    private func obstacle(at provider: IdentityProvider) -> String {
        let invitation: String = "Ask an administrator for an invitation"
        if provider.groups.isEmpty { return "no group has any. \(invitation)" }
        if sources[0]["_claim_names"]?[groupsClaim] != nil || sources[0]["hasgroups"] != nil {
            return "you are in too many groups for a token. Let the provider send only the groups that are assigned "
                + "to this application"
        }
        guard let groups else {
            return "the provider has sent no claim \(groupsClaim.quoted). \(invitation), or to let the provider send "
                + "that claim, or to name another one with --groups-claim"
        }
        if groups.isEmpty { return "you are in no group. \(invitation)" }
        if let path: String = groups.first(where: { group in provider.groups.contains { group == "/" + $0.name } }) {
            return "the provider calls your group \(path.quoted). An administrator must map it with the slash, or "
                + "turn off \"Full group path\" in Keycloak"
        }
        return "none of your groups \(groups.joined(separator: ", ").quoted) has any. \(invitation)"
    }

    /// A name for the person's new user, with a number if another user has it.
    func name(where isFree: (String) -> Bool) -> String {
        let stated: [String] = ["preferred_username", "email", "name"].flatMap { claim in
            sources.compactMap { $0[claim]?.text }
        }
        let wanted: String = stated.map(Self.plain).first { !$0.isEmpty } ?? "user"
        var name: String = wanted
        var number: Int = 1
        while !isFree(name) {
            number += 1
            name = "\(wanted)-\(number)"
        }
        return name
    }

    private static func plain(_ text: String) -> String {
        let words: [Substring.UTF8View] = text.lowercased()[...].utf8.split {
            !$0.isLetterOrDigit && !"._@".utf8.contains($0)
        }
        let joined: [UInt8] = Array(words.joined(separator: "-".utf8))
        return String(decoding: joined.drop { !$0.isLetterOrDigit }.prefix(OpenIDLimits.nameBytes), as: UTF8.self)
    }
}
