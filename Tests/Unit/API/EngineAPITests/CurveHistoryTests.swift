import DockerSchema
import Primitives
import Testing

@testable import EnginePorts
@testable import MonitorAPI

@Suite struct CurveRingTests {
    private func points(_ ring: CurveRing, _ steps: ClosedRange<Int64>) -> [Float?] { steps.map { ring[$0]?.last } }

    @Test func `A ring keeps its newest steps, and skipped steps stay unknown`() {
        var ring = CurveRing(width: 2, capacity: 4)
        for step: Int64 in [10, 11, 12, 13, 15] { ring.set([0, Float(step)], at: step) }
        #expect(points(ring, 11...16) == [nil, 12, 13, nil, 15, nil])
        #expect(ring.count == 4)
        ring.set([0, 1], at: 1_000_000_000)
        #expect(ring.count == 1 && ring[15] == nil && ring[1_000_000_000]?.last == 1)
    }

    @Test func `A clock that is set back drops the later steps`() {
        var ring = CurveRing(width: 1, capacity: 4)
        for step: Int64 in 10...13 { ring.set([Float(step)], at: step) }
        ring.set([1], at: 11)
        #expect(points(ring, 10...13) == [10, 1, nil, nil])
        ring.set([2], at: 5)
        #expect(ring.count == 1 && ring[5]?.last == 2)
    }
}

@Suite struct CurveHistoryTests {
    /// Takes a sample every 15 s, beginning at a multiple of five minutes. The machine uses two processors, and each
    /// task one and 100 bytes.
    private struct Sampler {
        static let origin: Int64 = 1_800_000_000
        var history = CurveHistory()
        var seconds: Int64 = -15
        private var starts: [String: Int64] = [:]

        init(_ history: CurveHistory = CurveHistory()) {
            self.history = history
            run([])
        }

        private func time(_ seconds: Int64) -> Timestamp {
            Timestamp(nanoseconds: (Sampler.origin + seconds) * 1_000_000_000)
        }

        /// - Parameter tasks: ids such as `web.1`, of services in the stack `shop`.
        mutating func run(_ tasks: [String], steps: Int = 1, routes: [RouteResponses] = []) {
            for _ in 0..<steps {
                seconds += 15
                let elapsed = UInt64(seconds) * 1_000_000_000
                var sample = CurveSample(time: time(seconds), instant: Instant(nanoseconds: elapsed), routes: routes)
                sample.machine.cpuNanoseconds = 2 * elapsed
                for id in tasks {
                    let start = starts[id] ?? seconds - 15
                    starts[id] = start
                    sample.tasks[id] = CurveSample.RunningTask(
                        service: String(id.prefix { $0 != "." }), stack: "shop", startedAt: time(start),
                        counters: .init(cpuNanoseconds: UInt64(seconds - start) * 1_000_000_000, memoryBytes: 100))
                }
                history.record(sample)
            }
        }

        mutating func adopt(_ task: String, age: Int64) { starts[task] = seconds - age }

        func curves(_ subject: CurveHistory.Subject, _ span: Docker.Curves.Span = .hour, later: Int64 = 0)
            -> Docker.Curves
        {
            history.curves(of: subject, over: span, now: time(seconds + later))
        }
    }

    private let web = CurveHistory.Subject.services(["web"], stack: nil)

    @Test func `Curves end with the last complete step, and wait for its sample`() {
        var node = Sampler()
        node.run([], steps: 21)
        let (hour, day) = (node.curves(.node, later: 14), node.curves(.node, .day))
        #expect(hour.Start == Sampler.origin + 315 - 3_615 && hour.Step == 15 && hour.CPU.count == 241)
        #expect(hour.CPU.suffix(22) == [nil] + [Double?](repeating: 2, count: 21))
        #expect(day.Start == Sampler.origin - 86_400 && day.Step == 300 && day.CPU.count == 289)
        #expect(day.CPU.suffix(2) == [nil, 2])
        #expect(node.curves(.node, later: 16) == hour)
        #expect(node.curves(.node, later: 30).CPU.suffix(3) == [2, nil, nil])
    }

    @Test func `A service's curve survives its tasks, and is 0 without any`() {
        var node = Sampler(CurveHistory(tasks: 2))
        for tasks in [[], ["web.1"], ["web.1", "web.2"], ["web.3", "db.1"], ["db.1"]] { node.run(tasks) }
        #expect(node.curves(web).CPU.suffix(5) == [nil, 1, 2, 1, 0])
        #expect(node.curves(.services(["web"], stack: "shop")).Memory.suffix(5) == [nil, 100, 200, 200, 100])
        #expect(node.curves(.task("web.3")).CPU.suffix(3) == [nil, 1, nil])
        #expect(node.curves(.task("web.1")).CPU.allSatisfy { $0 == nil })
        #expect(node.curves(.services([], stack: "other")).CPU.allSatisfy { $0 == nil })
    }

    @Test func `A task that moves within a step of the day adds up to one task`() {
        var (first, second) = (Sampler(), Sampler())
        first.run(["web.1"], steps: 5)
        first.run([], steps: 15)
        second.run([], steps: 5)
        second.run(["web.2"], steps: 15)
        #expect([first, second].map { $0.curves(web, .day).Memory[288] } == [25, 75])
    }

    @Test func `The earlier usage of a task that was not sampled is no peak`() {
        var node = Sampler()
        node.adopt("web.1", age: 3_600)
        node.run(["web.1"], steps: 2)
        #expect(node.curves(web).CPU.suffix(2) == [0, 1])
    }

    @Test func `Tasks beyond the limit are reported, and count for their service`() {
        var node = Sampler(CurveHistory(tasks: 2))
        node.run(["web.1", "web.2", "web.3"], steps: 2)
        #expect(node.curves(web).CPU[240] == 3 && node.curves(.task("web.2")).Warnings.isEmpty)
        #expect(node.curves(.task("web.3")).Warnings == ["a node keeps curves of at most 2 tasks, and has more"])
    }

    @Test func `Churn evicts the subjects that have been gone longest, and a day evicts all`() {
        var table = CurveTable(width: 1, limit: 3)
        let steady = CurveTable.Key(name: "steady")
        for step: Int64 in 0..<100 { table.record([steady: [1], .init(name: "\(step)"): [1]], at: step, samples: 1) }
        #expect(table.curves.keys.map(\.name).sorted() == ["98", "99", "steady"] && table.omitted == 0)
        table.record([steady: [1]], at: 99 + 5_760, samples: 1)
        #expect(table.curves.count == 3)
        table.record([steady: [1]], at: 99 + 5_860, samples: 1)
        #expect(Array(table.curves.keys) == [steady])
    }

    @Test func `Requests are summed by host, across a reload and a silent proxy`() throws {
        var node = Sampler()
        for counts: [UInt64] in [[9_000, 900], [9_030, 915], [15, 0], [], [600, 0], [645, 0]] {
            let routes = (counts.isEmpty ? [] : ["", "/api"]).map {
                RouteResponses(host: "shop.test", path: $0, service: "web", responses: counts[0], errors: counts[1])
            }
            node.run([], routes: routes)
        }
        let host = try #require(node.curves(web).Hosts.first)
        #expect(host.Requests.suffix(6) == [nil, 4, 2, nil, nil, 6])
        #expect(host.Errors.suffix(6) == [nil, 2, 0, nil, nil, 0])
        #expect(node.curves(.node).Hosts == [host] && node.curves(.services(["db"], stack: nil)).Hosts.isEmpty)
    }
}
