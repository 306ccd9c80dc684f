import ClusterModel
import Consensus
import LinuxSystem
import ManagerCore
import Primitives
import Testing

@testable import ManagerNode

@Suite struct InputQueueTests {
    private let queue = InputQueue()
    private let proposal = RaftInput.propose(Proposal(Transaction([], time: .zero))) { _ in }
    private let message = RaftInput.message(Message(from: 2, to: 1, term: 1, payload: .timeoutNow))
    private let longPast = Instant(nanoseconds: 0)

    private func kinds(_ inputs: [RaftInput]) -> [String] {
        inputs.map {
            switch $0 {
            case .propose: "proposal"
            case .message: "message"
            default: "other"
            }
        }
    }

    @Test func queuedInputsAreTakenTogetherWithMessagesFirst() {
        #expect(queue.push(proposal) && queue.push(message))
        #expect(
            kinds(queue.take(until: Clock.now + .seconds(60), proposalsFrom: longPast, orWith: 9)) == [
                "message", "proposal",
            ])
    }

    /// Messages that commit earlier proposals must not wait for the batching delay.
    @Test func messagesComeThroughWhileProposalsWait() {
        let release = Clock.now + .seconds(60)
        #expect(queue.push(proposal) && queue.push(message))
        #expect(kinds(queue.take(until: release, proposalsFrom: release, orWith: 9)) == ["message"])
        #expect(queue.push(message))
        #expect(kinds(queue.take(until: release, proposalsFrom: release, orWith: 9)) == ["message"])
        #expect(kinds(queue.take(until: release, proposalsFrom: longPast, orWith: 9)) == ["proposal"])
    }

    @Test func heldProposalsAreTakenAfterTheBatchingDelay() {
        let start = Clock.now
        let release = start + .milliseconds(20)
        #expect(queue.push(proposal))
        #expect(kinds(queue.take(until: start + .seconds(60), proposalsFrom: release, orWith: 9)) == ["proposal"])
        #expect(Clock.now >= release && Clock.now < start + .seconds(50))
    }

    /// The batching delay is long, but no more proposals are expected.
    @Test func aFullBatchOfProposalsSkipsTheBatchingDelay() throws {
        let (queue, proposal) = (queue, proposal)
        let start = Clock.now
        let release = start + .seconds(60)
        for _ in 0..<2 { #expect(queue.push(proposal)) }
        try SystemThread.start(name: "pusher") {
            for _ in 0..<7 { _ = queue.push(proposal) }
        }
        #expect(queue.take(until: release, proposalsFrom: release, orWith: 9).count == 9)
        #expect(queue.push(proposal))
        #expect(queue.take(until: release, proposalsFrom: release, orWith: 1).count == 1)
        #expect(Clock.now < start + .seconds(50))
    }

    /// These proposals were pushed without a wake-up, so the next `take` must not wait for another signal.
    @Test func proposalsThatCameWhileOthersWereHeldAreNotForgotten() {
        let release = Clock.now + .seconds(60)
        #expect(queue.push(message))
        #expect(kinds(queue.take(until: release, proposalsFrom: release, orWith: 9)) == ["message"])
        #expect(queue.push(proposal))
        #expect(kinds(queue.take(until: release, proposalsFrom: longPast, orWith: 9)) == ["proposal"])
        #expect(Clock.now < release)
    }

    /// Each push arrives while the thread waits or is about to. No wake-up may be lost.
    @Test func theConsumerIsWokenForEachInput() throws {
        let (queue, proposal) = (queue, proposal)
        let hasTaken = ThreadSignal()
        let pushed = 2_000
        try SystemThread.start(name: "pusher") {
            for _ in 0..<pushed {
                _ = queue.push(proposal)
                hasTaken.wait(until: Clock.now + .seconds(120))
            }
        }
        let start = Clock.now
        var taken = 0
        while taken < pushed {
            let inputs = queue.take(until: start + .seconds(60), proposalsFrom: longPast, orWith: 9)
            try #require(Clock.now < start + .seconds(60), "after \(taken) nobody was woken")
            taken += inputs.count
            if !inputs.isEmpty { hasTaken.set() }
        }
    }

    @Test func closingReturnsPendingInputsAndRejectsNewOnes() {
        #expect(queue.push(proposal) && queue.push(message))
        #expect(kinds(queue.close()) == ["message", "proposal"])
        #expect(!queue.push(message))
    }

    /// Queued proposals are held in memory, so few large ones fit. Raft messages are still accepted, because they let
    /// the queue drain.
    @Test func proposalsAreRefusedByTheirBytesToo() {
        let size = 1 << 20
        let data = [UInt8](repeating: 0, count: size)
        let large = RaftInput.propose(Proposal(transaction: Transaction([], time: .zero), data: data)) { _ in }
        var count = 0
        while count <= ManagerLimits.inputs, queue.push(large) { count += 1 }
        #expect(count == ManagerLimits.proposalBytes / size)
        #expect(!queue.push(proposal) && queue.push(message))
        #expect(queue.take(until: longPast, proposalsFrom: longPast, orWith: 9).count == count + 1)
        #expect(queue.push(proposal))
    }

    /// These inputs would never be resent.
    @Test func aFullQueueStillAcceptsStopAndSnapshotResults() {
        while queue.push(message) {}
        #expect(!queue.push(proposal))
        #expect(queue.push(.stop) && queue.push(.snapshotSent(2, succeeded: false)))
        let taken = queue.take(until: longPast, proposalsFrom: longPast, orWith: 9)
        #expect(taken.count == ManagerLimits.inputs + 2)
    }
}
