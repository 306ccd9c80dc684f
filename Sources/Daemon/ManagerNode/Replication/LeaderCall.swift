import ClusterMessages
import ClusterModel
import ClusterWire
import Consensus
import GRPCCore
import LinuxSystem
import Primitives
import Synchronization

/// A link that forwards proposals to one leader. Proposals queued while the connection is busy are sent as one batch.
final class LeaderCall: Sendable {
    private struct Waiter {
        let continuation: CheckedContinuation<LogIndex, any Error>
        let deadline: Instant
    }

    private struct State {
        var nextNumber: UInt64 = 1
        var unsent: [ForwardedProposal] = []
        var unsentBytes = 0
        var waiters: [UInt64: Waiter] = [:]
        var hasEnded = false
    }

    /// `HOST:PORT` of the leader.
    let address: String
    private let state = Mutex(State())
    private let bell = LinkBell()

    init(to address: String) {
        self.address = address
    }

    var hasEnded: Bool { state.withLock { $0.hasEnded } }
    /// The number of proposals without an outcome.
    var underWay: Int { state.withLock { $0.waiters.count } }

    /// Returns the raft index at which the leader applied the transaction.
    ///
    /// - Throws: ``Failure``: the leader's refusal, `unavailable` if nothing was sent, or `unknown` if the outcome is
    ///   unknown.
    func propose(_ transaction: [UInt8]) async throws -> LogIndex {
        try await withCheckedThrowingContinuation { continuation in
            let isTaken = state.withLock { state in
                guard !state.hasEnded, state.waiters.count < ManagerLimits.forwardedProposals,
                    state.unsentBytes < ManagerLimits.proposalBytes
                else { return false }
                let number = state.nextNumber
                state.nextNumber += 1
                state.waiters[number] = Waiter(
                    continuation: continuation, deadline: Clock.now + ManagerLimits.proposeTimeout)
                state.unsentBytes += transaction.count
                state.unsent.append(ForwardedProposal(number: number, transaction: transaction))
                return true
            }
            if isTaken {
                bell.ring()
            } else {
                continuation.resume(
                    throwing: Failure(
                        .unavailable, "the leader at \(address) accepts no more changes at the moment: retry"))
            }
        }
    }

    /// Runs until the link breaks or is ended.
    func run(_ connections: NodeConnections) async {
        let use = LinkUse(
            next: { [self] in
                let proposals = takeUnsent()
                return proposals.isEmpty ? nil : LinkFrame(LinkContent.proposals(proposals))
            },
            receive: { [self] frame in
                guard frame.field == LinkFrame.Field.outcomes, case .outcomes(let outcomes) = try LinkContent(frame)
                else { return }
                for outcome in outcomes { take(outcome) }
            })
        let hello = LinkHello(lane: .proposals)
        do {
            try await withWatchdog { [self] in
                try await connections.link(to: address, hello, bell, use)
            } watchdog: { [self] in
                while true {
                    try await Clock.sleep(for: ManagerLimits.proposeTimeout / 20)
                    expire(at: Clock.now)
                }
            }
        } catch { end("\(error)") }
    }

    /// Fails all pending proposals and rejects later ones.
    func end(_ reason: String) {
        let (sent, unsent) = state.withLock { state in
            defer {
                state.waiters = [:]
                state.unsent = []
            }
            state.hasEnded = true
            let unsent = state.unsent.compactMap { state.waiters.removeValue(forKey: $0.number) }
            return (Array(state.waiters.values), unsent)
        }
        for waiter in sent { waiter.continuation.resume(throwing: LeaderCall.open(reason)) }
        let failure = Failure(.unavailable, "the leader at \(address) was not reached: \(reason)")
        for waiter in unsent { waiter.continuation.resume(throwing: failure) }
    }

    private static func open(_ reason: String) -> Failure {
        Failure(
            .unknown,
            "no answer of the leader (\(reason)); the change may or may not have been made: check before you retry")
    }

    /// The proposals for the next frame; empty if none are queued.
    func takeUnsent() -> [ForwardedProposal] {
        state.withLock { state in
            let frame = state.unsent.takeFrame(\.transaction.count)
            state.unsentBytes -= frame.reduce(0) { $0 + $1.transaction.count }
            return frame
        }
    }

    /// Completes a proposal with the leader's answer.
    func take(_ outcome: ForwardedOutcome) {
        guard let waiter = state.withLock({ $0.waiters.removeValue(forKey: outcome.number) }) else { return }
        switch outcome.result {
        case .applied(let index): waiter.continuation.resume(returning: index)
        case .notLeader: waiter.continuation.resume(throwing: Failure(.unavailable, "the leader has changed"))
        case .refused(let failure): waiter.continuation.resume(throwing: failure)
        }
    }

    /// Fails overdue proposals with `unknown`.
    func expire(at now: Instant) {
        let overdue = state.withLock { state in
            let numbers = Set(state.waiters.filter { $0.value.deadline <= now }.keys)
            // Do not send them after the timeout: the caller no longer expects them to be applied.
            if !numbers.isEmpty {
                state.unsent.removeAll { numbers.contains($0.number) }
                state.unsentBytes = state.unsent.reduce(0) { $0 + $1.transaction.count }
            }
            return numbers.compactMap { state.waiters.removeValue(forKey: $0) }
        }
        for waiter in overdue { waiter.continuation.resume(throwing: LeaderCall.open("none in time")) }
    }
}

/// Maintains the call to the current leader.
final class LeaderCalls: Sendable {
    private struct Current {
        let call: LeaderCall
        let task: Task<Void, Never>
    }

    private let connections: NodeConnections
    private let current = Mutex<Current?>(nil)

    init(_ connections: NodeConnections) {
        self.connections = connections
    }

    func call(to address: String) -> LeaderCall {
        let (call, old) = current.withLock { current -> (LeaderCall, Current?) in
            if let known = current?.call, known.address == address, !known.hasEnded { return (known, nil) }
            let old = current
            let call = LeaderCall(to: address)
            // `end` cancels this task together with the call.
            current = Current(call: call, task: Task { [connections] in await call.run(connections) })
            return (call, old)
        }
        old.map(end)
        return call
    }

    /// Asks the leader at `address` which managers it hears from.
    func activeManagers(at address: String) async throws -> Set<RaftID> {
        Set(try await ask(NodeCalls.activeManagers, at: address).members)
    }

    func ask<Answer>(_ call: NodeCall<EmptyMessage, Answer>, at address: String) async throws -> Answer {
        var options = CallOptions.defaults
        options.timeout = ManagerLimits.healthAnswer
        options.waitForReady = false
        let client = try connections.client(to: address)
        return try await client.ask(call, EmptyMessage(), options: options)
    }

    /// Ends the current call unless it goes to `address`: a former leader may never answer what was sent to it.
    func follow(_ address: String) {
        let old = current.withLock { current -> Current? in
            guard current?.call.address != address else { return nil }
            defer { current = nil }
            return current
        }
        old.map(end)
    }

    func close() { follow("") }

    private func end(_ old: Current) {
        old.call.end("the leader has changed")
        old.task.cancel()
    }
}
