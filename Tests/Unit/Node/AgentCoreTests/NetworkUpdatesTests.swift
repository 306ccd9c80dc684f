import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

@Suite struct NetworkUpdatesTests {
    private var updates = NetworkUpdates()
    private let start = Instant(nanoseconds: 1_000_000_000)

    private func view(_ number: UInt8) -> NetworkView {
        NetworkView(
            networks: [], endpoints: [], peers: [OverlayPeer(node: NodeID(value: 1), key: [number], endpoint: "")])
    }

    @Test mutating func aViewIsAppliedOnce() {
        #expect(updates.step(to: view(1)) == .apply(view(1)))
        #expect(updates.isUnderWay)
        updates.onApplied()
        #expect(updates.step(to: view(1)) == .done && !updates.isUnderWay)
        #expect(updates.step(to: view(2)) == .apply(view(2)))
    }

    @Test mutating func aMarkIsPassedAfterTheUpdateThatFollowsThePresentOne() {
        #expect(updates.step(to: view(1)) == .apply(view(1)))
        // The second view arrives while the first is being applied.
        let mark = updates.mark
        #expect(!updates.hasPassed(mark))
        updates.onApplied()
        #expect(updates.step(to: view(2)) == .apply(view(2)))
        #expect(!updates.hasPassed(mark))
        updates.onApplied()
        #expect(updates.step(to: view(3)) == .apply(view(3)))
        #expect(updates.hasPassed(mark), "later views must not keep a task waiting")

        let later = updates.mark
        updates.onFailure(now: start)
        #expect(updates.hasPassed(later), "a task does not wait for the retry")
    }

    /// R46: retries need no new assignments, and back off while the kernel keeps returning errors.
    @Test mutating func r46AFailedUpdateIsRetriedWithExponentialBackoff() throws {
        #expect(updates.step(to: view(1)) == .apply(view(1)))
        updates.onApplied()
        var now = start
        var pauses: [Int64] = []
        for _ in 0..<12 {
            #expect(updates.step(to: view(2)) == .apply(view(2)))
            updates.onFailure(now: now)
            let next = try #require(updates.retryAt)
            pauses.append((next - now).wholeMilliseconds)
            now = next
        }
        #expect(pauses == [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000] + [Int64](repeating: 30_000, count: 5))
        // After a failure, the previous view may no longer be in effect.
        #expect(updates.step(to: view(1)) == .apply(view(1)))
        updates.onApplied()
        #expect(updates.step(to: view(2)) == .apply(view(2)) && updates.retryAt == nil)
        updates.onFailure(now: now)
        #expect(updates.retryAt == now + .milliseconds(250), "it begins anew")
    }
}
