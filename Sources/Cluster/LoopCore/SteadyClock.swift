public import Primitives

/// Tells since when a leader's wall clock has kept pace with its monotonic one.
///
/// A wait that keeps two writers apart counts from then at the earliest. An earlier time was written by another
/// leader's clock, or before a jump, and says nothing about how long ago it was.
public struct SteadyClock: Sendable {
    private var start = Timestamp.zero
    private var last: (wall: Timestamp, instant: Instant)?

    public init() {}

    /// Takes a reading of both clocks.
    public mutating func since(now: Timestamp, instant: Instant) -> Timestamp {
        defer { last = (now, instant) }
        if let last, case let skew = (now - last.wall) - (instant - last.instant),
            max(skew, .zero - skew) <= OrchestrationLimits.clockJump
        {
            return start
        }
        start = now
        return now
    }
}

/// A loop that waits for lost nodes to stop their tasks.
public protocol FencingLoop: ControlLoop {
    /// See ``SteadyClock``.
    var steadySince: Timestamp { get set }
}
