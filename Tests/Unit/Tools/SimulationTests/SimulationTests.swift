import Simulation
import Testing

/// A fault phase that unoptimized code simulates in seconds.
let shortFaultSeconds = 3

/// Records an issue if the run violates an invariant.
func simulate(_ seed: UInt64, faultSeconds: Int) -> SimulationResult {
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

@Suite struct SimulationTests {
    @Test(arguments: [1, 2, 3, 4, 6, 7] as [UInt64]) func clusterConvergesAfterItsFaults(seed: UInt64) {
        #expect(simulate(seed, faultSeconds: shortFaultSeconds).coverage[.clusterConverged] == 1)
    }

    @Test func aScriptEndsTheRunAtAWrongStep() {
        let result: SimulationResult = Simulation(seed: 1, script: Script("# A comment.\nsleep soon\n")).run()
        #expect(result.violation == Violation.liveness("the script stops in line 2: there is no time soon"))
    }

    /// The store's first and later versions prepare their data for seconds, and its health check has no start period.
    @Test func noVersionOfAStoreIsStoppedForALateCheck() {
        var stops: [String] = []
        let result = Simulation(seed: 9_000_019, faultSeconds: 30) {
            if $0.contains("unhealthy container") { stops.append($0) }
        }.run()
        #expect(result.violation == nil)
        #expect(stops == [])
    }

    /// Hash seeds differ between processes, and so does the order of every `Set`, `Dictionary` and persistent map.
    @Test(arguments: [5, 12, 15] as [UInt64]) func seedReproducesTheRunInAnotherProcess(seed: UInt64) throws {
        var story: [String] = []
        let result = Simulation(seed: seed, faultSeconds: shortFaultSeconds) { story.append($0) }.run()
        #expect(story.count > 10)
        story.append("seed \(seed): \(Double(result.simulated) / 1_000_000) simulated seconds, digest \(result.digest)")
        let (status, other) = try SimulatorProgram.run("--trace", "\(seed)", "--fault-seconds", "\(shortFaultSeconds)")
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
