import ClusterModel
import DockerSchema
import Testing

@testable import StackClient

@Suite struct ServiceWarningsTests {
    @Test func aMissingVirtualIPIsReportedOnceForEachNetwork() {
        let back = "in other words: no virtual IP in network back"
        let front = "for now, the service has no virtual IP in network front"
        var warnings = ServiceWarnings()
        let first = Docker.Updated(Warnings: ["another"]).adding([DaemonWarning(.noVirtualIP, front)])
        var atOnce = warnings.add(first.warnings, of: "web")
        let answer = Docker.Updated().adding([DaemonWarning(.noVirtualIP, back)])
        for number in 1...300 { atOnce += warnings.add(answer.warnings, of: "s\(number)") }
        #expect(atOnce == ["another"])
        let expected = ["service web: \(front)", "300 services (s1, s2, s3 and 297 more): \(back)"]
        #expect(warnings.grouped == expected)
    }
}
