import Primitives

/// Merges several time-ordered sources by always taking the oldest of their first elements.
struct TimeMerge<Element> {
    /// At most one element per source, newest first.
    private var heads: [(time: Timestamp, source: Int, element: Element)] = []

    /// Adds a source's next element. Call it only after the source's previous element was taken.
    mutating func add(_ element: Element, at time: Timestamp, from source: Int) {
        var (low, high) = (0, heads.count)
        while low < high {
            let middle = (low + high) / 2
            if (heads[middle].time, heads[middle].source) > (time, source) { low = middle + 1 } else { high = middle }
        }
        heads.insert((time, source, element), at: low)
    }

    /// - Returns: the oldest element; nil if there is none.
    mutating func next() -> (source: Int, element: Element)? {
        heads.popLast().map { ($0.source, $0.element) }
    }
}

extension TimeMerge: Sendable where Element: Sendable {}
