import ClusterModel
import Crypto
import Foundation
import NIOHTTP1
import Primitives
import SwiftASN1
import Testing
import X509

@testable import ACME

@Suite struct ACMEClientTests {
    private func bytes(_ base64URL: String) throws -> Data {
        let text = base64URL.replacing("-", with: "+").replacing("_", with: "/")
        return try #require(Data(base64Encoded: text + String(repeating: "=", count: (4 - text.count % 4) % 4)))
    }

    /// A client whose POST requests `answer` handles.
    private func client(
        newAccount: String = "https://ca.test/account", sleep: @escaping (Duration) -> Void = { _ in },
        answer: @escaping (Data) throws -> ACMEClient.Answer
    ) throws -> ACMEClient {
        var settings = ACMESettings()
        (settings.directory, settings.accountKey) = ("https://ca.test/dir", ACMEKey().bytes)
        let directory = try Data(json: ["newNonce": "https://ca.test/n", "newAccount": newAccount, "newOrder": ""])
        return try ACMEClient(settings, sleep: sleep) { _, body in
            try body.map(answer) ?? ACMEClient.Answer(status: 200, headers: ["Replay-Nonce": "first"], body: directory)
        }
    }

    private func problem(_ kind: String, _ status: UInt, _ headers: HTTPHeaders) throws -> ACMEClient.Answer {
        let body = try Data(json: ["type": "urn:ietf:params:acme:error:" + kind, "detail": "no\u{1b}way"])
        return ACMEClient.Answer(status: status, headers: headers, body: body)
    }

    private func order(_ status: String) throws -> ACMEClient.Answer {
        let body = try JSONSerialization.data(withJSONObject: ["status": status, "authorizations": [], "finalize": ""])
        return ACMEClient.Answer(status: 200, body: body)
    }

    /// A registered client that gets `answers` in turn.
    private func client(answers: [ACMEClient.Answer], sleep: @escaping (Duration) -> Void) async throws -> ACMEClient {
        let account = ACMEClient.Answer(status: 201, headers: ["Location": "https://ca.test/1"], body: Data("{}".utf8))
        var rest = ([account] + answers)[...]
        let registered = try client(sleep: sleep) { _ in rest.popFirst() ?? ACMEClient.Answer(status: 500) }
        try await registered.register()
        return registered
    }

    /// The key and thumbprint of RFC 9449, sections 4.1 and 6.1.
    @Test func theThumbprintIsCanonical() throws {
        let point =
            try bytes("l8tFrhx-34tV3hRICRDY9zCkDlpBhF42UQUfWVAWBFs")
            + bytes("9VE4jf_Ok_o64zbTTlcuNJajHmt6v9TDVrU0CdvGRDA")
        let jwk = ACMEKey.jwk(try P256.Signing.PublicKey(rawRepresentation: point))
        #expect(SHA256.hash(data: Data(jwk.utf8)).base64URL == "0ZcOCORZNYy-DWpqq30jZyJGHTN0d2HglBV3uiguA4I")
    }

    @Test func aRefusedNonceIsReplacedByTheOneInTheRefusal() async throws {
        var nonces: [String?] = []
        let client = try client { body in
            let fields = try JSONDecoder().decode([String: String].self, from: body)
            let header = try JSONSerialization.jsonObject(with: bytes(fields["protected"] ?? ""))
            nonces.append((header as? [String: Any])?["nonce"] as? String)
            if nonces.count == 1 { return try problem("badNonce", 400, ["Replay-Nonce": "second"]) }
            return ACMEClient.Answer(status: 201, headers: ["Location": "https://ca.test/1"], body: Data("{}".utf8))
        }
        try await client.register()
        #expect(nonces == ["first", "second"])
    }

    @Test func retriesOfNoncesEnd() async throws {
        var count = 0
        let client = try client { _ in
            count += 1
            return try problem("badNonce", 400, [:])
        }
        await #expect(throws: ACMERefusal.self) { try await client.register() }
        #expect(count == ACMELimits.nonceRetries + 1)
    }

    @Test func aRateLimitSaysWhenToReturn() async throws {
        let client = try client { _ in try problem("rateLimited", 429, ["Retry-After": "3600"]) }
        let refusal = await #expect(throws: ACMERefusal.self) { try await client.register() }
        #expect(refusal?.retryAfter == .seconds(3600) && refusal?.isFinal == false)
        #expect(refusal?.description == "the authority refused the account: no way (rateLimited)")
        #expect(ACMERefusal.delay("Thu, 01 Jan 1970 00:02:00 GMT", now: .zero) == .seconds(120))
    }

    @Test func aBusyOrLaggingAuthorityIsAskedAgain() async throws {
        let answers = [
            try problem("accountDoesNotExist", 400, [:]), try problem("malformed", 404, [:]),
            try problem("rateLimited", 503, ["Retry-After": "7"]),
            try problem("rateLimited", 429, ["Retry-After": "1"]),
            try order("ready"),
        ]
        var delays: [Int64] = []
        let client = try await client(answers: answers) { delays.append($0.components.seconds) }
        let status = try await client.order(at: "https://ca.test/order").status
        #expect(status == .ready && delays == [1, 2, 7, 8])
    }

    @Test func anOrderThatStaysMissingIsGivenUp() async throws {
        var count = 0
        let answers = Array(repeating: try problem("malformed", 404, [:]), count: 9)
        let client = try await client(answers: answers) { _ in count += 1 }
        let refusal = await #expect(throws: ACMERefusal.self) { try await client.order(at: "https://ca.test/order") }
        #expect(refusal?.isFinal == true && count == ACMELimits.transientDelays.count)
    }

    @Test func aLongOrUnknownWaitIsLeftToTheNextAttempt() async throws {
        for answer in [try problem("rateLimited", 503, ["Retry-After": "31"]), try problem("rateLimited", 429, [:])] {
            let client = try await client(answers: [answer, try order("ready")]) { _ in }
            await #expect(throws: ACMERefusal.self) { try await client.order(at: "https://ca.test/order") }
        }
    }

    @Test func aStaleStatusDoesNotEndFinalization() async throws {
        let answers = try ["processing", "pending", "ready", "valid"].map { try order($0) }
        let client = try await client(answers: answers) { _ in }
        let status = try await client.outcome(ofOrder: "https://ca.test/order").status
        #expect(status == .valid)
    }

    @Test func theLinkForAPausedHostIsQuotedWhole() {
        let detail =
            String(repeating: "word ", count: 40) + "https://ca.test/?jwt=" + String(repeating: "x", count: 300)
        #expect(ACMEProblem(detail: detail).description == detail)
    }

    @Test func nothingIsSentWithoutTLS() async throws {
        let client = try client(newAccount: "http://ca.test/account") { _ in
            Issue.record("a request was sent")
            return ACMEClient.Answer(status: 500)
        }
        await #expect(throws: Failure.self) { try await client.register() }
    }

    @Test func aChainMustMatchKeyAndHost() throws {
        let (key, host) = (ACMEKey(), try HostName("*.shop.test"))
        let request = try CertificateSigningRequest(derEncoded: key.signingRequest(for: host))
        let name = try DistinguishedName { CommonName("authority") }
        let text = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: request.publicKey,
            notValidBefore: Date(timeIntervalSince1970: 100), notValidAfter: Date(timeIntervalSince1970: 900),
            issuer: name, subject: name, signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try #require(try request.attributes.extensionRequest).extensions,
            issuerPrivateKey: .init(P256.Signing.PrivateKey())
        ).serializeAsPEM().pemString
        let chain = try IssuedChain(text + "\n", host: host, key: key)
        #expect(chain.pem == text + "\n" + key.key.pemRepresentation + "\n")
        #expect(chain.notAfter == .zero + .seconds(900))
        #expect(throws: Failure.self) { try IssuedChain(text, host: host, key: ACMEKey()) }
        #expect(throws: Failure.self) { try IssuedChain(text, host: HostName("shop.test"), key: key) }
        for other in ["", "<html>", chain.pem] {
            #expect(throws: Failure.self) { try IssuedChain(other, host: host, key: key) }
        }
    }

    @Test func theCheckFollowsRedirectsOnlyToTheSamePath() {
        #expect(ChallengeProbe.follows("https://www.shop.test/a", path: "/a"))
        for other in ["https://shop.test/b", "http://shop.test:2375/a", "ftp://shop.test/a", "http://shop.test/a?b"] {
            #expect(!ChallengeProbe.follows(other, path: "/a"))
        }
    }
}
