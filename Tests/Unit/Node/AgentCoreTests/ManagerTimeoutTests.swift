import AgentCore
import Primitives
import Testing

@Suite struct ManagerTimeoutTests {
    private func at(_ milliseconds: Int) -> Instant { Instant(nanoseconds: 0) + .milliseconds(milliseconds) }

    @Test func anUnansweredHeartbeatTimesOutAfterHalfAPeriod() {
        var silence = ManagerTimeout(now: at(0))
        silence.onMessage()
        silence.onHeartbeat(now: at(5_000))
        #expect(!silence.isTooLong(heartbeatPeriod: .seconds(5), now: at(7_500)))
        #expect(silence.isTooLong(heartbeatPeriod: .seconds(5), now: at(7_501)))
        // The timeout runs from the first unanswered heartbeat.
        silence.onHeartbeat(now: at(7_501))
        #expect(silence.isTooLong(heartbeatPeriod: .seconds(5), now: at(7_502)))
        silence.onMessage()
        #expect(!silence.isTooLong(heartbeatPeriod: .seconds(5), now: at(60_000)))
    }

    @Test func noTimeoutFallsIntoTheSafeTime() throws {
        var silence = ManagerTimeout(now: at(0))
        #expect(silence.safeTime == nil)
        silence.onMessage()
        let safe = try #require(silence.safeTime)
        silence.onHeartbeat(now: at(0))
        #expect(!silence.isTooLong(heartbeatPeriod: .milliseconds(1), now: at(0) + safe))
        #expect(silence.safeTime == nil)
    }

    /// The timeout is at least a second even with short heartbeats, and longer for the first message, which may hold
    /// all assignments.
    @Test func theTimeoutIsAtLeastASecondAndLongerForTheFirstMessage() {
        var silence = ManagerTimeout(now: at(0))
        #expect(!silence.isTooLong(heartbeatPeriod: .seconds(1), now: at(5_000)))
        #expect(silence.isTooLong(heartbeatPeriod: .seconds(1), now: at(5_001)))
        silence.onMessage()
        silence.onHeartbeat(now: at(6_000))
        #expect(!silence.isTooLong(heartbeatPeriod: .seconds(1), now: at(7_000)))
        #expect(silence.isTooLong(heartbeatPeriod: .seconds(1), now: at(7_001)))
    }
}
