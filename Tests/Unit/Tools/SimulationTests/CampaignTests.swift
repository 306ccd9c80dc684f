import Foundation
import Testing

@testable import Simulation

/// The output and exit status of `simulator --seeds`.
@Suite struct CampaignTests {
    private static let run = Simulation(seed: 1, faultSeconds: 1).run()

    private func report(of count: UInt64) -> CampaignReport {
        var report = CampaignReport(count: count)
        for seed in 0..<count {
            report.onPassed(seed: seed, simulated: Self.run.simulated, counts: Self.run.coverage.counts)
        }
        return report
    }

    @Test func missingCoverageFailsACampaignOfAThousandSeeds() {
        let few = report(of: CampaignReport.completeCount - 1)
        #expect(few.exitCode == 0 && few.missing.isEmpty)
        let many = report(of: CampaignReport.completeCount)
        #expect(many.exitCode == 3)
        #expect(many.lines(seconds: 1).contains { $0.hasPrefix("never occurred in 1000 seeds: ") })
    }

    @Test func theOrdinaryBuildHasNoMutants() throws {
        let (status, text) = try SimulatorProgram.run("1", "--mutant", "EXIT_IGNORED")
        #expect(status == 64 && text.contains("this build has no mutants"), "\(text)")
    }

    @Test func theWorstFailureIsTheExitCode() {
        var report = report(of: 5)
        report.onFailed(.crash)
        #expect(report.exitCode == 4)
        report.onFailed(.liveness)
        #expect(report.exitCode == 2)
        report.onFailed(.safety)
        #expect(report.exitCode == 1)
        #expect(report.lines(seconds: 2).last?.hasPrefix("{\"seeds\":5,\"failed\":3,") == true)
    }

    @Test func theProgramRunsItsSeedsAndEndsWithJSON() throws {
        let (status, text) = try SimulatorProgram.run("--seeds", "2", "--first", "7")
        #expect(status == 0, "\(text)")
        struct Last: Decodable {
            let seeds, failed: Int
            let simulatedHours, seconds: Double
        }
        let line = try #require(text.split(separator: "\n").last)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let last = try decoder.decode(Last.self, from: Data(line.utf8))
        #expect(last.seeds == 2 && last.failed == 0 && last.simulatedHours > 0, "\(line)")
    }
}
