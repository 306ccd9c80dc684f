import Primitives

/// The keys that a loop must check: those that changed, those it proposed something for (the proposal may have been
/// refused), and those whose timer is due.
struct Agenda<Key: Hashable & Comparable & Sendable>: Sendable {
    private var again: Set<Key> = []
    private var wakes: [Key: Timestamp] = [:]

    /// Removes and returns the keys to check now, sorted.
    mutating func take(_ touched: Set<Key>, now: Timestamp) -> [Key] {
        var due = touched.union(again)
        again = []
        for (key, time) in wakes where time <= now { due.insert(key) }
        for key in due { wakes[key] = nil }
        return due.sorted()
    }

    mutating func repeatNextRun(_ key: Key) { again.insert(key) }

    mutating func wake(_ key: Key, at time: Timestamp?) {
        guard let time else { return }
        wakes[key] = min(time, wakes[key] ?? time)
    }

    var nextWake: Timestamp? { wakes.values.min() }
}
