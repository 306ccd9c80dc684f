import ClusterModel
import DockerSchema
import Primitives

/// The tokens that a provider gives for a code (OpenID Connect Core §3.1.3).
public struct ProviderTokens: Sendable {
    /// The provider has refused the code or the client (RFC 6749 §5.2).
    public struct Refusal: Error, CustomStringConvertible {
        public let description: String
        /// Whether the provider objects to the client's ID or secret, and not to the code.
        public let isOfClient: Bool
    }

    let idToken: String
    let accessToken: String?

    public static func request(for code: String, of attempt: LoginAttempt, at discovery: Discovery) -> ProviderRequest {
        let provider: IdentityProvider = attempt.provider
        var request: ProviderRequest = ProviderRequest(url: discovery.tokenURL)
        var fields: [(name: String, value: String)] = [
            ("grant_type", "authorization_code"), ("code", code), ("redirect_uri", attempt.redirectURL),
            ("code_verifier", attempt.verifier),
        ]
        if provider.clientSecret.isEmpty {
            fields.append(("client_id", provider.clientID))
        } else if discovery.postsSecret {
            fields += [("client_id", provider.clientID), ("client_secret", provider.clientSecret)]
        } else {
            // RFC 6749 §2.3.1 has both parts encoded before they are joined.
            let pair: String = provider.clientID.percentEncoded + ":" + provider.clientSecret.percentEncoded
            request.authorization = "Basic " + Base64.encode(Array(pair.utf8))
        }
        request.form = String(form: fields)
        return request
    }

    /// - Throws: ``Refusal``, or ``Failure`` for an answer that says nothing about the code.
    public init(_ answer: ProviderAnswer) throws {
        try answer.checkIsUp("the tokens")
        if [400, 401, 403].contains(answer.status) { throw Self.refusal(in: answer) }
        let tokens: JSONValue = try answer.object("the tokens", advice: "check the provider's token_endpoint")
        guard let idToken: String = tokens["id_token"]?.text else {
            throw Failure(
                .failedPrecondition,
                "the provider has sent no ID token: make this client one of OpenID Connect, with the scope openid")
        }
        self.idToken = idToken
        accessToken = tokens["access_token"]?.text
    }

    /// Judges the answer to a code that the provider has never issued. Providers differ in what they check first, so
    /// this proves nothing.
    ///
    /// - Returns: nil if the provider objects only to the code.
    public static func doubt(after answer: ProviderAnswer) -> String? {
        guard [400, 401, 403].contains(answer.status) else {
            return
                "the provider answers an unknown code with the status \(answer.status), so the client's secret is untested"
        }
        let refusal: Refusal = refusal(in: answer)
        return refusal.isOfClient ? refusal.description : nil
    }

    private static func refusal(in answer: ProviderAnswer) -> Refusal {
        let body: JSONValue? = JSONValue(object: answer.body)
        let error: String = body?["error"]?.text ?? "status \(answer.status)"
        let reason: String = [error, body?["error_description"]?.text].compactMap(\.self).joined(separator: ": ")
        guard ["invalid_client", "unauthorized_client"].contains(error) || body == nil && answer.status == 401 else {
            return Refusal(
                description: "the provider has refused the code with \(reason.quoted): log in again", isOfClient: false)
        }
        return Refusal(
            description: "the provider has refused this client with \(reason.quoted): check the client's ID and "
                + "secret, and that the provider allows its redirect URL and the method client_secret_basic",
            isOfClient: true)
    }

    /// Nil if the provider has no such endpoint, or has sent no usable access token.
    public func userInfoRequest(at discovery: Discovery) -> ProviderRequest? {
        guard let url: String = discovery.userInfoURL, let accessToken, accessToken.isWord else { return nil }
        return ProviderRequest(url: url, authorization: "Bearer " + accessToken)
    }
}
