import Synchronization

/// A random mark for each session, sent together with those of earlier sessions, so that managers can tell this agent
/// from a clone with the same identity.
///
/// Marks are kept only in memory: a copy of the disk lacks them, and a copy of a running machine diverges with its
/// first session.
public final class SessionMarkBook: Sendable {
    private struct State {
        /// The mark of the last session that a manager answered.
        var answered: [UInt8]?
        /// The marks of later, unanswered sessions, which a manager may still have accepted; the newest last.
        var open: [[UInt8]] = []
    }

    private let state = Mutex(State())

    public init() {}

    /// Returns a new session's mark, and the earlier ones.
    public func next() -> (own: [UInt8], earlier: [[UInt8]]) {
        var random = SystemRandomNumberGenerator()
        let own = (0..<WorkerLimits.markBytes).map { _ in UInt8.random(in: .min ... .max, using: &random) }
        return state.withLock { state in
            let earlier = [state.answered].compactMap { $0 } + state.open
            state.open = state.open.suffix(WorkerLimits.openMarks - 1) + [own]
            return (own, earlier)
        }
    }

    /// A manager has accepted the newest session.
    func onAnswer() {
        state.withLock { state in
            guard let newest = state.open.last else { return }
            state = State(answered: newest)
        }
    }
}
