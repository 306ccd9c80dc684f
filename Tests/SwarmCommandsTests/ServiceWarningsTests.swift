import Testing

@testable import SwarmCommands

@Suite struct ServiceWarningsTests {
    @Test func aMissingVirtualIPIsReportedOnceForEachNetwork() {
        let back = "for now, the service has no virtual IP in network back"
        let front = "for now, the service has no virtual IP in network front"
        var warnings = ServiceWarnings()
        var atOnce = warnings.add([front, "another"], of: "web")
        for number in 1...300 { atOnce += warnings.add([back], of: "s\(number)") }
        #expect(atOnce == ["another"])
        let expected = ["300 services (s1, s2, s3 and 297 more): \(back)", "service web: \(front)"]
        #expect(warnings.grouped == expected)
    }
}
