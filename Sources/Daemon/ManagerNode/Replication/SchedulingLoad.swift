import LinuxSystem

/// Tracks the number of concurrent writes and derives the scheduling policy for this manager's threads.
///
/// With many writes, threads that wake each other for every write spend more time on that than on the writes. With few
/// writes, waiting for the CPU behind other threads only adds latency.
struct SchedulingLoad {
    private(set) var policy = SchedulingPolicy.normal
    /// The peak of concurrent writes in the current interval and in the previous one.
    private var most = 0
    private var mostBefore = 0
    private var writes = 0
    private var batches = 0

    /// - Parameter underWay: the writes in flight when the batch is persisted.
    mutating func onBatch(underWay: Int) {
        writes += underWay
        most = max(most, underWay)
        batches += 1
    }

    /// The target batch size: half of the writers, so that the other half's batch is written in the meantime.
    var company: Int { (max(most, mostBefore) + 1) / 2 }

    /// Evaluates the batches since the last call.
    ///
    /// - Returns: the new policy; nil if it is unchanged.
    mutating func look() -> SchedulingPolicy? {
        defer { (writes, batches, most, mostBefore) = (0, 0, 0, most) }
        let limit =
            policy == .batch ? ManagerLimits.batchSchedulingThreshold / 2 : ManagerLimits.batchSchedulingThreshold
        let next: SchedulingPolicy = batches > 0 && writes >= limit * batches ? .batch : .normal
        guard next != policy else { return nil }
        policy = next
        return next
    }
}
