/// Limits for reading task logs on a manager.
enum TaskLogLimits {
    /// Lines buffered per node. Beyond that, a slow client blocks the node's stream.
    static let linesWaiting = 1_000
    /// Bytes buffered per node, likewise.
    static let bytesWaiting = 16 << 20
    /// Maximum size of a node's unfinished lines together. Beyond that, a line is shown in parts.
    static let unfinishedBytes = 16 << 20
    /// A follower gets the beginning of a line that has been written for this long, such as a progress bar.
    static let unfinishedTimeout = Duration.seconds(10)
    /// It also gets it after this many empty messages of the node without a further piece.
    static let unfinishedTicks = 3
    /// Kept logs that one answer may add, which is more than a node keeps.
    static let keptLogsPerNode = 10_000
    /// Polling interval for new tasks of a followed service.
    static let look = Duration.seconds(1)
    /// Delay before reconnecting to a node whose stream broke.
    static let retryPause = Duration.seconds(5)
    /// Following a service ends when none of its tasks has run for this long.
    static let followIdleTimeout = Duration.seconds(10)
    /// A message of log lines is sent when it has reached this size. Matches of a search are whole lines, however long.
    static let logMessageBytes = 1 << 20
    /// Interval of the empty messages in a followed log, by which a manager sees that an unfinished line has paused.
    static let logTickInterval = Duration.seconds(5)
    /// Maximum log lines per message to a manager.
    static let logLinesPerMessage = 1_000
}
