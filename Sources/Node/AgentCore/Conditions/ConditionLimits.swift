import ClusterModel

/// The thresholds of a node's conditions. `docs/cluster/nodes.md` names those that users meet.
public enum ConditionLimits {
    public static let sampleInterval = Duration.seconds(2)
    /// How often a node that is cut off looks for a peer's answer between two samples.
    public static let cutOffInterval = Duration.milliseconds(100)
    /// Only every so many samples write to a healthy disk, and only if it is busy anyway.
    public static let samplesPerWrite = 4
    /// Samples for which a probe of the disk may stay unanswered. Unlike time, they stand still with a paused machine.
    public static let hungDiskSamples = 6

    /// A resource is short below both a share and an amount, so that neither small nor large machines are misjudged.
    struct Floor {
        var percent: UInt64
        var amount: UInt64

        func least(of total: UInt64) -> UInt64 { min(total / 100 * percent, amount) }

        /// The amount that has to be freed to end a shortage.
        func lacking(free: UInt64, of total: UInt64) -> UInt64 {
            let enough = least(of: total) * ConditionLimits.recoveryPercent / 100
            return enough - min(enough, free)
        }
    }

    static let diskBytes = Floor(percent: 10, amount: 2 << 30)
    static let inodes = Floor(percent: 5, amount: 50_000)
    static let memoryBytes = Floor(percent: 10, amount: 256 << 20)
    /// A shortage ends at this share of its floor.
    static let recoveryPercent: UInt64 = 125

    /// The room that a new container should find. It leaves a manager enough for its log.
    static let containerRoom = DiskAmount(bytes: 12 << 20, inodes: 100)
    /// A disk's user is named above this amount, or above a hundredth of the disk.
    static let notableDiskUse = DiskAmount(bytes: 64 << 20, inodes: 10_000)
    /// The other places among a disk's named users are left for those that one command frees.
    static let namedLiveVolumes = 2
    /// A smaller change of a short disk's free room causes no new measurement.
    static let leastDiskChange = DiskAmount(bytes: 1 << 20, inodes: 20)
    /// The time between two measurements of a short disk whose free room stays the same.
    public static let diskSurveyInterval = Duration.seconds(300)
    /// The pause after a measurement lasts at least so many times as long as the measurement.
    public static let diskSurveyPauses = 10

    static let wrongClockSeconds: Int64 = 10
    static let rightClockSeconds: Int64 = 5
    /// The leader's answers that must agree, because a delayed one makes this node's clock seem ahead.
    static let clockSamples = 3

    /// Time for which the network process or the proxy may leave a probe unanswered.
    static let unresponsiveTime = Duration.seconds(12)
    /// Time for which a replaced process still counts as hung, which is long enough for a notification.
    static let hangRetention = Duration.seconds(30)

    /// Time for which a node must be well before a condition ends.
    static let recoveryTime = Duration.seconds(10)
    /// Time in which a daemon that has just started finds the conditions again that the managers have stored.
    static let settlingTime = Duration.seconds(16)

    /// Time for which a fault must last. The measurements of the other kinds include a delay.
    static func onset(of kind: NodeCondition.Kind) -> Duration {
        switch kind {
        case .disk, .inodes: .seconds(4)
        case .memory, .moved: .seconds(10)
        default: .zero
        }
    }
}
