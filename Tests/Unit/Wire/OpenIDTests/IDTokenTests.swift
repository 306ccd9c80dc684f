import Crypto
import CryptoExtras
import DockerSchema
import FoundationEssentials
import Primitives
import Testing

@testable import OpenID

struct IDTokenTests {
    private static let seconds: Int64 = SampleProvider.seconds
    private static let wrong: [(claim: String, value: JSONValue, words: String)] = [
        ("iss", .string("https://id.example.com/application/o/swarm"), "has the issuer"),
        ("iss", .null, "has the issuer"), ("aud", .string("other"), "has the audience"),
        ("aud", .null, "has the audience"), ("aud", SampleProvider.list(["swarm", "other"]), "several audiences"),
        ("azp", .string("other"), "another client"), ("nonce", .string("other"), "nonce"), ("nonce", .null, "nonce"),
        ("exp", .integer(seconds - 120), "expired"), ("exp", .integer(.min), "expired"), ("exp", .null, "lacks"),
        ("exp", .string("9999999999"), "lacks"), ("exp", .number(1e300), "lacks"), ("iat", .null, "lacks"),
        ("iat", .integer(seconds + 121), "not valid before"), ("nbf", .integer(seconds + 121), "not valid before"),
        ("sub", .null, "no subject"), ("sub", .string(""), "no subject"), ("sub", .string("\u{212a}"), "no subject"),
        ("sub", .string(String(repeating: "a", count: 256)), "no subject"),
    ]

    private var provider: SampleProvider

    init() throws { provider = try SampleProvider() }

    @Test func `A token with one wrong claim is refused`() throws {
        #expect(try provider.person().subject == "u1")
        for (claim, value, words) in Self.wrong { expectRefusal(words) { try provider.person([claim: value]) } }
    }

    @Test func `What providers really send is accepted`() throws {
        _ = try provider.person(["aud": SampleProvider.list(["project", "swarm"]), "azp": .string("swarm")])
        _ = try provider.person(["aud": SampleProvider.list(["swarm"]), "exp": .number(Double(Self.seconds) + 0.5)])
        _ = try provider.person(["iat": .integer(Self.seconds + 60), "exp": .integer(.max)])
        _ = try provider.person(by: try provider.token(header: ["alg": .string("ES256")]))
    }

    @Test func `Only RS256 and ES256 are accepted`() throws {
        let bare: String = try provider.unsigned(header: ["alg": .string("none")])
        expectRefusal("\"none\"") { try provider.person(by: bare + ".") }
        expectRefusal("JSON Web Token") { try provider.person(by: bare) }
        expectRefusal("Signing Key") { try provider.person(by: try provider.token(header: ["alg": .string("HS256")])) }
        expectRefusal("not signed") { try provider.person(by: try provider.token(header: ["alg": .string("RS256")])) }
        expectRefusal("encrypted") { try provider.person(by: "a.b.c.d.e") }
        let critical: [String: JSONValue] = ["alg": .string("ES256"), "crit": SampleProvider.list(["b64"])]
        expectRefusal("JSON Web Token") { try provider.person(by: try provider.token(header: critical)) }
    }

    @Test func `Only a published key for signatures counts`() throws {
        let other: SampleProvider = try SampleProvider()
        let carried: String = try other.token(header: ["alg": .string("ES256"), "jwk": .object(other.publicKey)])
        expectRefusal("not signed") { try provider.person(by: carried) }
        _ = try provider.person(by: carried, keys: [provider.publicKey, other.publicKey])
        let encrypting: [String: JSONValue] = other.publicKey.merging(["use": .string("enc")]) { $1 }
        expectRefusal("not signed") { try provider.person(by: carried, keys: [provider.publicKey, encrypting]) }
        expectRefusal("publishes no key") { try SigningKeys(try SampleProvider.answer([:])) }
    }

    @Test func `An RSA key needs 2048 bits`() throws {
        for (size, isAccepted) in [(2048, true), (1024, false)] {
            let key: _RSA.Signing.PrivateKey = try _RSA.Signing.PrivateKey(unsafeKeySize: .init(bitCount: size))
            let numbers: _RSA.Signing.PublicKey.Primitives = try key.publicKey.getKeyPrimitives()
            let published: [String: JSONValue] = [
                "kty": .string("RSA"), "n": .string(String(base64URLOf: numbers.modulus)),
                "e": .string(String(base64URLOf: numbers.publicExponent)),
            ]
            let text: String = try provider.unsigned(header: ["alg": .string("RS256")])
            let signature: Data = try key.signature(for: Array(text.utf8), padding: .insecurePKCS1v1_5)
                .rawRepresentation
            let token: String = text + "." + String(base64URLOf: signature)
            #expect(((try? provider.person(by: token, keys: [provider.publicKey, published])) != nil) == isAccepted)
        }
    }

    @Test func `No change of a token's signed part is accepted`() throws {
        let token: [Character] = Array(try provider.token())
        let signedCount: Int = try #require(token.lastIndex(of: "."))
        var random: SeededRandom = SeededRandom(seed: 7)
        for _ in 0..<200 {
            var changed: [Character] = token
            let index: Int = Int.random(in: 0...signedCount, using: &random)
            changed.replaceSubrange(index...index, with: "A.=é0".shuffled(using: &random).prefix(index % 3))
            #expect(changed == token || (try? provider.person(by: String(changed))) == nil, "\(String(changed))")
        }
    }
}
