import LinuxSystem
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct RepairTests {
    private func time(_ seconds: Int64) -> Timestamp { Timestamp(nanoseconds: seconds * 1_000_000_000) }

    @Test func `A repeated repair is logged once, with its count and latest time`() {
        var log = RepairLog()
        log.note(["a", "b"], at: time(1))
        log.note(["a"], at: time(2))
        #expect(log.repairs.map(\.difference) == ["b", "a"])
        #expect(log.repairs.map(\.count) == [1, 2] && log.repairs.map(\.time) == [time(1), time(2)])
    }

    @Test func `The latest repairs are kept`() {
        var log = RepairLog()
        log.note((0..<NetworkLimits.repairs + 5).map { "\($0)" }, at: time(1))
        #expect(log.repairs.count == NetworkLimits.repairs && log.repairs.first?.difference == "5")
    }

    @Test func `Drop counters are separated from the other counters`() {
        var counters = NetworkCounters()
        counters.values = ["dropped_no_session": 3, "sessions": 1, "send_failures": 2]
        #expect(counters.dropped == ["no_session": 3] && counters.failedSends == 2)
    }
}
