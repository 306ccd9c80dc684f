public import ClusterModel
import Crypto
import FoundationEssentials
public import Primitives

/// One login, from the button to the provider's answer.
///
/// The managers store nothing for a login that has only begun. The browser keeps ``text``, which they have signed, and
/// `state`, `nonce` and PKCE's verifier follow from that text and their key. A code therefore opens a session only in
/// the browser that asked for it, and nobody but the managers knows the verifier.
public struct LoginAttempt: Sendable {
    /// The static page to which the provider sends the browser back.
    public static let callbackPath: String = "/oidc.html"

    let expiresAt: Timestamp
    /// The digest of the invitation's secret; empty without one.
    let invitation: [UInt8]
    let provider: IdentityProvider
    private let dashboard: String
    private let random: [UInt8]

    /// - Parameters:
    ///   - dashboard: the origin of the page.
    ///   - random: unguessable.
    public init(
        of provider: IdentityProvider, from dashboard: String, invitation: [UInt8], random: [UInt8], at now: Timestamp
    ) throws {
        guard provider.dashboards.contains(dashboard) else {
            throw Failure(
                .failedPrecondition,
                "single sign-on works at \(provider.dashboards.joined(separator: " and ")), and this page is at "
                    + "\(dashboard.quoted). Open that address, or ask an administrator to run "
                    + "\(Remedy.signOnAt("URL"))")
        }
        self.provider = provider
        self.dashboard = dashboard
        self.invitation = invitation
        self.random = random
        expiresAt = now + OpenIDLimits.attemptValidity
    }

    /// Reads the ``text`` that a browser has kept.
    public init(_ text: String, of provider: IdentityProvider, from dashboard: String, at now: Timestamp) throws {
        let parts: [Substring] = text.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 4, let end: Int64 = Int64(parts[0]), let random: [UInt8] = Hexadecimal.bytes(of: parts[1]),
            let invitation: [UInt8] = Hexadecimal.bytes(of: parts[2])
        else { throw Self.foreign }
        self.provider = provider
        self.dashboard = dashboard
        self.invitation = invitation
        self.random = random
        expiresAt = Timestamp(nanoseconds: end)
        // Digests are compared in constant time.
        guard SHA256.hash(data: Array(text.utf8)) == SHA256.hash(data: Array(self.text.utf8)),
            provider.dashboards.contains(dashboard)
        else { throw Self.foreign }
        guard now < expiresAt else {
            let minutes: Int64 = OpenIDLimits.attemptValidity.components.seconds / 60
            throw Failure(.unauthenticated, "this login began more than \(minutes) minutes ago: log in again")
        }
    }

    private static let foreign: Failure = Failure(
        .unauthenticated,
        "this login did not begin in this browser, or the settings have changed since it began: log in again")

    private var fields: String {
        "\(expiresAt.nanoseconds).\(Hexadecimal.text(of: random)).\(Hexadecimal.text(of: invitation))"
    }

    private func derived(_ purpose: String) -> String {
        let message: [UInt8] = Array("\(purpose) \(fields) \(dashboard)".utf8)
        let key: SymmetricKey = SymmetricKey(data: provider.attemptKey)
        return String(base64URLOf: HMAC<SHA256>.authenticationCode(for: message, using: key))
    }

    public var text: String { fields + "." + derived("attempt") }
    /// Identifies the attempt among the finished ones.
    var digest: [UInt8] { Array(SHA256.hash(data: random)) }
    var state: String { derived("state") }
    var nonce: String { derived("nonce") }
    /// RFC 7636 §4.1.
    var verifier: String { derived("verifier") }
    var redirectURL: String { dashboard + Self.callbackPath }

    /// The provider's login page (OpenID Connect Core §3.1.2.1).
    public func url(at discovery: Discovery) -> String {
        let challenge: String = String(base64URLOf: SHA256.hash(data: Array(verifier.utf8)))
        let query: String = String(form: [
            ("response_type", "code"), ("client_id", provider.clientID), ("redirect_uri", redirectURL),
            ("scope", discovery.scopes(for: provider).joined(separator: " ")), ("state", state), ("nonce", nonce),
            ("code_challenge", challenge), ("code_challenge_method", "S256"),
        ])
        return discovery.authorizationURL + (discovery.authorizationURL.contains("?") ? "&" : "?") + query
    }

    /// Checks the query with which the browser has come back (§3.1.2.7). Its texts are quoted only once `state` has
    /// shown that they are the provider's.
    public func code(in answer: [String: String], from discovery: Discovery) throws -> String {
        guard state.isExactly(answer["state"]) else {
            throw Failure(
                .unauthenticated,
                "the provider's answer has the state of another login than this browser's last one: log in again")
        }
        if let error: String = answer["error"] {
            let reason: String = [error, answer["error_description"]].compactMap(\.self).joined(separator: ": ")
            let advice: String =
                error == "invalid_scope"
                ? ". Allow this client the scopes \(discovery.scopes(for: provider).joined(separator: ", ")), or name "
                    + "others with --scope" : ""
            throw Failure(.unauthenticated, "the provider has refused the login with \(reason.quoted)\(advice)")
        }
        guard discovery.issuer.isExactly(answer["iss"]) || answer["iss"] == nil && !discovery.namesIssuer else {
            throw Failure(.unauthenticated, "the answer does not name \(discovery.issuer) as its issuer: log in again")
        }
        guard let code: String = answer["code"], !code.isEmpty else {
            throw Failure(.unauthenticated, "the provider's answer has no code: log in again")
        }
        return code
    }
}
