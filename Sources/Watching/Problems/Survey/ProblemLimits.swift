/// The thresholds of the list of problems. `docs/cluster/monitoring.md` names those that users meet.
enum ProblemLimits {
    /// Nodes that the problem of an unfinished upgrade names.
    static let namedNodes: Int = 5
    /// Wrong codes in a row that are a problem at once. Fewer are one if no right code follows within the time.
    static let wrongCodes: UInt64 = 3
    static let mistypingGrace: Duration = .seconds(300)
    /// Time for a new node's first heartbeat.
    static let joinGrace = Duration.seconds(60)
    /// Time for a promoted worker to become a manager.
    static let promotionGrace = Duration.seconds(30)
    /// Time for the other nodes to notice that a node which has returned answers through the overlay again.
    static let overlayGrace = Duration.seconds(25)
    /// A node measures for longer than this before it reports that it is cut off.
    static let overlayOnset = Duration.seconds(5)
    /// Time for a machine to return from an orderly shutdown.
    static let rebootGrace = Duration.seconds(600)
    /// Time for which a task may wait with an error, as for a port that its predecessor is releasing.
    static let obstacleGrace = Duration.seconds(10)
    /// Time for pulling an image and starting, without an error.
    static let startGrace = Duration.seconds(600)
    /// Minimum running time that ends a loop.
    static let recoveryTime = Duration.seconds(30)
    /// How long a kill for memory, and an automatic rollback, stay in the list.
    static let memoryKillRetention = Duration.seconds(3600)
    static let rollbackRetention = Duration.seconds(86_400)
    static let killedSetUpRetention: Duration = .seconds(86_400)
    /// How long a single crash stays among the advice.
    static let crashRetention = Duration.seconds(3600)
    /// Unreported runs for one commit, about 15 minutes: a commit often arrives before CI has pushed its image.
    static let ordinaryRuns: UInt64 = 9
    /// Remaining lifetimes at which certificates are listed.
    static let rootNotice = Duration.seconds(90 * 86_400)
    static let certificateNotice = Duration.seconds(14 * 86_400)
    /// Different errors that one problem quotes, and replicas that it names for each.
    static let quotedErrors = 3
    static let namedReplicas = 3
    /// A standby copy is stale once it is this much older than two intervals: a refresh and its report take time.
    static let standbyGrace = Duration.seconds(60)
    /// Maximum problems of volumes among the warnings of `/info`.
    static let volumeWarnings = 10
    /// Dismissals of advice that the cluster remembers. The oldest gives way.
    static let dismissals = 500
}
