import ClusterModel
import Crypto
import DockerSchema
import FoundationEssentials
import Primitives
import Testing

@testable import OpenID

struct LoginAttemptTests {
    private var provider: SampleProvider

    init() throws { provider = try SampleProvider() }

    private func read(_ text: String, from dashboard: String = SampleProvider.dashboard, after seconds: Int = 0) throws
        -> LoginAttempt
    {
        try LoginAttempt(text, of: provider.settings, from: dashboard, at: SampleProvider.now + .seconds(seconds))
    }

    @Test mutating func `An attempt holds unchanged, at its dashboard, and for 15 minutes`() throws {
        let text: String = provider.attempt.text
        #expect(try read(text, after: 899).verifier == provider.attempt.verifier)
        expectRefusal("15 minutes") { try read(text, after: 900) }
        for changed in ["", "...", "2" + text.dropFirst(), text.replacing("..", with: ".0a."), text + "A"] {
            expectRefusal("did not begin") { try read(changed) }
        }
        provider.settings.dashboards.append("https://other.example.com")
        expectRefusal("did not begin") { try read(text, from: "https://other.example.com") }
        provider.settings.attemptKey = [9]
        expectRefusal("did not begin") { try read(text) }
    }

    @Test func `The provider is never asked to send a browser to another site`() {
        for origin in ["", "https://evil.example", "http://swarm.example.com", "https://swarm.example.com:8443"] {
            expectRefusal("works at https://swarm.example.com") {
                try LoginAttempt(of: provider.settings, from: origin, invitation: [], random: [1], at: .zero)
            }
        }
    }

    @Test mutating func `The browser sees the challenge, but not the verifier`() throws {
        provider.document["authorization_endpoint"] = .string("https://id.example.com/auth?p=1")
        provider.document["scopes_supported"] = SampleProvider.list(["openid", "groups", "profile", "phone"])
        let attempt: LoginAttempt = provider.attempt
        let challenge: String = String(base64URLOf: SHA256.hash(data: Array(attempt.verifier.utf8)))
        let expected: String =
            "https://id.example.com/auth?p=1&response_type=code&client_id=swarm"
            + "&redirect_uri=https%3A%2F%2Fswarm.example.com%2Foidc.html&scope=openid%20profile%20groups"
            + "&state=\(attempt.state)&nonce=\(attempt.nonce)&code_challenge=\(challenge)&code_challenge_method=S256"
        #expect(attempt.url(at: try provider.discovery()) == expected)
        #expect(attempt.verifier.count == 43 && !(expected + attempt.text).contains(attempt.verifier))
    }

    @Test mutating func `The provider's answer needs the state, and the issuer if it is promised`() throws {
        func code(_ more: [String: String]) throws -> String {
            let answer: [String: String] = ["state": provider.attempt.state, "code": "c"].merging(more) { $1 }
            return try provider.attempt.code(in: answer, from: try provider.discovery())
        }
        #expect(try code([:]) == "c")
        expectRefusal("state of another login") { try code(["state": "", "error": "call this number"]) }
        expectRefusal("\"access_denied: no way\"") {
            try code(["error": "access_denied", "error_description": "no\nway"])
        }
        expectRefusal("as its issuer") { try code(["iss": "https://evil.example"]) }
        expectRefusal("no code") { try code(["code": ""]) }
        provider.document["authorization_response_iss_parameter_supported"] = .bool(true)
        expectRefusal("as its issuer") { try code([:]) }
        #expect(try code(["iss": SampleProvider.issuer]) == "c")
    }

    @Test mutating func `The secret goes into the header, unless the provider takes it only in the body`() throws {
        let basic: ProviderRequest = ProviderTokens.request(
            for: "c", of: provider.attempt, at: try provider.discovery())
        #expect(basic.authorization == "Basic " + Base64.encode(Array("swarm:a%20secret%3A%2B".utf8)))
        #expect(basic.form?.hasSuffix("&code_verifier=\(provider.attempt.verifier)") == true)
        provider.document["token_endpoint_auth_methods_supported"] = SampleProvider.list(["client_secret_post"])
        let posted: ProviderRequest = ProviderTokens.request(
            for: "c", of: provider.attempt, at: try provider.discovery())
        #expect(posted.authorization == nil)
        #expect(posted.form?.hasSuffix("&client_id=swarm&client_secret=a%20secret%3A%2B") == true)
    }

    @Test func `A description that cannot work says what to change`() throws {
        let wrong: [(name: String, value: JSONValue, words: String)] = [
            ("issuer", .string("https://other.example.com"), "calls itself"),
            ("issuer", .string("https://login.microsoftonline.com/{tenantid}/v2.0"), "tenant's ID"),
            ("authorization_endpoint", .string("javascript:alert(1)"), "https://"),
            ("token_endpoint", .string("http://id.example.com/token"), "public address"),
            ("jwks_uri", .string("https://a@b/keys"), "jwks_uri"), ("jwks_uri", .null, "jwks_uri"),
            ("code_challenge_methods_supported", SampleProvider.list(["plain"]), "S256"),
            ("id_token_signing_alg_values_supported", SampleProvider.list(["HS256"]), "Signing Key"),
        ]
        for (name, value, words) in wrong {
            var changed: SampleProvider = provider
            changed.document[name] = value
            expectRefusal(words) { try changed.discovery() }
        }
        for (status, words) in [(302, "redirect"), (404, "/realms/"), (502, "not available"), (200, "not a JSON")] {
            expectRefusal(words) { try Discovery(ProviderAnswer(status: status, body: [0x3c]), of: provider.settings) }
        }
    }

    @Test mutating func `The issuer's trailing slash may be left out`() throws {
        provider.settings.issuer.removeLast()
        try provider.begin(1)
        let url: String = Discovery.request(for: provider.settings).url
        #expect(url == SampleProvider.issuer + ".well-known/openid-configuration")
        #expect(try provider.person().subject == "u1")
    }
}
