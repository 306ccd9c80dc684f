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

    private static let wallOffset = Atomic<Int64>(0)

    private static func read(_ clock: Int32) -> timespec {
        var time = timespec()
        clock_gettime(clock, &time)
        return time
    }
}
