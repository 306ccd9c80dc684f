import ClusterModel

/// The time limits of restic's runs. restic itself retries a failing server for a quarter of an hour, and waits for a
/// silent one forever.
public struct ResticTimeouts: Hashable, Sendable {
    /// Maximum time without progress while a repository is opened, created or listed.
    public var open = Duration.seconds(30)
    /// Maximum time without progress while data is transferred.
    public var stall = Duration.seconds(300)
    /// Time between SIGINT, on which restic removes its lock, and SIGKILL.
    public var exit = Duration.seconds(5)
    /// Delay between the attempts to lock a repository.
    public var lockRetry = Duration.seconds(3)

    public init() {}
}

enum ResticLimits {
    static let lockAttempts = 5
    /// The age from which restic takes a lock for expired, without looking for its process.
    static let lockExpiry = Duration.seconds(30 * 60)
    /// Less than ``lockExpiry`` by a margin for the time until restic looks.
    static let doubtfulLockAge = Duration.seconds(25 * 60)
    /// How long a lock must keep its id to count as dead: twice restic's refresh interval.
    static let lockObservation = Duration.seconds(600)
    /// The longest time from the start of restic to its first lock.
    static let startToLock = Duration.seconds(30)
    /// How long no deletion is tried after the storage has refused one.
    static let refusalPause = Duration.seconds(3600)
    /// The age from which any node removes a tentative snapshot, because its own node may be gone.
    static let tentativeLifetime: Duration = .seconds(7 * 24 * 3600)
    static let hostnameBytes = 64
    static let checkAttempts = 3
    /// A scheduled check reads one of this many parts of the data.
    static let checkParts: UInt64 = 30
    /// A repository with at most this many packs, of about 16 MiB each, is read whole.
    static let wholeCheckPacks = 64
    /// Maximum number of ids on one command line. The others are removed after the next backup.
    static let forgottenSnapshots = 1000
    /// The keep rules of a recovery kit's states, and how many expired ones are removed together.
    static let keptStates: [(BackupPolicy.KeepRule.Period, UInt32)] = [
        (.last, 10), (.hourly, 24), (.daily, 7), (.weekly, 4), (.monthly, 6),
    ]
    static let expiredStates = 7
    /// The length of an id as restic abbreviates it.
    static let shortIDCharacters = 8
    /// How often a run is checked for cancellation and progress.
    static let pollMilliseconds: Int32 = 100
    /// The same once restic has closed its output, which the kernel does just before the exit.
    static let exitPollMilliseconds: Int32 = 2
    static let progressInterval = Duration.seconds(1)
    /// Less I/O than this is no progress: retries and lock refreshes cause some.
    static let progressBytes: UInt64 = 64 << 10
    static let readBytes = 64 << 10
    /// Maximum output of a run without its status lines; enough for about 50,000 snapshots.
    static let outputBytes = 64 << 20
    /// How much of the end of the error output is kept, and how much of it a message quotes.
    static let errorBytes = 1 << 20
    static let quotedBytes = 240
    /// Maximum size of a volume's labels in a tag.
    static let labelBytes = 32 << 10
    /// Shorter values are not masked in messages, because they occur in ordinary words.
    static let maskedBytes = 4
}
