import ClusterModel
import Primitives
import Testing

@testable import ClusterWire

@Suite struct ExpiringSecretTests {
    private let tokens = JoinTokens(
        workerSecret: String(repeating: "w", count: 25), managerSecret: String(repeating: "m", count: 25))
    private let end = Timestamp.zero + .seconds(1_800_000_000)

    private func refusal(of secret: String, by tokens: JoinTokens, at now: Timestamp) -> String {
        do {
            return "admitted as \(try tokens.role(of: secret, at: now))"
        } catch { return error.message }
    }

    @Test func itGrantsItsRoleUntilItsEnd() throws {
        for (role, lasting) in [(NodeRole.worker, tokens.workerSecret), (.manager, tokens.managerSecret)] {
            let secret = ExpiringSecret.make(from: lasting, until: end)
            #expect(try tokens.role(of: secret, at: end - .seconds(1)) == role)
            #expect(refusal(of: secret, by: tokens, at: end).hasPrefix("the join token expired at 2027-01-15T08:00:00"))
            #expect(try tokens.role(of: lasting, at: end) == role)
        }
    }

    @Test func itFitsIntoATokenAndIsNoLastingSecret() throws {
        let secret = ExpiringSecret.make(from: tokens.workerSecret, until: end)
        let token = JoinToken(rootDigest: String(repeating: "0", count: 50), secret: secret, addresses: [])
        #expect(try JoinToken(parsing: token.description) == token)
        #expect(tokens.role(of: secret) == nil)
    }

    @Test func aChangedDigitOrARotationInvalidatesIt() {
        let secret = ExpiringSecret.make(from: tokens.workerSecret, until: end)
        let invalid = "the join token is not valid any more"
        for position in 0..<secret.count {
            var digits = Array(secret)
            digits[position] = digits[position] == "z" ? "y" : "z"
            #expect(refusal(of: String(digits), by: tokens, at: .zero).hasPrefix(invalid))
        }
        var rotated = tokens
        rotated.workerSecret = String(repeating: "x", count: 25)
        #expect(refusal(of: secret, by: rotated, at: .zero).hasPrefix(invalid))
        #expect(refusal(of: ExpiringSecret.make(from: "", until: end), by: JoinTokens(), at: .zero).hasPrefix(invalid))
    }
}
