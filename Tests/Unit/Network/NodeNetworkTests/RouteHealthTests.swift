import ClusterModel
import Primitives
import Testing

@testable import DoorProxy

@Suite struct RouteHealthTests {
    /// Each letter is a sample, a minute after the last: a good answer, an error, a timeout, 100 good answers, 100 errors,
    /// a replaced task, an idle hour, five quick hang-ups, or one after a wait.
    /// The verdicts have an `x` where the route fails.
    @Test(arguments: [
        ("eeeeeggggg", "....xxxxx."), ("ttttt", "....x"), ("Geeeeeee", ".......x"), ("GEG", ".x."),
        ("ggeggeggeggeggegge", ".................."), ("Er", "x."), ("E-", "x."),
        ("HGH", "..."), ("HH", ".x"), ("wwwww", "....x"),
    ])
    func `A route fails while most of its last requests do`(samples: String, expected: String) throws {
        let kinds: [Character: RouteHealth.Outcomes] = [
            "g": .init(good: 1), "e": .init(bad: 1), "t": .init(silent: 1), "G": .init(good: 100), "E": .init(bad: 100),
            "H": .init(silent: 5, abandoned: 5), "w": .init(silent: 1, abandoned: 1, hasWaited: true),
        ]
        var (health, now, verdicts) = (RouteHealth(), Instant(nanoseconds: 0), "")
        for sample in samples {
            now = now + .seconds(sample == "-" ? 3600 : 60)
            let plan = try ProxyPlan.sample(tasks: sample == "r" ? [3] : [2])
            health.take(["web.1": kinds[sample] ?? .init()], plan, at: .zero, now: now)
            verdicts += health.faults.isEmpty ? "." : "x"
        }
        #expect(verdicts == expected)
    }

    @Test func `Repeated attempts and held requests are no errors`() throws {
        let table = """
            # pxname,svname,stot,req_tot,hrsp_5xx,eresp,cli_abrt
            web.1,10.0.1.2:80,20,10,1,1,2
            web.1,hold,9,9,9,0,0
            """
        var meter = TrafficMeter()
        let statistics = try #require(ProxyStatistics(table))
        _ = meter.take([1: statistics], held: nil, try ProxyPlan.sample(), now: Instant(nanoseconds: 0))
        let found = try #require(meter.outcomes["web.1"])
        #expect([found.good, found.bad, found.silent, found.abandoned] == [9, 1, 3, 2])
    }
}
