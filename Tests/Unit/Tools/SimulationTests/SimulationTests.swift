import ClusterModel
import Foundation
import Simulation
import Testing

/// `SEED=n` runs one seed, `SEEDS=n` the first n. Their fault phase is short, because `make test-core` is not optimized.
@Suite struct SimulationTests {
    private static let environment = ProcessInfo.processInfo.environment
    private static let faultSeconds = 3
    /// With fewer seeds, one of the rare events may not happen.
    private static let leastSeeds = 50

    #if DEBUG
        private static let runsManySeeds = environment["SEEDS"] != nil || environment["SEED"] != nil
    #else
        private static let runsManySeeds = true
    #endif
    private static let manySeeds = ConditionTrait.enabled(
        if: runsManySeeds, "takes minutes in a debug build: set SEEDS=50, or use make test")

    private static var seeds: [UInt64] {
        if let seed = environment["SEED"].flatMap({ UInt64($0) }) { return [seed] }
        return Array(1...(environment["SEEDS"].flatMap { UInt64($0) } ?? 100))
    }

    private func run(_ seed: UInt64, faultSeconds: Int) -> SimulationResult {
        let result = Simulation(seed: seed, faultSeconds: faultSeconds).run()
        if let violation = result.violation {
            Issue.record(
                """
                seed \(seed): \(violation)
                to see it again: simulator --trace \(seed) --fault-seconds \(faultSeconds)
                """)
        }
        return result
    }

    @Test(manySeeds) func clustersKeepTheirInvariantsUnderFaults() {
        var coverage = Coverage()
        for seed in Self.seeds { coverage += run(seed, faultSeconds: Self.faultSeconds).coverage }
        if Self.environment["SEED"] != nil { return }
        #expect(Self.seeds.count >= Self.leastSeeds, "SEEDS must be at least \(Self.leastSeeds); SEED=n runs one")
        // A simulation in which nothing happens proves nothing.
        #expect(coverage[.writeAcknowledged] > 5 * Self.seeds.count)
        #expect(coverage[.leaderElected] > Self.seeds.count)
        #expect(coverage[.readByLease] > Self.seeds.count)
        #expect(coverage[.tornWrite] > 0)
        #expect(coverage[.containerStarted] > Self.seeds.count / 5)
        #expect(coverage[.nodeRetired] > Self.seeds.count / 10)
        #expect(coverage[.managersSwapped] > 0)
        #expect(coverage[.clusterConverged] == Self.seeds.count)
    }

    /// Two or more seeds of every kind and ten of takeovers, beyond those of `make simulate`, with their whole fault phases.
    @Test(manySeeds) func clustersKeepTheirInvariantsUnderFaultsThatOutlastALease() {
        var coverage = Coverage()
        for seed: UInt64 in 1_001...1_240 where seed <= 1_048 || SimulationOptions(seed: seed).kind == .takeovers {
            let faultSeconds = SimulationOptions(seed: seed).faultSeconds
            #expect(Duration.seconds(faultSeconds) > LeaseLimits.duration)
            coverage += run(seed, faultSeconds: faultSeconds).coverage
        }
        #expect(coverage[.leaseRanOut] > 0)
        #expect(coverage[.standbyTookOver] > 0)
    }

    /// Each line has a seed, the length of its fault phase, and the bug that it found.
    @Test(manySeeds) func seedsOfTheLedgerPass() throws {
        let url = try #require(Bundle.module.url(forResource: "testdata/ledger", withExtension: "txt"))
        let lines = try String(contentsOf: url, encoding: .utf8).split(separator: "\n").filter { !$0.hasPrefix("#") }
        for line in lines {
            let words = line.split(separator: " ")
            let seed = try #require(words.first.flatMap { UInt64($0) }, "\(line)")
            let faultSeconds = try #require(words.dropFirst().first.flatMap { Int($0) }, "\(line)")
            _ = run(seed, faultSeconds: faultSeconds)
        }
        #expect(!lines.isEmpty)
    }

    /// Hash seeds differ between processes, and so does the order of every `Set`, `Dictionary` and persistent map.
    @Test(arguments: [5, 12, 15] as [UInt64]) func seedReproducesTheRunInAnotherProcess(seed: UInt64) throws {
        var story: [String] = []
        let result = Simulation(seed: seed, faultSeconds: Self.faultSeconds) { story.append($0) }.run()
        #expect(story.count > 10)
        story.append("seed \(seed): \(Double(result.simulated) / 1_000_000) simulated seconds, digest \(result.digest)")
        let (status, other) = try SimulatorProgram.run("--trace", "\(seed)", "--fault-seconds", "\(Self.faultSeconds)")
        #expect(status == 0)
        #expect(other == (story + ["all is well", ""]).joined(separator: "\n"))
    }

    /// Coverage lists the events that never occurred; `simulator` fails if there are any.
    @Test func coverageListsEventsThatNeverOccurred() {
        #expect(Coverage().missing.contains("fault tornWrite"))
        let coverage = Simulation(seed: 1, faultSeconds: 1).run().coverage
        #expect(!coverage.missing.contains("directive send"))
        var sum = coverage
        sum += coverage
        #expect(sum[.leaderElected] == 2 * coverage[.leaderElected])
    }
}
