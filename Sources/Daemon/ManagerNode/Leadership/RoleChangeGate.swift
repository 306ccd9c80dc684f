import Synchronization

/// Allows one change that removes managers at a time, so that the next one is validated against its result.
final class RoleChangeGate: Sendable {
    private let isTaken = Atomic(false)

    /// Nil while another change is in progress.
    func enter() -> Pass? {
        isTaken.exchange(true, ordering: .acquiringAndReleasing) ? nil : Pass(self)
    }

    /// Holds the gate until the change has an outcome, or until deinit: a change that was never proposed has none.
    final class Pass: Sendable {
        private let gate: RoleChangeGate
        private let isOver = Atomic(false)

        fileprivate init(_ gate: RoleChangeGate) { self.gate = gate }

        func end() {
            if !isOver.exchange(true, ordering: .relaxed) { gate.isTaken.store(false, ordering: .releasing) }
        }

        deinit { end() }
    }
}
