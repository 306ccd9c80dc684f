public enum LeaderLimits {
    /// Interval of the checks for missed heartbeats and for loops that asked to run again.
    public static let tick = Duration.milliseconds(100)
    /// The same while nothing changes or is due. Well below ``AssignmentLimits/lateTickSeconds``.
    public static let idleTick = Duration.milliseconds(500)
    /// Time without a change after which a leader is idle.
    public static let idleDelay = Duration.seconds(2)
    /// Maximum changes queued for the control loops, whose pass may take a second with many tasks. Above it the loops
    /// rescan everything, which takes longer.
    static let pendingChanges = 100_000
    /// Batching delay for assignments.
    static let assignmentBatch = Duration.milliseconds(50)
    /// The length of a ``FlushPause`` for each message, and its limit.
    static let pausePerMessage = Duration.microseconds(100)
    static let pausePerMessageWhileWriting = Duration.microseconds(1_500)
    static let longestAssignmentBatch = Duration.seconds(2)
    /// Maximum transactions of agent reports in flight.
    static let reportTransactions = 16
    /// A report that a task is being prepared is delayed by one to two times this, unless the task starts first.
    static let preparationReportDelay = Duration.milliseconds(100)
    /// At most this many progress reports of preparing tasks are written per interval, in the whole cluster.
    static let progressReportsPerInterval = 50
    static let progressReportInterval = Duration.seconds(1)
    /// Delay before retrying a write of agent reports.
    static let reportRetry = Duration.milliseconds(50)
    /// A warning is logged after each run of this many consecutive refusals.
    public static let refusalsToReport = 20
    /// How long a new leader waits for the nodes' underlay MTUs before it assigns MTUs to new networks. Agents take a
    /// few seconds to notice that the old leader has failed.
    static let underlaySurvey = Duration.seconds(10)
}

public enum MemberLimits {
    /// Raft's tick; the election timeout is 10 to 20 of them.
    public static let tick = Duration.milliseconds(50)
    /// The tick of an idle leader that is the only member: it sends no heartbeat and holds no election.
    public static let idleTick = Duration.seconds(10)
    /// A longer iteration of the Raft thread is treated as a hung disk. Twice the longest election timeout.
    public static let longestTurn = Duration.seconds(2)
    /// How long a read waits for the leader's confirmation before it is retried.
    static let readTimeout = Duration.seconds(1)
    /// Before a manager is removed, the remaining ones must have answered one of this many recent heartbeats, so that
    /// one that just died does not count.
    public static let livenessHeartbeats = 3
    /// Minimum number of applied entries between two snapshots, unless their size reaches ``logBytesBetweenSnapshots``.
    public static let entriesBetweenSnapshots: UInt64 = 10_000
    /// Log size that triggers a snapshot regardless of the entry count, unless the last snapshot was larger. The log is
    /// also held in memory.
    static let logBytesBetweenSnapshots = 256 << 20
    /// Entries kept below a snapshot's index for slow followers.
    public static let entriesKeptBehindSnapshot: UInt64 = 500
    /// Limit on the size of those entries, estimated from the mean of recent entries.
    static let bytesKeptBehindSnapshot: UInt64 = 32 << 20
    /// Initial backoff after a failed snapshot write; doubles with each further failure.
    static let failedSnapshotBackoff = Duration.seconds(30)
    static let longestSnapshotBackoff = Duration.seconds(960)
}
