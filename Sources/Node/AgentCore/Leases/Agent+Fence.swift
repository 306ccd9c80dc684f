public import ClusterModel
public import Primitives

/// The limits on tasks whose node is cut off. The shell kills at a lease's deadline, since that must work without the
/// daemon.
extension Agent {
    private static let killedCode: Int32 = 137
    /// How long before the end of its lease a task gets its stop signal.
    private static let leaseNotice = Duration.seconds(3)
    static let unrenewed = "its lease was not renewed, and its standby copy might have taken over"

    /// Takes the node's leases, and starts the tasks that have waited for a renewal.
    public mutating func onLeases(
        _ standings: [VolumeTransfer.Slot: LeaseHolder.Standing], now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        leases = standings
        let waiting = records.filter { $0.value.phase == .prepared }.keys.sorted()
        return waiting.flatMap { reconcile($0, now: now, wallClock: wallClock) }
    }

    /// Stops the tasks whose leases are about to end, so that they can close their files before the kill.
    ///
    /// No timer of the agent does this: while the daemon is locked or hangs, the fence renews without its knowledge.
    ///
    /// - Parameter time: the agent has been told of all renewals before it.
    public mutating func onLeasesKnown(until time: Instant, wallClock: Timestamp) -> [Directive] {
        let ending = records.values.filter {
            $0.phase == .running && hasLeaseExpired($0.task, now: time + Self.leaseNotice)
                && !hasLeaseExpired($0.task, now: time)
        }
        return ending.sorted { $0.task.id < $1.task.id }.flatMap {
            stopCutOff($0, because: Self.unrenewed, wallClock: wallClock)
        }
    }

    func hasLeaseExpired(_ task: ClusterTask, now: Instant) -> Bool {
        leases[.init(of: task)].map { $0.deadline <= now } ?? false
    }

    func wasFenced(_ task: ClusterTask, _ exit: ContainerExit, now: Instant) -> Bool {
        exit.code == Self.killedCode && !exit.wasOutOfMemory && hasLeaseExpired(task, now: now)
    }

    func outlivesManagers(_ task: ClusterTask) -> Bool { leases[.init(of: task)]?.outlivesManagers == true }

    /// When the agent cuts short the grace period of a stopping task, unless a manager is heard first.
    func killTime(of record: TaskRecord) -> Instant? {
        guard record.phase == .stopping, let aloneSince, let limit = record.task.killsAfter,
            !killed.contains(record.task.id), !outlivesManagers(record.task)
        else { return nil }
        return aloneSince + limit
    }
}

extension TaskRecord {
    /// Whether the task's program runs, or may start at any moment.
    public var mayWrite: Bool {
        switch phase {
        case .starting, .running, .draining, .stopping: true
        case .accepted, .preparing, .prepared, .ended, .removing: false
        }
    }
}
