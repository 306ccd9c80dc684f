import Consensus
import LinuxSystem
import ManagerCore
import Primitives
import Synchronization
import Testing

@testable import ManagerNode

@Suite struct PendingAnswersTests {
    private let late = Failure(.deadlineExceeded, "too late")

    /// The disk hangs: the answer may come in an hour, or never.
    @Test func anOverdueCallFailsAndItsLateAnswerGoesToTheLateHandler() async throws {
        let answers = PendingAnswers()
        let unwanted = Mutex<[Int]>([])
        let asked = Mutex<RaftCompletion<Int>?>(nil)
        let answer = Task { [late] () async throws -> Int in
            try await answers.answer(
                until: Clock.now, orElse: late, whenLate: { value in unwanted.withLock { $0.append(value) } }
            ) { completion in
                asked.withLock { $0 = completion }
            }
        }
        try await eventually { asked.withLock { $0 } != nil }
        answers.failOverdue(at: Clock.now)
        let failure = await #expect(throws: Failure.self) { try await answer.value }
        #expect(failure?.message == late.message)
        asked.withLock { $0 }?(.success(7))
        #expect(unwanted.withLock { $0 } == [7])
    }

    /// A caller cancelled before the request sends nothing. If it is cancelled later, the answer goes to `whenLate`.
    @Test func aCancelledCallerStopsWaiting() async throws {
        let answers = PendingAnswers()
        let asked = Mutex<RaftCompletion<Int>?>(nil)
        let unwanted = Mutex<[Int]>([])
        let answer = Task { [late] () async throws -> Int in
            try await answers.answer(
                until: Clock.now + .seconds(3600), orElse: late,
                whenLate: { value in unwanted.withLock { $0.append(value) } }
            ) { completion in asked.withLock { $0 = completion } }
        }
        try await eventually { asked.withLock { $0 } != nil }
        answer.cancel()
        await #expect(throws: CancellationError.self) { try await answer.value }
        asked.withLock { $0 }?(.success(7))
        #expect(unwanted.withLock { $0 } == [7])
        let second = Mutex(false)
        let early = Task { [late] () async throws -> Int in
            while !Task.isCancelled { await Task.yield() }
            return try await answers.answer(until: Clock.now, orElse: late) { _ in second.withLock { $0 = true } }
        }
        early.cancel()
        await #expect(throws: CancellationError.self) { try await early.value }
        #expect(!second.withLock { $0 })
    }

    @Test func aTimelyAnswerIsReturned() async throws {
        let answers = PendingAnswers()
        let answer: Int = try await answers.answer(until: Clock.now, orElse: late) { $0(.success(7)) }
        #expect(answer == 7)
        answers.failOverdue(at: Clock.now)
    }

    @Test func waitingForAnAppliedIndexTimesOut() async throws {
        let replica = Replica()
        let deadline = Clock.now
        let applied = Task { [late] in try await replica.waitUntilApplied(5, until: deadline, orElse: late) }
        let sweep = Task {
            while !Task.isCancelled {
                replica.failOverdue(at: Clock.now)
                try? await Task.sleep(for: .milliseconds(1))
            }
        }
        let failure = await #expect(throws: Failure.self) { try await applied.value }
        #expect(failure?.message == late.message)
        sweep.cancel()
    }
}
