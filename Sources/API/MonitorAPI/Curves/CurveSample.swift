import DockerSchema
import EnginePorts
import Primitives

/// The counters of a node at one time.
struct CurveSample: Sendable {
    /// The totals of a task or the machine since its start, and its current memory.
    struct Counters: Sendable {
        var cpuNanoseconds: UInt64 = 0
        var memoryBytes: UInt64 = 0
        var receivedBytes: UInt64 = 0
        var sentBytes: UInt64 = 0
        var readBytes: UInt64 = 0
        var writtenBytes: UInt64 = 0

        static let pointWidth = 6

        /// The figures in the order of these fields. A counter that fell, as when a network is disconnected, yields 0.
        func point(since former: Counters, seconds: Double) -> [Float] {
            func rate(_ counter: KeyPath<Counters, UInt64>) -> Float {
                let (now, before) = (self[keyPath: counter], former[keyPath: counter])
                return Float(Double(now - min(now, before)) / seconds)
            }
            return [
                rate(\.cpuNanoseconds) / 1e9, Float(memoryBytes), rate(\.receivedBytes), rate(\.sentBytes),
                rate(\.readBytes), rate(\.writtenBytes),
            ]
        }
    }

    struct RunningTask: Sendable {
        var service: String
        /// Empty if none.
        var stack: String
        var startedAt: Timestamp?
        var counters: Counters
    }

    /// The wall clock selects the step, and the monotonic one measures the time between samples.
    var time: Timestamp
    var instant: Instant
    var machine = Counters()
    /// By task id.
    var tasks: [String: RunningTask] = [:]
    /// Empty unless the node is an entry node whose proxy has answered.
    var routes: [RouteResponses] = []

    /// The last step of the hour's length that is complete at this time.
    static func step(endedAt time: Timestamp) -> Int64 {
        time.nanoseconds / 1_000_000_000 / CurveTable.Span.hour.stepSeconds - 1
    }
}
