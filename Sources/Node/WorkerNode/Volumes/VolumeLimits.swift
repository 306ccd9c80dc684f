/// The limits and timeouts of volumes.
enum VolumeLimits {
    static let nameBytes = 255
    /// Maximum size of a volume's record, or of a container's claims.
    static let recordBytes = 4 << 20

    /// Minimum interval between updates of a volume's last use by successive tasks.
    static let useInterval = Duration.seconds(10)

    /// How long an anonymous volume is kept after its slot is gone or has another volume: users remove services by
    /// mistake.
    static let abandonedRetention = Duration.seconds(7 * 24 * 3600)
    /// Maximum files examined to detect whether a program has changed a volume's initial image content.
    static let comparedFiles = 1_000
    /// Maximum difference between the time in a fill marker and the file's ctime. More means that the file was copied.
    static let markNanoseconds: Int64 = 2_000_000_000
    /// How long a starting container waits for the exit of its predecessor, which still has its volume.
    static let handoverTimeout = Duration.seconds(10)
    static let handoverInterval = Duration.milliseconds(50)

    // Plugins are external programs, so every call has a timeout.

    /// The connect timeout.
    static let pluginConnection = Duration.seconds(5)
    /// How long to retry a plugin that does not listen yet: containerized plugins start at the same time as their
    /// users.
    static let pluginStart = Duration.seconds(15)
    static let pluginFirstPause = Duration.milliseconds(100)
    static let pluginLongestPause = Duration.seconds(3)
    /// Docker's timeout for create and mount.
    static let pluginLongCall = Duration.seconds(120)
    /// Docker's timeout for all other calls.
    static let pluginShortCall = Duration.seconds(60)
    /// Timeout for queries sent to all plugins, so that a hung one does not hold up `volume ls`.
    static let pluginQueryTimeout = Duration.seconds(5)
    static let pluginAnswerBytes = 4 << 20
    static let pluginFileBytes = 64 << 10
    /// How much of an invalid response is quoted in the error.
    static let shownAnswer = 200

    // An unmount that did not reach its plugin is retried up to the attempt limit, and again after each daemon start.

    static let unmountFirstPause = Duration.seconds(1)
    static let unmountLongestPause = Duration.seconds(60)
    static let unmountAttempts = 1_000
}
