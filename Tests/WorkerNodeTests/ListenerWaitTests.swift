import Testing

@testable import WorkerNode

@Suite struct ListenerWaitTests {
    private let late = WorkerLimits.listenTime

    @Test func everyPortOfARouteIsNeeded() {
        let wait = ListenerWait(routed: [80, 81], awaited: [80, 81, 82], published: [82])
        #expect(!wait.isOver(reachable: [80, 82], local: [], after: late))
        #expect(!wait.isOver(reachable: [80, 81], local: [], after: late / 2))
        #expect(wait.isOver(reachable: [80, 81], local: [], after: late))
        #expect(wait.isOver(reachable: [80, 81, 82], local: [], after: .zero))
    }

    @Test func aProgramThatListensOnlyAtItsLoopbackGetsNoClients() {
        let wait = ListenerWait(routed: [], awaited: [80, 81], published: [80, 81])
        #expect(!wait.isOver(reachable: [], local: [80], after: late))
        #expect(wait.isOver(reachable: [81], local: [80, 81], after: late))
        #expect(wait.isOver(reachable: [], local: [], after: late))
    }
}
