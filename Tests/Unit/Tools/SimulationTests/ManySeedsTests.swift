import ClusterModel
import Foundation
import Simulation
import Testing

/// `SEED=n` runs one seed, `SEEDS=n` the first n. `make test` leaves this suite to `make test-cluster`.
@Suite struct ManySeedsTests {
    private static let environment = ProcessInfo.processInfo.environment
    /// With fewer seeds, one of the rare events may not happen.
    private static let leastSeeds = 50

    #if DEBUG
        private static let runsManySeeds = environment["SEEDS"] != nil || environment["SEED"] != nil
    #else
        private static let runsManySeeds = true
    #endif
    private static let manySeeds = ConditionTrait.enabled(
        if: runsManySeeds, "takes minutes in a debug build: set SEEDS=50, or use make test-cluster")

    private static var seeds: [UInt64] {
        if let seed = environment["SEED"].flatMap({ UInt64($0) }) { return [seed] }
        return Array(1...(environment["SEEDS"].flatMap { UInt64($0) } ?? 100))
    }

    @Test(manySeeds) func clustersKeepTheirInvariantsUnderFaults() {
        var coverage = Coverage()
        for seed in Self.seeds { coverage += simulate(seed, faultSeconds: shortFaultSeconds).coverage }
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
            coverage += simulate(seed, faultSeconds: faultSeconds).coverage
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
            _ = simulate(seed, faultSeconds: faultSeconds)
        }
        #expect(!lines.isEmpty)
    }

    /// Each script runs with its mutant's seed, but without the bug.
    @Test(manySeeds) func scriptsOfTheMutantsPass() throws {
        let url = try #require(Bundle.module.url(forResource: "testdata/mutants", withExtension: "txt"))
        let lines = try String(contentsOf: url, encoding: .utf8).split(separator: "\n").filter { !$0.hasPrefix("#") }
        var played: Int = 0
        for line in lines {
            let words = line.split(separator: " ")
            let file: URL = url.deletingLastPathComponent().appendingPathComponent("scripts/\(words[0]).txt")
            guard let text = try? String(contentsOf: file, encoding: .utf8) else { continue }
            let seed = try #require(words.dropFirst(2).first.flatMap { UInt64($0) }, "\(line)")
            let result: SimulationResult = Simulation(seed: seed, script: Script(text)).run()
            #expect(result.violation == nil, "\(line)")
            played += 1
        }
        #expect(played > 0)
    }
}
