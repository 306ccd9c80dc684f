import AgentCore
import ClusterModel
import Primitives
import Testing

@Suite struct StatusOutboxTests {
    private var outbox = StatusOutbox()
    private let start = Instant(nanoseconds: 1_000_000_000)

    /// Adds a status, and returns the states that are sent at that time.
    private mutating func sent(
        after state: TaskState, message: String? = nil, error: String = "", isOfJob: Bool = false, at now: Instant
    ) -> [TaskState] {
        let status = TaskStatus(state: state, message: message ?? state.name, error: error)
        outbox.add(status, of: TaskID(value: 1), isOfJob: isOfJob, now: now)
        return outbox.take(now: now).map(\.status.state)
    }

    @Test mutating func aTaskThatStartsQuicklyIsReportedOnce() {
        let all = [TaskState.accepted, .preparing, .starting, .running].flatMap { sent(after: $0, at: start) }
        #expect(all == [.running])
        #expect(outbox.nextWakeUp == nil)
    }

    @Test mutating func aStateThatLastsIsReportedAndALaterOneDoesNotDelayIt() throws {
        #expect(sent(after: .preparing, at: start).isEmpty)
        let due = try #require(outbox.nextWakeUp)
        #expect(sent(after: .starting, at: start + .milliseconds(1)).isEmpty)
        let late = outbox.take(now: due).map(\.status.state)
        #expect(late == [.starting] && outbox.nextWakeUp == nil)
    }

    @Test mutating func statusesThatOthersActOnAreNotDelayed() {
        #expect(sent(after: .preparing, error: "no image yet", at: start) == [.preparing])
        #expect(sent(after: .ready, at: start) == [.ready])
        #expect(sent(after: .starting, isOfJob: true, at: start) == [.starting])
        #expect(sent(after: .starting, message: "waiting for the first healthy check", at: start) == [.starting])
    }
}
