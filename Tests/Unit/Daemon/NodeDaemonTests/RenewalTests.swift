import ClusterMessages
import ClusterModel
import ClusterWire
import Primitives
import Testing

@testable import NodeDaemon

@Suite struct RenewalTests {
    private let begin = Instant(nanoseconds: 1_000_000_000_000)

    /// The backoff has ±25% jitter, so that nodes that failed together do not retry together.
    private func expect(_ pace: RenewalBackoff, restsFor seconds: Double, from now: Instant) {
        #expect(!pace.allows(now + .seconds(seconds * 0.74)))
        #expect(pace.allows(now + .seconds(seconds * 1.26)))
    }

    @Test func failedRenewalsBackOffExponentially() {
        var pace = RenewalBackoff()
        #expect(pace.allows(begin))
        for seconds in [1.0, 2, 4, 8, 16, 32, 60, 60, 60] {
            pace.onFailure(begin)
            expect(pace, restsFor: seconds, from: begin)
        }
        pace.onSuccess(begin, isStillDue: false)
        #expect(pace.allows(begin))
        pace.onFailure(begin)
        expect(pace, restsFor: 1, from: begin)
    }

    /// This can happen only if a clock is wrong.
    @Test func aNewCertificateThatIsAlreadyDueDelaysTheNextRenewal() {
        var pace = RenewalBackoff()
        pace.onSuccess(begin, isStillDue: true)
        #expect(!pace.allows(begin + .seconds(59)))
        #expect(pace.allows(begin + .seconds(60)))
    }

    // MARK: Answers

    private func answer(_ certificate: String, _ member: TestMember) throws -> Admission {
        Admission(certificate: certificate, rootCertificates: try member.credentials.rootsPEM())
    }

    @Test func renewalReplacesTheCertificateAndKeepsTheKey() throws {
        let member = try TestMember()
        let certificate = try member.certificate()
        let renewed = try member.credentials.renewed(by: answer(certificate, member), at: TestMember.now)
        #expect(try renewed.certificatePEM() == certificate)
        #expect(try renewed.keyPEM() == member.credentials.keyPEM())
    }

    @Test func theCertificateOfAnotherNodeIsRefused() throws {
        let member = try TestMember()
        var other = member.identity
        other.node = NodeID(value: 1)
        let answer = try answer(member.certificate(of: other), member)
        let refusal = #expect(throws: Failure.self) { try member.credentials.renewed(by: answer, at: TestMember.now) }
        #expect(refusal?.message.contains("\(other.node)") == true)
    }

    /// Such a certificate would be worse than the node's current one.
    @Test func r27aCertificateNotYetValidByTheLocalClockIsRejected() throws {
        let member = try TestMember()
        let answer = try answer(member.certificate(at: TestMember.now + .seconds(86_400)), member)
        let refusal = #expect(throws: Failure.self) { try member.credentials.renewed(by: answer, at: TestMember.now) }
        #expect(refusal?.code == .failedPrecondition)
    }
}
