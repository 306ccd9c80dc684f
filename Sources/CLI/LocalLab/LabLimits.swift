enum LabLimits {
    /// Timeout for a started daemon to accept connections.
    static let startSeconds = 30
    /// Timeout for a killed daemon to exit.
    static let endSeconds = 20
    /// Time that `lab check` gives the daemons to become idle.
    static let settleTime = Duration.seconds(10)
    static let checkPeriodMicroseconds: UInt32 = 500_000
    /// Share of a period on a CPU from which a thread counts as busy.
    static let busyPercent: UInt64 = 20
    /// Share of a period on a CPU or waiting for one from which a thread counts as busy.
    static let runnablePercent: UInt64 = 90
}
