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

    @Test func aCheckIsRepeatedUntilItFailsAlsoAfterTheTimerHasEnded() async throws {
        for pause in 0..<4 {
            #expect(await runs() >= 3)
            try await Task.sleep(for: .milliseconds(pause))
        }
    }

    @Test func aFailureEndsOnlyItsOwnCall() async throws {
        let other = Task { try await checks.run {} }
        #expect(await runs() >= 3)
        other.cancel()
        try await other.value
    }
}
