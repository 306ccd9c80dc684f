import Primitives

/// The limits and timeouts of volumes.
package enum VolumeLimits {
    /// Maximum size of a volume's record, or of a container's claims.
    static let recordBytes = 4 << 20

    /// Minimum interval between updates of a volume's last use by successive tasks.
    static let useInterval = Duration.seconds(10)

    /// How long an anonymous volume is kept after its slot is gone or has another volume: users remove services by
    /// mistake.
    static let abandonedRetention = Duration.seconds(7 * 24 * 3600)
    /// How often a node with such volumes asks the managers whether a service waits for them.
    static let abandonedInterval = Duration.seconds(3600)
    /// How often a node with unused volumes of previews asks the managers whether a service names them.
    static let previewInterval = Duration.seconds(600)
    /// Maximum files examined to detect whether a program has changed a volume's initial image content.
    static let comparedFiles = 1_000
    /// Maximum depth of the directories that a ``FolderOwner`` gets.
    static let ownedDepth = 256
    /// How often the unwritten volumes of running tasks are examined.
    static let firstWriteInterval = Duration.seconds(1)
    /// How long reports rely on the finding that a volume has only an image's files.
    static let comparisonInterval = Duration.milliseconds(1_500)
    /// How long a task waits for other containers to release the volumes of a choice. Its successor tries again.
    static let choiceTimeout = Duration.seconds(60)
    /// Maximum difference between the time in a fill marker and the file's ctime. More means that the file was copied.
    static let markNanoseconds: Int64 = 2_000_000_000
    /// How long a starting container waits for the exit of its predecessor, which still has its volume.
    static let handoverTimeout = Duration.seconds(10)
    package static let handoverInterval = Duration.milliseconds(50)

    // Moves and standby copies.

    /// How long a task or another node waits for this node's order about a volume, which may arrive a moment later.
    package static let orderTimeout = Duration.seconds(10)
    /// How long a starting task waits for the last changes to its volumes. The managers give up before that.
    static let arrivalTimeout = Duration.seconds(900)
    /// Batches that may wait between the thread that reads files and the network.
    package static let queuedBatches = 4
    /// A move whose pass takes less than this has caught up.
    package static let shortPass = Duration.seconds(5)
    /// Minimum pause between the passes of a move that has caught up.
    package static let passPause = Duration.seconds(1)
    /// The backoff after a failed session.
    package static let sendPause = Duration.milliseconds(500)
    package static let sendCeiling = Duration.seconds(30)
    /// How often an idle session checks whether a round is due.
    package static let idleInterval = Duration.milliseconds(100)
    /// How often an idle session checks that its target still listens.
    package static let probeInterval = Duration.seconds(1)
    /// Maximum size of the labels and the last user that another node sends with a volume.
    package static let copiedRecordBytes = 64 << 10
    /// How long a node that shuts down or leaves retries a failing refresh, and how long it waits for one that works.
    package static let flushTimeout = Duration.seconds(20)
    /// The time for sealing all volumes at a shutdown. Those that are left stay aside after a takeover.
    static let sealTimeout = Duration.seconds(10)
    /// Files that a user brings count as complete after this time without a change.
    package static let restTime = Duration.seconds(3)
    /// The same while a container can write to the volume. No process may have a file open for writing then.
    static let mountedRestTime = Duration.seconds(30)
    /// The least pause between two looks at them.
    static let restInterval = Duration.milliseconds(500)
    /// While a container has the volume, the pause doubles up to this, and is at least so many times a look's duration.
    static let longestRestInterval = Duration.seconds(300)
    static let mountedRestShare = 100
    /// How long a refresh waits for files to rest that change without a container.
    package static let restCeiling = Duration.seconds(120)
    package static let flushCeiling = Duration.seconds(120)
    /// The delay after which a refresh is overdue, and the interval at which the source then reports its clock.
    package static let overdueInterval = Duration.seconds(30)
    /// How long a manager's request waits for the volumes' sizes.
    package static let measuringTimeout = Duration.seconds(2)
    package static let measuringInterval = Duration.milliseconds(10)

    /// Frozen time that may exceed the allowed share, so that one slow freeze postpones no refresh.
    package static let freezeBurst = Duration.seconds(1)
    /// Freezes of this length are reported. Half of it keeps the report, or begins one if refreshes are postponed.
    package static let longFreeze = Duration.milliseconds(500)
    /// Successive refreshes after which that report begins or ends.
    package static let freezesUntilReport = 2
    /// A refresh repeats a live pass that has read more than this, so that less is left for its freeze.
    package static let smallPassBytes: UInt64 = 16 << 20
    package static let repeatedPasses = 2
    /// The changes of a frozen pass that are held in memory; the others go to a file.
    package static let spoolMemoryBytes = 32 << 20
    /// How often a source checks that the reflinks of large files leave room on their disk.
    package static let baselineRoomInterval = Duration.milliseconds(500)

    /// Added to a freeze's limit for the watchdog, whose time also includes the wait for the containers to stop.
    static let watchdogMargin = Duration.seconds(5)

    // Plugins are external programs, so every call has a timeout.

    /// The connect timeout.
    static let pluginConnection = Duration.seconds(5)
    /// How long to retry a plugin that does not listen yet: containerized plugins start at the same time as their
    /// users.
    static let pluginStart = Duration.seconds(15)
    static let pluginRetry = Backoff(first: .milliseconds(100), ceiling: .seconds(3))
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

    static let unmountRetry = Backoff(first: .seconds(1), ceiling: .seconds(60))
    static let unmountAttempts = 1_000

    // Backups

    /// How long a container's start waits for the backup of its unused volume to end, and how often it looks.
    static let interruptionTimeout = Duration.seconds(2)
    package static let interruptionInterval = Duration.milliseconds(20)
    static let backupRecordBytes = 64 << 10
}
