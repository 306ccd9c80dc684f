public import ClusterModel
public import Primitives

/// Measures the resource usage of this node's tasks, which heartbeats report to managers that request it.
public struct TaskMeter: Sendable {
    /// A task's current kernel counters.
    public struct Reading: Hashable, Sendable {
        /// CPU time since the task started.
        public var cpuNanoseconds: UInt64
        /// Excludes memory that the kernel can reclaim immediately.
        public var memoryBytes: UInt64

        public init(cpuNanoseconds: UInt64, memoryBytes: UInt64) {
            self.cpuNanoseconds = cpuNanoseconds
            self.memoryBytes = memoryBytes
        }
    }

    private var former: (readings: [TaskID: Reading], at: Instant)?
    private var isLooking = false
    private var nextLook: Instant?
    private var news: [TaskUsage] = []

    public init() {}

    /// Whether a sample is due. If so, the caller must take it and call ``onReadings(_:now:)``.
    public mutating func begins(now: Instant) -> Bool {
        if isLooking { return false }
        if let nextLook, now < nextLook { return false }
        nextLook = now + .seconds(AgentLimits.usageSeconds)
        isLooking = true
        return true
    }

    /// Computes usage since the previous sample, so a task's first figure needs two samples.
    public mutating func onReadings(_ readings: [TaskID: Reading], now: Instant) {
        isLooking = false
        defer { former = (readings, now) }
        guard let former, now > former.at else { return }
        let seconds = Double((now - former.at).wholeNanoseconds) / 1e9
        news = readings.sorted { $0.key < $1.key }.compactMap { task, reading in
            // A lower counter means that the container was removed in the meantime.
            guard let before = former.readings[task], reading.cpuNanoseconds >= before.cpuNanoseconds else {
                return nil
            }
            let used = Double(reading.cpuNanoseconds - before.cpuNanoseconds) / seconds
            return TaskUsage(
                task: task, nanoCPUs: Int64(min(used, 1e18)), memoryBytes: Int64(clamping: reading.memoryBytes))
        }
    }

    /// Returns the figures computed since the last call.
    public mutating func take() -> [TaskUsage] {
        defer { news = [] }
        return news
    }
}
