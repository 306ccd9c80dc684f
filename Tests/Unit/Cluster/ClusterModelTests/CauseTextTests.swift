import ClusterModel
import Testing

@Suite struct CauseTextTests {
    /// Released clients look for these words, and released daemons write them.
    @Test func theWordsAreThoseOfTheReleases() {
        #expect(CauseText.canaryTakenBack == "canary taken back")
        #expect(CauseText.noCommand == "no command: ")
        #expect(CauseText.postStart == "post_start: ")
        #expect(CauseText.unclearPort.before == "the image ")
        #expect(CauseText.unclearPort.after == " exposes ")
        #expect(CauseText.programNotFound == "executable file not found in $PATH")
        #expect(CauseText.certificateExpired == "certificate expired")
        #expect(CauseText.sharedIdentity == "this node's identity")
        #expect(CauseText.noVirtualIP == "for now, the service has no virtual IP")
        #expect(CauseText.onOneManager == " is on this manager only: ")
    }
}
