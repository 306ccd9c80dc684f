import AgentCore
import Testing

@Suite struct ManagerSearchTests {
    private var search = ManagerSearch()

    private mutating func next(_ known: [String]) -> String? { search.next(of: known) }
    private mutating func waits(after address: String, naming leader: String?) -> Bool {
        search.onEnded(at: address, leader.map { .redirected(leader: $0) } ?? .lost)
    }

    @Test mutating func managersAreAskedInTurnWithAPause() {
        for address in ["a", "b", "a"] {
            #expect(next(["a", "b"]) == address)
            #expect(waits(after: address, naming: nil))
        }
        #expect(next([]) == nil)
    }

    @Test mutating func aRedirectToTheLeaderIsFollowedWithoutAPause() {
        #expect(next(["a", "b"]) == "a")
        #expect(!waits(after: "a", naming: "c"))
        #expect(next(["a", "b"]) == "c")
        #expect(waits(after: "c", naming: ""))
        #expect(next(["a", "b"]) == "b")
    }

    @Test mutating func aManagerThatRedirectsToItselfIsRetriedAfterAPause() {
        #expect(next(["a"]) == "a")
        #expect(waits(after: "a", naming: "a"))
    }

    @Test mutating func aRedirectLoopIsFollowedWithAPause() {
        #expect(next(["a", "b"]) == "a")
        #expect(!waits(after: "a", naming: "b"))
        #expect(next(["a", "b"]) == "b")
        #expect(waits(after: "b", naming: "a"))
        #expect(next(["a", "b"]) == "a")
    }

    /// A hung manager takes seconds to time out, so the node does not return to it just because others name it.
    @Test mutating func aManagerThatWasLostIsLeftOutForAFewAttempts() {
        let known = ["a", "b", "c"]
        #expect(next(known) == "a")
        #expect(!waits(after: "a", naming: "c"))
        #expect(next(known) == "c")
        #expect(waits(after: "c", naming: nil))
        // The other managers have not noticed the loss yet.
        for address in ["b", "a", "b"] {
            #expect(next(known) == address)
            #expect(waits(after: address, naming: "c"))
        }
        // A manager that still names it after these attempts may be right.
        #expect(next(known) == "a")
        #expect(!waits(after: "a", naming: "c"))
        #expect(next(known) == "c")
    }

    @Test(arguments: [("a", "b"), ("b", "c"), ("c", "a")])
    mutating func theManagerAfterADeadLeaderIsAskedFirst(leader: String, successor: String) {
        let known = ["a", "b", "c"]
        _ = next(known)
        _ = search.dropsConnection(to: leader, after: .lost, hasAnswered: true)
        #expect(waits(after: leader, naming: nil))
        #expect(next(known) == successor)
    }

    @Test mutating func theOnlyManagerIsAskedAgain() {
        for _ in 0..<3 {
            #expect(next(["a"]) == "a")
            #expect(waits(after: "a", naming: nil))
        }
    }

    /// R28: a certificate renewal ends the session, and a node that stays without a session for long may be mistaken
    /// for another.
    @Test mutating func aNodeThatClosedItsSessionReconnectsToTheSameManagerAtOnce() {
        #expect(next(["a", "b"]) == "a")
        let pauses = search.onEnded(at: "a", .cutOff)
        #expect(!pauses)
        #expect(next(["a", "b"]) == "a")
        #expect(waits(after: "a", naming: nil))
        #expect(next(["a", "b"]) == "b")
    }

    @Test func aConnectionIsDroppedOnceWhenItFailsAfterAnAnswer() {
        var search = ManagerSearch()
        let attempts: [(end: ManagerSearch.End, hasAnswered: Bool)] = [
            (.lost, false), (.redirected(leader: ""), true), (.lost, false), (.lost, false), (.lost, true),
        ]
        let drops = attempts.map { search.dropsConnection(to: "a:1", after: $0.end, hasAnswered: $0.hasAnswered) }
        #expect(drops == [false, false, true, false, true])
    }
}
