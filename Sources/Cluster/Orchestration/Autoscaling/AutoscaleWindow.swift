import Primitives

/// Recent replica recommendations, which prevent scaling down below what was needed a moment ago.
struct AutoscaleWindow: Hashable, Sendable {
    private struct Peak: Hashable, Sendable {
        var at: Timestamp
        var replicas: UInt64
    }

    /// Oldest first and strictly decreasing: a recommendation is dropped once an equal or higher one follows.
    private var peaks: [Peak] = []

    mutating func note(_ replicas: UInt64, at now: Timestamp) {
        while let last = peaks.last, last.replicas <= replicas { peaks.removeLast() }
        peaks.append(Peak(at: now, replicas: replicas))
    }

    /// The highest recommendation within `length`; nil if there is none. Drops older ones.
    mutating func highest(of length: Duration, until now: Timestamp) -> UInt64? {
        // If the clock was set back, treat future times as now.
        for index in peaks.indices where peaks[index].at > now { peaks[index].at = now }
        peaks.removeAll { $0.at + length < now }
        return peaks.first?.replicas
    }
}
