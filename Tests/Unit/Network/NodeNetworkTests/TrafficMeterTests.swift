import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import DoorProxy

@Suite struct TrafficMeterTests {
    private typealias Servers = [String: [String: Int]]

    private let old = "web.1,10.0.1.2:80"
    private let new = "web.1.canary,10.0.1.3:80"
    private var meter = TrafficMeter()
    private var now = Instant(nanoseconds: 0)

    /// - Parameter canary: the id of the canary task at the address of `new`.
    private mutating func take(
        _ workers: [Int32: Servers], canary: Int? = 3, held: UInt64? = nil, isMeasured: Bool = true
    ) throws -> DoorTraffic? {
        let columns = ["scur", "stot", "req_tot", "hrsp_5xx", "rtime"]
        let tables = workers.compactMapValues { servers in
            let rows = servers.map { name, counters in ([name] + columns.map { "\(counters[$0] ?? 0)" }) }
            let lines = [["# pxname,svname"] + columns] + rows
            return ProxyStatistics(lines.map { $0.joined(separator: ",") }.joined(separator: "\n"))
        }
        let plan = try ProxyPlan.sample(
            ["swarm.canary": "10%"], canaries: canary.map { [3: $0] } ?? [:], isMeasured: isMeasured)
        now = now + DoorTraffic.interval
        return meter.take(tables, held: held, plan, now: now)
    }

    private func answers(_ count: Int, errors: Int = 0, open: Int = 0) -> [String: Int] {
        ["stot": count, "req_tot": count, "hrsp_5xx": errors, "scur": open]
    }

    @Test mutating func reportsCoverTheTimeSinceTheLastSample() throws {
        #expect(try take([1: [old: answers(100)]]) == nil)
        #expect(try take([1: [old: answers(100)]]) == DoorTraffic(period: DoorTraffic.interval, services: []))
        let failing = ["stot": 19, "req_tot": 10, "hrsp_5xx": 1, "rtime": 10]
        let traffic = try take([
            1: [old: answers(105, open: 1), new: failing, "web.1,hold": answers(7, errors: 7, open: 2)]
        ])
        let canary = RequestCounts(requests: 19, errors: 10, milliseconds: 190)
        #expect(traffic?.services == [.init(name: "web", stable: .init(requests: 5), canary: canary, open: 3)])
    }

    @Test mutating func requestsToATaskThatHangsCountOnceTheirClientsGiveUp() throws {
        _ = try take([1: [:]])
        #expect(try take([1: [new: ["stot": 5, "scur": 5]]])?.services == [.init(name: "web", open: 5)])
        #expect(try take([1: [new: ["stot": 5]]])?.services.first?.canary == .init(requests: 5, errors: 5))
        #expect(try take([1: [new: ["stot": 7, "req_tot": 2, "scur": 2]]])?.services.first?.canary.errors == 0)
        #expect(try take([1: [new: ["stot": 7, "req_tot": 2]]])?.services == [])
    }

    @Test mutating func aServiceCountsOnlyWhileItIsMeasured() throws {
        _ = try take([1: [:]])
        #expect(try take([1: [old: answers(100)]], isMeasured: false)?.services == [])
        #expect(try take([1: [old: answers(101)]])?.services.first?.stable.requests == 1)
    }

    @Test mutating func countersRestartWithAWorkerOrAServer() throws {
        _ = try take([1: [old: answers(10)]])
        let reloaded = try take([1: [old: answers(11, open: 1)], 2: [old: answers(30)]])
        #expect(reloaded?.services == [.init(name: "web", stable: .init(requests: 31), open: 1)])
        #expect(try take([2: [old: answers(4)]])?.services == [.init(name: "web", stable: .init(requests: 4))])
    }

    @Test(arguments: [nil, 9] as [Int?]) mutating func aFormerCanarysErrorsCountForNoTask(successor: Int?) throws {
        _ = try take([1: [new: answers(10)]])
        let traffic = try take([1: [new: answers(15, errors: 5)]], canary: successor)
        #expect(traffic?.services == [.init(name: "web", stable: .init(requests: 5))])
    }

    @Test mutating func aHeldRequestIsReportedEarlyAndOnce() throws {
        func begins(after time: Duration, held: UInt64?) -> Bool { meter.begins(held: held, now: now + time) }
        _ = try take([1: [:]], held: 4)
        _ = try take([1: [:]], held: 4)
        let steps: [(milliseconds: Int, held: UInt64?)] = [(50, 4), (100, nil), (150, 5), (200, 6), (350, 6)]
        let early = steps.map { begins(after: .milliseconds($0.milliseconds), held: $0.held) }
        #expect(early == [false, false, true, false, true])
        _ = try take([1: [:]], held: 6)
        let later = [Duration.seconds(1), DoorTraffic.interval].map { begins(after: $0, held: 6) }
        #expect(later == [false, true])
    }

    @Test mutating func failedCallsOfGRPCAreErrors() throws {
        let plan = try ProxyPlan.sample(["swarm.canary": "10%"], canaries: [3: 3], isMeasured: true)
        var traffic: DoorTraffic?
        for (calls, failed) in [(10, 1), (20, 5)] {
            var statistics = try #require(ProxyStatistics("# pxname,svname,stot,req_tot\n\(new),\(calls),\(calls)"))
            statistics.readFailedCalls(
                "# table: failed-calls\n0x55: key=web.1.canary/10.0.1.3:80 use=0 gpc0=\(failed)\n")
            traffic = meter.take([1: statistics], held: nil, plan, now: now)
        }
        #expect(traffic?.services.first?.canary == RequestCounts(requests: 10, errors: 4))
    }
}
