/// The limits of volume backups on a node.
enum BackupLimits {
    /// The largest volume that is copied for a backup where the file system has no reflinks.
    static let copiedBytes: UInt64 = 10 << 30
    /// A volume is read without a copy if it has this many files, and none has changed for this long. A copy of fewer
    /// files costs less than the two runs of restic that change the snapshot's tag.
    static let quietFiles: UInt64 = 10_000
    static let quietInterval = Duration.seconds(10)
    /// The largest manual backup that is read back.
    static let readBackBytes: UInt64 = 256 << 20
    /// Timeout of a policy's `before` command.
    static let beforeTimeout = Duration.seconds(3600)
    /// The longest sleep of the schedule, which therefore notices a changed wall clock and a replaced volume.
    static let scheduleInterval = Duration.seconds(30)
    /// The schedule's interval while an order's volume does not exist yet, or the managers have not confirmed an order.
    static let waitingInterval = Duration.seconds(2)
    /// How often a restore that may not fit looks at the free space.
    static let roomInterval = Duration.milliseconds(100)
    /// The kernel takes file times from a clock that lags by up to a timer tick, and some file systems round them.
    static let changeTimeTolerance = Duration.seconds(1)
    /// How long a backup continues after its client has gone, so that a dropped connection does not cost a short one.
    static let abandonedTimeout = Duration.seconds(10)
    /// Timeout of each run of restic that discards a cancelled backup's inconsistent snapshots.
    static let cleanupTimeout = Duration.seconds(20)
    /// How often, and at which interval, a node tries to freeze a single file's writers between two commits.
    static let fileAttempts = 100
    static let fileRetryInterval = Duration.milliseconds(50)
    /// Progress messages that wait for a slow caller; older ones are dropped.
    static let progressMessages = 16
    /// How long a user's backup for the kit waits for the kit's orders, which name its companions.
    static let orderTimeout = Duration.seconds(2)
    /// How long the kit's schedule pauses after such a backup, because the request for the next volume follows.
    static let requestGap = Duration.seconds(3)
    /// No further volume is measured after this time.
    static let estimateTimeout = Duration.seconds(30)
    /// The assumptions of a forecast: files that have changed within the interval change again during a backup, and a
    /// backup without a copy also waits for restic to open the repository.
    static let busyInterval = Duration.seconds(600)
    static let readBytesPerMillisecond: UInt64 = 200_000
    static let leastPause = Duration.milliseconds(50)
    static let resticPause = Duration.seconds(2)
}
