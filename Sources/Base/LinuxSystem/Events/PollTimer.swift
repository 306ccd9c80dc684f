import Primitives
import Synchronization

/// The timer of all loops that poll for as long as a process runs. They wake together, because waking the threads of an
/// idle process costs more than most polls.
public enum PollTimer {
    private typealias Waiters = [UInt64: CheckedContinuation<Void, Never>]

    private static let origin = Clock.now
    private static let lastWaiter = Atomic<UInt64>(0)
    /// Each entry has one task, which sleeps until its time.
    private static let rounds = Mutex<[Instant: Waiters]>([:])

    /// Waits for the next multiple of `interval`, so at most that long. Above a second, only whole seconds count.
    ///
    /// - Throws: `CancellationError`, as soon as the task is cancelled.
    public static func wait(_ interval: Duration) async throws {
        let step = max(1, (interval < .seconds(1) ? interval : .seconds(interval.components.seconds)).wholeNanoseconds)
        let start = origin
        let due = start + .nanoseconds(((Clock.now - start).wholeNanoseconds / step + 1) * step)
        let number = lastWaiter.add(1, ordering: .relaxed).newValue
        await withTaskCancellationHandler {
            await withCheckedContinuation { (waiter: CheckedContinuation<Void, Never>) in
                let isFirst = rounds.withLock { rounds in
                    let isFirst = rounds[due] == nil
                    rounds[due, default: [:]][number] = waiter
                    return isFirst
                }
                if isFirst { Task.detached { await ring(at: due) } }
                if Task.isCancelled { release(number, of: due) }
            }
        } onCancel: {
            release(number, of: due)
        }
        try Task.checkCancellation()
    }

    private static func release(_ number: UInt64, of due: Instant) {
        rounds.withLock { $0[due]?.removeValue(forKey: number) }?.resume()
    }

    private static func ring(at due: Instant) async {
        while case let left = due - Clock.now, left > .zero { try? await Task.sleep(for: left) }
        for waiter in (rounds.withLock { $0.removeValue(forKey: due) } ?? [:]).values { waiter.resume() }
    }
}
