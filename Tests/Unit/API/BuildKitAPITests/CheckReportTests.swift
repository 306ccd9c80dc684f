import DockerSchema
import Dockerfile
import Testing

@testable import BuildKitAPI

/// The output of `docker build --check`.
@Suite struct CheckReportTests {
    private static func report(_ text: String) -> CheckReport {
        CheckReport(text, name: "Dockerfile", BuildOptions(), BuildPlatform(os: "linux", architecture: "amd64"))
    }

    @Test func warningsHaveTheirRuleAndLine() throws {
        let report = Self.report("FROM scratch\nMAINTAINER ann\n")
        #expect(report.warnings.map(\.ruleName) == ["MaintainerDeprecated"])
        #expect(report.warnings.first?.location.ranges.first?.start.line == 2)
        let metadata = try report.metadata()
        #expect(metadata["result.statuscode"] == Array("1".utf8))
        #expect(try DockerJSON.decode(CheckReport.self, from: try #require(metadata["result.json"])) == report)
        #expect(try Self.report("FROM scratch\n").metadata()["result.statuscode"] == Array("0".utf8))
        #expect(Self.report("FROM scratch\nLABEL version=$VERSOIN\n").warnings.map(\.ruleName) == ["UndefinedVar"])
    }

    @Test func anUnknownInstructionIsABuildError() throws {
        let error = try #require(Self.report("FROM scratch\nRUNN make\n").buildError)
        #expect(error.message.contains("RUNN") && error.location.ranges.first?.start.line == 2)
    }
}
