import Primitives
import Synchronization
import Testing

@testable import ClusterWire

@Suite struct RepeatedChecksTests {
    private let checks = RepeatedChecks(period: .milliseconds(2))

    /// Returns how often a check ran that fails from its third run on.
    private func runs() async -> Int {
        let count = Atomic(0)
        await #expect(throws: Failure.self) {
            try await checks.run {
                if count.add(1, ordering: .relaxed).newValue >= 3 { throw Failure(.permissionDenied, "removed") }
            }
        }
        return count.load(ordering: .relaxed)
    }

    @Test(.timeLimit(.minutes(1))) func aCheckIsRepeatedUntilItFailsAlsoAfterTheTimerHasEnded() async throws {
        #expect(await runs() >= 3)
        #expect(await runs() >= 3)
        while checks.isTimerRunning {
            try Task.checkCancellation()
            await Task.yield()
        }
        #expect(await runs() >= 3)
    }

    @Test func aFailureEndsOnlyItsOwnCall() async throws {
        let other = Task { try await checks.run {} }
        #expect(await runs() >= 3)
        other.cancel()
        try await other.value
    }
}
