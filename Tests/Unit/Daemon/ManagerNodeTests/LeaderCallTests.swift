import ClusterWire
import Consensus
import LinuxSystem
import Primitives
import Testing

@testable import ManagerNode

@Suite struct LeaderCallTests {
    /// A proposal in flight may have been applied. Unsent and later proposals were not.
    @Test func endingACallFailsSentProposalsAsUnknownAndOthersAsUnavailable() async throws {
        let call = LeaderCall(to: "192.0.2.1:2377")
        let pending = Task { try await call.propose([1]) }
        while call.underWay == 0 { await Task.yield() }
        #expect(call.takeUnsent().count == 1)
        let waiting = Task { try await call.propose([2]) }
        while call.underWay == 1 { await Task.yield() }
        call.end("the leader has changed")
        let unsent = await #expect(throws: Failure.self) { try await waiting.value }
        #expect(unsent?.code == .unavailable)
        let open = await #expect(throws: Failure.self) { try await pending.value }
        #expect(open?.code == .unknown)
        #expect(call.hasEnded && call.underWay == 0)
        let refusal = await #expect(throws: Failure.self) { try await call.propose([2]) }
        #expect(refusal?.code == .unavailable)
    }

    /// A change is reported as applied, or as not applied, only if that is certain.
    @Test func eachAnswerSaysWhetherTheChangeWasMade() async throws {
        let call = LeaderCall(to: "192.0.2.1:2377")
        func answer(_ result: ForwardedOutcome.Result) async throws -> LogIndex {
            let pending = Task { try await call.propose([1]) }
            while call.underWay == 0 { await Task.yield() }
            let number = try #require(call.takeUnsent().first?.number)
            call.take(ForwardedOutcome(number: number + 1, result: result))
            #expect(call.underWay == 1, "another one's answer counted")
            call.take(ForwardedOutcome(number: number, result: result))
            return try await pending.value
        }
        #expect(try await answer(.applied(7)) == 7)
        let moved = await #expect(throws: Failure.self) { try await answer(.notLeader) }
        #expect(moved?.code == .unavailable)
        let refused = await #expect(throws: Failure.self) {
            try await answer(.refused(Failure(.conflict, "stale")))
        }
        #expect(refused?.code == .conflict && refused?.message == "stale")
    }

    @Test func aTimedOutProposalHasAnUnknownOutcome() async throws {
        let call = LeaderCall(to: "192.0.2.1:2377")
        let pending = Task { try await call.propose([1]) }
        while call.underWay == 0 { await Task.yield() }
        call.expire(at: Clock.now)
        #expect(call.underWay == 1)
        call.expire(at: Clock.now + ManagerLimits.proposeTimeout)
        let late = await #expect(throws: Failure.self) { try await pending.value }
        #expect(late?.code == .unknown)
        #expect(call.takeUnsent().isEmpty, "nobody expects it to be made any more")
    }

    @Test func queuedProposalsAreBatchedUpToTheFrameLimit() async throws {
        let call = LeaderCall(to: "192.0.2.1:2377")
        let third = [UInt8](repeating: 0, count: ManagerLimits.frameBytes / 3 + 1)
        let large = [UInt8](repeating: 0, count: ManagerLimits.frameBytes + 1)
        try await withThrowingDiscardingTaskGroup { group in
            for (count, transaction) in [third, third, third, large].enumerated() {
                group.addTask { await #expect(throws: Failure.self) { try await call.propose(transaction) } }
                while call.underWay == count { await Task.yield() }
            }
            #expect(call.takeUnsent().map(\.number) == [1, 2])
            #expect(call.takeUnsent().map(\.number) == [3])
            #expect(call.takeUnsent().map(\.number) == [4])
            #expect(call.takeUnsent().isEmpty)
            call.end("the leader has changed")
        }
    }
}
