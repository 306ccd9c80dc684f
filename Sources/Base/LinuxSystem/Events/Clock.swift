import Glibc
public import Primitives
import Synchronization

/// The system's clocks. Only shells read them; state machines get the time as an argument.
public enum Clock {
    /// CLOCK_MONOTONIC.
    public static var now: Instant {
        let time = read(CLOCK_MONOTONIC)
        return Instant(nanoseconds: UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec))
    }

    /// CLOCK_REALTIME plus the offset from ``setWallOffset(_:)``.
    public static var wallTime: Timestamp {
        let time = read(CLOCK_REALTIME)
        return Timestamp(
            nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
                + wallOffset.load(ordering: .relaxed))
    }

    /// Shifts this process's wall clock, to test clock skew. Linux has no namespace for CLOCK_REALTIME.
    public static func setWallOffset(_ offset: Duration) {
        wallOffset.store(offset.wholeNanoseconds, ordering: .relaxed)
    }

    /// The daemon's replacement for `Task.sleep`, which keeps a cancelled task's memory until the time is over.
    /// Timeouts and alarms are nearly always cancelled, and would pile up for minutes or days.
    ///
    /// - Throws: `CancellationError`, as soon as the task is cancelled.
    public static func sleep(for duration: Duration) async throws {
        let end = ContinuousClock.now + duration
        while end - .now > longestTaskSleep { try await PollTimer.wait(longestTaskSleep) }
        try await Task.sleep(until: end, clock: .continuous)
    }

    private static let longestTaskSleep = Duration.seconds(10)
    private static let wallOffset = Atomic<Int64>(0)

    private static func read(_ clock: Int32) -> timespec {
        var time = timespec()
        clock_gettime(clock, &time)
        return time
    }
}
