/// The delays of scheduled backups.
enum BackupScheduleLimits {
    /// Delay of a volume's first backup, so that its task has started.
    static let firstDelay = Duration.seconds(10)
    static let firstRetry = Duration.seconds(15)
    static let longestRetry = Duration.seconds(900)
}
