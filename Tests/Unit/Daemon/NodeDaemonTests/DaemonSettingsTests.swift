import Primitives
import Testing

@testable import NodeDaemon

@Suite struct DaemonSettingsTests {
    @Test func labelsAreReadAsDockerReadsThem() throws {
        let labels = try DaemonSettings.pairs(
            ["zone=eu", "url=a=b c", "ssd=", "zone=eu"], of: "--label", example: "a=b")
        #expect(labels == ["zone": "eu", "url": "a=b c", "ssd": ""])
    }

    @Test(
        arguments: [
            (["zone=eu", "ssd"], "\"ssd\" is not KEY=VALUE"), (["=eu"], "\"=eu\" is not KEY=VALUE"),
            (["my zone=eu"], "\"my zone=eu\" is not KEY=VALUE"),
            (["zone=eu", "zone=us"], "zone has two values, \"eu\" and \"us\""),
        ] as [([String], String)])
    func malformedOrConflictingLabelsAreRejected(texts: [String], reason: String) {
        let failure = #expect(throws: Failure.self) {
            try DaemonSettings.pairs(texts, of: "--label", example: "zone=eu")
        }
        #expect(failure?.message.hasPrefix("--label: \(reason)") == true, "\(String(describing: failure))")
    }
}
