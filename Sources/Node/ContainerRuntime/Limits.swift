/// The limits of the daemon's side of the runtime.
enum RuntimeLimits {
    /// Timeout for creating a container. That takes milliseconds unless the disk is stuck.
    static let createTimeout: Duration = .seconds(60)
    static let requestTimeout: Duration = .seconds(20)
    /// Timeout between SIGKILL and the exit record.
    static let killTimeout: Duration = .seconds(20)
    /// A healthy supervisor replies at once; after this timeout it is bypassed.
    static let answerTimeout: Duration = .seconds(5)
    /// Added to an exec's own timeout, for the round trip.
    static let execReplyMargin: Duration = .seconds(5)
    /// Timeout for connecting to a container's port.
    static let portMilliseconds: Int32 = 5000
    /// Bytes read from a probe's response.
    static let probeAnswerBytes = 4096
    static let blockingThreads = 8
    /// Containers whose statistics files stay open, eight descriptors each.
    static let openGauges = 256
    static let logBatchBytes = 64 << 10
    /// Maximum size of a line in the log file: 16 KiB of text at up to six JSON characters per byte, plus the other
    /// fields.
    static let logLineBytesMax = 128 << 10
    /// Minimum size of a long line's leading pieces: 16 KiB, less an incomplete UTF-8 character.
    static let logPieceBytesMin = (16 << 10) - 3
    /// A longer line counts as several for `tail` and `since`.
    static let logWholeLineBytes = 16 << 20
    /// How far `tail` searches among the other stream's records for the previous piece of a line.
    static let logPieceDistanceBytes = 1 << 20
    /// The minimum interval between a follower's reads, and the longest wait for a change notification.
    static let logPollInterval: Duration = .milliseconds(50)
    static let logWaitLimit: Duration = .seconds(10)
    /// Maximum files per log, including the current one, because each rotation renames them all.
    static let logFilesMax = 100
    /// The kernel's limit for both the host name and the domain name.
    static let hostnameBytesMax = 64
    static let sharedMemoryBytesDefault: UInt64 = 64 << 20
}
