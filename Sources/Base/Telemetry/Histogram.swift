/// A histogram of durations. Thread-safe and lock-free.
public final class Histogram: Sendable {
    /// The upper bounds of the buckets.
    public struct Buckets: Sendable {
        /// Nanoseconds, ascending. Longer durations go into an overflow bucket.
        let bounds: [UInt64]

        private init(microseconds: [UInt64]) { bounds = microseconds.map { $0 * 1_000 } }

        /// For disk operations and requests: 0.1 ms to 10 s.
        public static let latency = Buckets(
            microseconds: [
                100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
                2_500_000, 5_000_000, 10_000_000,
            ])
        /// For complete network transfers: 0.1 s to 10 minutes.
        public static let transfer = Buckets(
            microseconds: [0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600].map { UInt64($0 * 1_000_000) })
    }

    /// A snapshot of the counts.
    struct Reading {
        /// Each upper bound in nanoseconds, with the cumulative count.
        var buckets: [(bound: UInt64, count: UInt64)]
        var count: UInt64
        var sumNanoseconds: UInt64
    }

    private let bounds: [UInt64]
    /// One per bound, plus the overflow bucket.
    private let counts: [Counter]
    private let sum = Counter()

    public init(_ buckets: Buckets) {
        bounds = buckets.bounds
        counts = (0...buckets.bounds.count).map { _ in Counter() }
    }

    /// - Parameter duration: a negative value, from a clock that was set back, counts as zero.
    public func note(_ duration: Duration) {
        let (seconds, attoseconds) = duration.components
        let nanoseconds = UInt64(clamping: seconds) &* 1_000_000_000 &+ UInt64(clamping: attoseconds / 1_000_000_000)
        counts[bounds.firstIndex { nanoseconds <= $0 } ?? bounds.count].add()
        sum.add(nanoseconds)
    }

    /// The current counts. The total is summed from the buckets, so that it matches them while other threads count.
    var reading: Reading {
        var count: UInt64 = 0
        let buckets = zip(bounds, counts).map { bound, counter in
            count += counter.value
            return (bound, count)
        }
        count += counts[bounds.count].value
        return Reading(buckets: buckets, count: count, sumNanoseconds: sum.value)
    }
}
