/// The limits of `swarmctl migrate`.
enum MigrationLimits {
    /// How long the same tasks must keep running before their services count as started.
    static let steadySeconds = 3
    /// Timeout for a daemon's first answer, and for a helper that only starts and ends.
    static let answerSeconds: Int64 = 60
    /// Lifetime of the task that holds Docker's secrets, in case swarmctl is killed before it removes the service.
    static let secretHelperSeconds = 600
    /// Secrets per helper service. Docker gives a task a tmpfs that has room for them.
    static let secretsPerHelper = 100
    /// Images per node that are tried as the helper's image, smallest first.
    static let helperImageAttempts = 20
    /// Replica slots for which a volume name with `{{.Task.Slot}}` is expanded.
    static let slots: UInt64 = 10_000
    static let progressInterval = Duration.seconds(5)
    /// The rate of copies in the estimate of the downtime: that of a slow disk which both reads and writes.
    static let estimatedBytesPerSecond: Int64 = 50_000_000
    /// The estimate for stopping containers and starting tasks.
    static let estimatedRestartSeconds: Int64 = 20
    /// The room that has to remain after all copies.
    static let spareBytes: Int64 = 500_000_000
    /// The size up to which a unit or cron job is searched for Docker's commands.
    static let jobFileBytes = 1 << 20
}
