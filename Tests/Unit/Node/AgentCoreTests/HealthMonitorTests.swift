import AgentCore
import ClusterModel
import Primitives
import Testing

@Suite struct HealthMonitorTests {
    private let start = Instant(nanoseconds: 1_000_000_000)

    private func check(
        interval: Int, startPeriod: Int = 0, startInterval: Int = 0, retries: Int = 3
    ) -> Healthcheck {
        Healthcheck(
            test: ["CMD", "ok"], interval: .seconds(interval), startPeriod: .seconds(startPeriod),
            startInterval: .seconds(startInterval), retries: retries)
    }

    /// Runs the check until the container is healthy or unhealthy, for at most ten minutes.
    ///
    /// - Parameters:
    ///   - up: when the program starts to answer, in seconds; nil for never.
    ///   - effort: how long each probe takes.
    /// - Returns: when each probe began, and the end of the last one, in milliseconds after the start.
    private func run(
        _ check: Healthcheck, up: Int?, effort: Duration = .milliseconds(10)
    ) throws -> (state: HealthState, probes: [Int64], end: Int64) {
        var monitor = try #require(HealthMonitor(check, startedAt: start))
        var (now, probes) = (start, [Int64]())
        while monitor.state == .starting, now < start + .seconds(600) {
            now = try #require(monitor.nextProbeAt)
            #expect(monitor.onTick(now: now) == [.probe(timeout: .seconds(30))] && monitor.nextProbeAt == nil)
            probes.append((now - start).wholeMilliseconds)
            let isUp = up.map { now >= start + .seconds($0) } == true
            now = now + effort
            monitor.onResult(exitCode: isUp ? 0 : 1, now: now)
        }
        if monitor.state != .starting { #expect(monitor.nextProbeAt == now + check.interval, "then as it says") }
        return (monitor.state, probes, (now - start).wholeMilliseconds)
    }

    /// Docker's first probe comes after the interval, so this service would be unavailable for 20 minutes after each
    /// start.
    @Test func aNewContainerIsFoundHealthySoon() throws {
        let first = try run(check(interval: 1_200), up: 0)
        #expect(first.state == .healthy && first.probes == [100])
        let slow = try run(check(interval: 1_200), up: 7)
        #expect(slow.state == .healthy && slow.end < 8_100)
        #expect(zip(slow.probes, slow.probes.dropFirst()).allSatisfy { $1 - $0 <= 1_010 }, "\(slow.probes)")
    }

    @Test func anIntervalBelowASecondStaysAsItIs() throws {
        let quick = Healthcheck(test: ["CMD", "ok"], interval: .milliseconds(50), retries: 100)
        #expect(try run(quick, up: 1, effort: .zero).probes.prefix(4) == [50, 100, 150, 200])
    }

    /// Early probes do not consume retries: a slow program still gets its full time, such as 30 s.
    @Test(arguments: [(10, 3, 0), (30, 1, 0), (5, 2, 20), (1, 3, 0)])
    func aSlowProgramHasTheTimeThatIntervalAndRetriesGiveIt(interval: Int, retries: Int, period: Int) throws {
        let check = check(interval: interval, startPeriod: period, retries: retries)
        let patience = period + interval * retries
        #expect(try run(check, up: patience - 1).state == .healthy)
        let never = try run(check, up: nil)
        #expect(never.state == .unhealthy)
        #expect((patience * 1_000...(patience + 2 * retries) * 1_000).contains(Int(never.end)), "\(never.end)")
    }

    @Test func anExplicitStartIntervalIsKept() throws {
        let own = try run(check(interval: 30, startPeriod: 60, startInterval: 4), up: 11, effort: .zero)
        #expect(own.probes == [4_000, 8_000, 12_000])
    }

    /// A slow check does not run back to back.
    @Test func probesTakeHalfOfTheTimeAtMost() throws {
        let heavy = try run(check(interval: 30), up: 13, effort: .seconds(3))
        #expect(heavy.probes == [100, 6_100, 12_100, 18_100])
    }

    /// PostgreSQL's image answers while it initializes its first database, and then restarts.
    @Test func dockerProbeIntervalDisablesEarlyProbes() throws {
        #expect(try run(check(interval: 10).withDockerProbeInterval, up: 3, effort: .zero).probes == [10_000])
        #expect(
            try run(check(interval: 10, startPeriod: 30).withDockerProbeInterval, up: 6, effort: .zero).probes == [
                5_000, 10_000,
            ])
        let own = check(interval: 10, startInterval: 2)
        #expect(own.withDockerProbeInterval == own)
        #expect(Healthcheck(test: ["CMD", "ok"]).withDockerProbeInterval.startInterval == .seconds(30))
    }
}
