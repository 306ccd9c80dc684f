public import Primitives

/// The keys that a loop must check: those that changed, those it proposed something for (the proposal may have been
/// refused), and those whose timer is due.
public struct Agenda<Key: Hashable & Comparable & Sendable>: Sendable {
    @usableFromInline var again: Set<Key> = []
    @usableFromInline var wakes: [Key: Timestamp] = [:]

    public init() {}

    /// Removes and returns the keys to check now, sorted.
    @inlinable public mutating func take(_ touched: Set<Key>, now: Timestamp) -> [Key] {
        var due = touched.union(again)
        again = []
        for (key, time) in wakes where time <= now { due.insert(key) }
        for key in due { wakes[key] = nil }
        return due.sorted()
    }

    @inlinable public mutating func repeatNextRun(_ key: Key) { again.insert(key) }

    @inlinable public mutating func wake(_ key: Key, at time: Timestamp?) {
        guard let time else { return }
        wakes[key] = min(time, wakes[key] ?? time)
    }

    @inlinable public var nextWake: Timestamp? { wakes.values.min() }
}
