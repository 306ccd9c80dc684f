import AgentCore
import ClusterModel
import Primitives
import Testing

@Suite struct TaskMeterTests {
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let first = TaskID(value: 1)
    private let second = TaskID(value: 2)

    private func reading(_ seconds: Double, _ bytes: UInt64 = 7) -> TaskMeter.Reading {
        TaskMeter.Reading(cpuNanoseconds: UInt64(seconds * 1e9), memoryBytes: bytes)
    }

    @Test func cpuUsageIsTheRateBetweenTwoReadings() {
        var meter = TaskMeter()
        let begins = [0, 60].map { meter.begins(now: start + .seconds($0)) }
        #expect(begins == [true, false], "the first look is not over")
        meter.onReadings([first: reading(100), second: reading(5)], now: start)
        var told = meter.take()
        #expect(told.isEmpty)
        let begin = [5, 10].map { meter.begins(now: start + .seconds($0)) }
        #expect(begin == [false, true])
        // The second task's container has exited meanwhile, so its counter reads zero.
        meter.onReadings([first: reading(105, 9), second: reading(0)], now: start + .seconds(10))
        told = meter.take()
        #expect(told == [TaskUsage(task: first, nanoCPUs: 500_000_000, memoryBytes: 9)])
        told = meter.take()
        #expect(told.isEmpty, "it is told once")
    }
}
