import LinuxSystem
import ManagerCore
import Primitives
import Synchronization

/// The Raft thread's input. Proposals and other inputs are each kept in order, and the other inputs are taken first.
final class InputQueue: Sendable {
    private struct State {
        var proposals: [RaftInput] = []
        var proposalBytes = 0
        var others: [RaftInput] = []
        /// The number of proposals that wakes the thread.
        var awaited = 1
        /// Set when the thread has ended, so that nothing more is accepted.
        var isClosed = false

        func isFull(for input: RaftInput) -> Bool {
            if case .propose = input, proposalBytes >= ManagerLimits.proposalBytes { return true }
            return input.mayBeRefused && proposals.count + others.count >= ManagerLimits.inputs
        }

        /// - Returns: whether to wake the thread.
        mutating func append(_ input: RaftInput) -> Bool {
            if case .propose(let proposal, _) = input {
                proposals.append(input)
                proposalBytes += proposal.data.count
                return proposals.count == awaited
            }
            others.append(input)
            return others.count == 1
        }

        mutating func takeAll() -> [RaftInput] {
            defer { (proposals, proposalBytes, others) = ([], 0, []) }
            return others + proposals
        }
    }

    private let state = Mutex(State())
    private let signal = ThreadSignal()

    /// Returns false if the input is rejected: the queue is closed, or it is full and the input
    /// ``RaftInput/mayBeRefused``.
    func push(_ input: RaftInput) -> Bool {
        let (isTaken, wakes) = state.withLock { state in
            if state.isClosed || state.isFull(for: input) { return (false, false) }
            return (true, state.append(input))
        }
        if wakes { signal.set() }
        return isTaken
    }

    /// Waits until there is input or until `instant`, and returns the queued inputs.
    ///
    /// - Parameters:
    ///   - release: until this time, proposals stay queued and do not wake the thread.
    ///   - company: once this many proposals are queued, they are returned even before `release`.
    func take(until instant: Instant, proposalsFrom release: Instant, orWith company: Int) -> [RaftInput] {
        // Safe to clear: any input that set the signal is found below.
        signal.clear()
        let isHolding = Clock.now < release
        let awaited = isHolding ? max(1, company) : 1
        let isWaiting = state.withLock { state in
            state.awaited = awaited
            return state.others.isEmpty && state.proposals.count < awaited
        }
        if isWaiting { signal.wait(until: isHolding ? min(instant, release) : instant) }
        return state.withLock { state in
            if state.proposals.count >= awaited || Clock.now >= release { return state.takeAll() }
            defer { state.others = [] }
            return state.others
        }
    }

    /// Rejects further input and returns the inputs still queued.
    func close() -> [RaftInput] {
        state.withLock { state in
            state.isClosed = true
            return state.takeAll()
        }
    }
}
