import Primitives

/// The newest points of a curve, by step: Unix time divided by the step's length. It grows with its points up to its
/// capacity, so a short-lived task costs little.
struct CurveRing: Sendable {
    /// The number of figures in a point.
    let width: Int
    /// In steps.
    let capacity: Int
    private var first: Int64 = 0
    /// Oldest first; NaN for a step without a point.
    private var figures: [Float] = []

    init(width: Int, capacity: Int) {
        self.width = width
        self.capacity = capacity
    }

    var count: Int { figures.count / width }

    subscript(step: Int64) -> ArraySlice<Float>? {
        guard step >= first, step - first < count else { return nil }
        let start = Int(step - first) * width
        return figures[start].isNaN ? nil : figures[start..<start + width]
    }

    /// Makes `step` the newest one. Later steps exist only if the clock was set back, and are dropped.
    mutating func set(_ point: [Float], at step: Int64) {
        invariant(point.count == width, "a point has \(point.count) values instead of \(width)")
        let oldest = step - Int64(capacity - 1)
        if step < first || first + Int64(count) <= oldest {
            (first, figures) = (step, [])
        } else if first < oldest {
            figures.removeFirst(Int(oldest - first) * width)
            first = oldest
        }
        let start = Int(step - first) * width
        // An array's own growth would reserve up to twice the ring's capacity.
        if figures.capacity < start + width { figures.reserveCapacity(min(2 * start + width, capacity * width)) }
        figures.removeLast(max(0, figures.count - start))
        figures += repeatElement(.nan, count: start - figures.count)
        figures += point
    }
}
