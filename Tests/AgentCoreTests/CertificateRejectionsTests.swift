import AgentCore
import Testing

@Suite struct CertificateRejectionsTests {
    private let managers = ["a:1", "b:1", "c:1"]

    /// Whether the managers count as agreed after each of them has said so.
    private func verdicts(of speakers: [String], after verdicts: CertificateRejections = CertificateRejections()) -> [Bool] {
        var verdicts = verdicts
        return speakers.map { verdicts.onLapse(at: $0, known: managers) }
    }

    /// R27: its clock may be the one that is wrong.
    @Test func oneManagersClockDoesNotSpeakForTheOthers() {
        #expect(verdicts(of: ["a:1", "a:1", "b:1"]) == [false, false, false])
    }

    @Test func whatAllManagersSayCounts() {
        #expect(verdicts(of: ["a:1", "c:1", "b:1"]) == [false, false, true])
    }

    @Test func whoIsNotReachedHasNoSay() {
        var earlier = CertificateRejections()
        earlier.onSilence(at: "b:1")
        #expect(verdicts(of: ["a:1", "c:1"], after: earlier) == [false, true])
        // It had said so before.
        _ = earlier.onLapse(at: "a:1", known: managers)
        earlier.onSilence(at: "a:1")
        #expect(verdicts(of: ["c:1"], after: earlier) == [true])
    }

    @Test func aManagerThatTakesTheCertificateHasChangedItsMind() {
        var earlier = CertificateRejections()
        _ = earlier.onLapse(at: "a:1", known: managers)
        earlier.onOther(at: "a:1")
        #expect(verdicts(of: ["b:1", "c:1", "a:1"], after: earlier) == [false, false, true])
    }

    /// Also where there were more of them.
    @Test func theOnlyManagerSpeaksForAll() {
        var verdicts = CertificateRejections()
        let among = verdicts.onLapse(at: "a:1", known: managers)
        let alone = verdicts.onLapse(at: "a:1", known: ["a:1"])
        #expect(!among && alone)
    }
}
