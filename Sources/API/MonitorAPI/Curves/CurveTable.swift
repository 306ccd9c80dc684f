import DockerSchema
import EngineCore

/// The curves of a bounded number of subjects of one kind, such as a node's tasks. No I/O.
struct CurveTable: Sendable {
    typealias Span = Docker.Curves.Span

    struct Key: Hashable, Comparable, Sendable {
        var name: String
        /// A service's stack, or a host name's service.
        var owner = ""

        static func < (a: Key, b: Key) -> Bool { (a.name, a.owner) < (b.name, b.owner) }
    }

    struct Curve: Sendable {
        private(set) var hour: CurveRing
        private(set) var day: CurveRing
        /// The first and the last step of the hour's length with a point.
        private(set) var firstStep: Int64
        private(set) var lastStep: Int64

        init(width: Int, step: Int64) {
            hour = CurveRing(width: width, capacity: Span.hour.answeredSteps)
            // The newest step of the day is still incomplete.
            day = CurveRing(width: width, capacity: Span.day.answeredSteps + 1)
            (firstStep, lastStep) = (step, step)
        }

        subscript(span: Span, step: Int64) -> ArraySlice<Float>? { span == .hour ? hour[step] : day[step] }

        fileprivate mutating func set(_ point: [Float], at step: Int64) {
            hour.set(point, at: step)
            (firstStep, lastStep) = (min(firstStep, step), step)
        }

        /// The mean is over all of the node's samples. A task that replaces another within the day's step, on any
        /// node, therefore adds up with it to one task.
        fileprivate mutating func updateDay(at step: Int64, samples: Int) {
            var mean = [Float](repeating: 0, count: hour.width)
            for fine in Span.day.samples(upTo: step) {
                guard let point = hour[fine] else { continue }
                for (index, figure) in point.enumerated() { mean[index] += figure / Float(samples) }
            }
            day.set(mean, at: step / Span.day.samplesPerStep)
        }
    }

    let width: Int
    let limit: Int
    private(set) var curves: [Key: Curve] = [:]
    /// The number of subjects of the last sample that found no room.
    private(set) var omitted = 0

    init(width: Int, limit: Int) {
        self.width = width
        self.limit = limit
    }

    /// - Parameter samples: the number of the node's samples in the day's current step, including this one.
    mutating func record(_ points: [Key: [Float]], at step: Int64, samples: Int) {
        let new = points.keys.filter { curves[$0] == nil }.sorted()
        makeRoom(for: new.count, keeping: points, at: step)
        omitted = max(0, curves.count + new.count - limit)
        for key in new.dropLast(omitted) { curves[key] = Curve(width: width, step: step) }
        for (key, point) in points { curves[key]?.set(point, at: step) }
        let current = Span.day.samples(upTo: step)
        for key in curves.compactMap({ current.contains($0.value.lastStep) ? $0.key : nil }) {
            curves[key]?.updateDay(at: step, samples: samples)
        }
    }

    /// Drops the subjects that left the day's span, and then those that have been absent longest.
    private mutating func makeRoom(for count: Int, keeping points: [Key: [Float]], at step: Int64) {
        let oldest = step - Int64(Span.day.answeredSteps + 1) * Span.day.samplesPerStep
        let absent = curves.compactMap { points[$0.key] == nil ? ($0.value.lastStep, $0.key) : nil }
        for (lastStep, key) in absent.sorted(by: <) where lastStep < oldest || curves.count + count > limit {
            curves[key] = nil
        }
    }
}

extension Docker.Curves.Span {
    /// One step more than the span, because a client that adds up nodes ends at the newest step that all of them have.
    var answeredSteps: Int { steps + 1 }
    var samplesPerStep: Int64 { stepSeconds / Self.hour.stepSeconds }

    /// The steps of the hour's length from the beginning of this span's step.
    func samples(upTo step: Int64) -> ClosedRange<Int64> { step - step % samplesPerStep...step }
}
