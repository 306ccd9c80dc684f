import ClusterModel
import DockerSchema
import Primitives

/// The claims of an ID token that has passed the checks of OpenID Connect Core §3.1.3.7.
struct IDToken {
    let claims: JSONValue
    let subject: String

    init(_ text: String, of attempt: LoginAttempt, at discovery: Discovery, keys: SigningKeys, now: Timestamp) throws {
        claims = try Self.signedClaims(of: text, keys: keys)
        subject = claims["sub"]?.text ?? ""
        try checkParties(issuer: discovery.issuer, client: attempt.provider.clientID)
        try checkTimes(at: now)
        guard attempt.nonce.isExactly(claims["nonce"]?.text) else {
            throw Self.refusal("has the nonce of another login: log in again")
        }
        guard (1...OpenIDLimits.subjectBytes).contains(subject.utf8.count),
            subject.utf8.allSatisfy({ (0x20...0x7e).contains($0) })
        else { throw Self.refusal("has no subject of up to \(OpenIDLimits.subjectBytes) ASCII characters") }
    }

    private static func refusal(_ fault: String) -> Failure {
        Failure(.unauthenticated, "the provider's ID token \(fault)")
    }

    /// Only the provider's published keys count, never a key or an address in the token's header.
    private static func signedClaims(of text: String, keys: SigningKeys) throws -> JSONValue {
        let parts: [String] = text.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        guard parts.count != 5 else { throw refusal("is encrypted: remove this client's encryption key there") }
        let bytes: [[UInt8]] = parts.compactMap { Base64.decode($0) }
        guard parts.count == 3, bytes.count == 3, let header: JSONValue = JSONValue(object: bytes[0]),
            let claims: JSONValue = JSONValue(object: bytes[1]), header["crit"] == nil
        else { throw refusal("is not a JSON Web Token that can be read") }
        let name: String = header["alg"]?.text ?? ""
        guard let algorithm: SigningKeys.Algorithm = SigningKeys.Algorithm(rawValue: name) else {
            throw SigningKeys.refusal(ofAlgorithm: name)
        }
        let signed: [UInt8] = Array("\(parts[0]).\(parts[1])".utf8)
        guard keys.accepts(bytes[2], of: signed, by: algorithm, key: header["kid"]?.text) else {
            throw refusal("is not signed by any key that the provider publishes")
        }
        return claims
    }

    private func checkParties(issuer: String, client: String) throws {
        let named: String = claims["iss"]?.text ?? ""
        // Google documents both spellings (Core §15.6.2).
        let isGoogle: Bool = issuer == "https://accounts.google.com" && "accounts.google.com".isExactly(named)
        guard issuer.isExactly(named) || isGoogle else {
            throw Self.refusal("has the issuer \(named.quoted), and not \(issuer)")
        }
        let audiences: [String] = claims["aud"]?.texts ?? []
        guard audiences.contains(where: { client.isExactly($0) }) else {
            throw Self.refusal("has the audience \(audiences.joined(separator: ", ").quoted), and not \(client)")
        }
        guard client.isExactly(claims["azp"]?.text) || claims["azp"] == nil && audiences.count == 1 else {
            throw Self.refusal("was issued to another client, or has several audiences and no azp")
        }
    }

    private func checkTimes(at now: Timestamp) throws {
        guard let end: Timestamp = claims["exp"]?.time, let issuedAt: Timestamp = claims["iat"]?.time else {
            throw Self.refusal("lacks the time of its issue or of its expiry")
        }
        let advice: String = "and this manager's time is \(now.rfc3339): check both clocks"
        guard now - OpenIDLimits.clockSkew < end else { throw Self.refusal("expired at \(end.rfc3339), \(advice)") }
        let start: Timestamp = max(issuedAt, claims["nbf"]?.time ?? issuedAt)
        guard start <= now + OpenIDLimits.clockSkew else {
            throw Self.refusal("is not valid before \(start.rfc3339), \(advice)")
        }
    }
}
