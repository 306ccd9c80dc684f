import AgentCore
import Testing

@Suite struct CertificateRejectionsTests {
    private let managers = ["a:1", "b:1", "c:1"]

    /// Returns, after each manager's rejection of the certificate, whether the managers count as unanimous.
    private func verdicts(of speakers: [String], after verdicts: CertificateRejections = CertificateRejections())
        -> [Bool]
    {
        var verdicts = verdicts
        return speakers.map { verdicts.onLapse(at: $0, known: managers) }
    }

    /// R27: that manager's clock may be the wrong one.
    @Test func rejectionsBySomeManagersAreNotUnanimous() {
        #expect(verdicts(of: ["a:1", "a:1", "b:1"]) == [false, false, false])
    }

    @Test func rejectionsByAllManagersAreUnanimous() {
        #expect(verdicts(of: ["a:1", "c:1", "b:1"]) == [false, false, true])
    }

    @Test func unreachableManagersAreNotCounted() {
        var earlier = CertificateRejections()
        earlier.onSilence(at: "b:1")
        #expect(verdicts(of: ["a:1", "c:1"], after: earlier) == [false, true])
        // This manager had rejected the certificate before it became unreachable.
        _ = earlier.onLapse(at: "a:1", known: managers)
        earlier.onSilence(at: "a:1")
        #expect(verdicts(of: ["c:1"], after: earlier) == [true])
    }

    @Test func aManagerThatAcceptsTheCertificateWithdrawsItsRejection() {
        var earlier = CertificateRejections()
        _ = earlier.onLapse(at: "a:1", known: managers)
        earlier.onOther(at: "a:1")
        #expect(verdicts(of: ["b:1", "c:1", "a:1"], after: earlier) == [false, false, true])
    }

    /// This also holds if there were more managers earlier.
    @Test func aRejectionByTheOnlyManagerIsUnanimous() {
        var verdicts = CertificateRejections()
        let among = verdicts.onLapse(at: "a:1", known: managers)
        let alone = verdicts.onLapse(at: "a:1", known: ["a:1"])
        #expect(!among && alone)
    }
}
