import Testing

@testable import ManagerNode

struct RoleChangeGateTests {
    @Test func oneChangeAtATime() throws {
        let gate = RoleChangeGate()
        let first = try #require(gate.enter())
        #expect(gate.enter() == nil)
        first.end()
        let second = try #require(gate.enter())
        // Ending the first change again does not admit a third while the second is active.
        first.end()
        #expect(gate.enter() == nil)
        second.end()
    }

    /// The caller was cancelled before it proposed to Raft, so no outcome ever arrives.
    @Test func anAbandonedChangeReleasesTheGate() {
        let gate = RoleChangeGate()
        func giveUp() { _ = gate.enter() }
        giveUp()
        #expect(gate.enter() != nil)
    }
}
