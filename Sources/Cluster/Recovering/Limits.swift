import Primitives

enum RecoveryLimits {
    /// A backup that is this many times smaller than an earlier one is restored only if the user chooses it.
    static let suspiciousShrinkFactor: UInt64 = 2
    /// How many backups before the chosen one show whether two nodes take turns. On one schedule, either may be first.
    static let overlapBackups = 2
    /// How many earlier volumes of a name a restore compares its backup with.
    static let comparedVolumes = 3
    static let checkInterval = Duration.seconds(86_400)
    /// Delay of a repository's first check, and of the one after a failure.
    static let checkRetry = Duration.seconds(3600)
    static let findingBytes = 400
    /// How long a node may take to report a restored volume.
    static let reportTimeout = Duration.seconds(60)
    /// The pauses after failed downloads.
    static let retry = Backoff(first: .seconds(15), ceiling: .seconds(3600))
}
