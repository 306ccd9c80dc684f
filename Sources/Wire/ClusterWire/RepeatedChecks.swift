import LinuxSystem
internal import Synchronization

/// Repeats the checks of many calls with one timer. A timer for each session would cost an idle leader a tenth of its
/// CPU time.
///
/// The checks are kept in two groups that run in turns, so a check first runs after half a period to a whole one.
final class RepeatedChecks: Sendable {
    private struct State {
        var groups: [[UInt64: @Sendable () -> Void]] = [[:], [:]]
        /// The group that ran last. New checks join it.
        var latest = 0
        var count: UInt64 = 0
        var isTimerRunning = false
    }

    private let period: Duration
    private let state = Mutex(State())

    init(period: Duration) { self.period = period }

    var isTimerRunning: Bool { state.withLock { $0.isTimerRunning } }

    /// Runs `check` once in each period, until it throws or the task is cancelled.
    func run(_ check: @escaping @Sendable () throws -> Void) async throws {
        let (outcome, end) = AsyncThrowingStream.makeStream(of: Void.self)
        let (group, number, wasTimerRunning) = state.withLock { state in
            state.count += 1
            state.groups[state.latest][state.count] = {
                do { try check() } catch { end.finish(throwing: error) }
            }
            return (state.latest, state.count, exchange(&state.isTimerRunning, with: true))
        }
        defer { state.withLock { $0.groups[group][number] = nil } }
        // The timer serves all callers, so it is no child of this one. It ends when no check is left.
        if !wasTimerRunning { Task.detached { await self.runTimer() } }
        for try await _ in outcome {}
    }

    private func runTimer() async {
        repeat {
            try? await Clock.sleep(for: period / 2)
        } while runNextGroup()
    }

    /// - Returns: false if no check is left, so that the timer must end.
    private func runNextGroup() -> Bool {
        let (checks, goesOn) = state.withLock { state in
            state.latest = 1 - state.latest
            state.isTimerRunning = state.groups.contains { !$0.isEmpty }
            return (Array(state.groups[state.latest].values), state.isTimerRunning)
        }
        for check in checks { check() }
        return goesOn
    }
}
