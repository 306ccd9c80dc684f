/// Limits for reading task logs on a manager.
enum TaskLogLimits {
    /// Lines buffered per node. Beyond that, a slow client blocks the node's stream.
    static let linesWaiting = 1_000
    /// Polling interval for new tasks of a followed service.
    static let look = Duration.seconds(1)
    /// Delay before reconnecting to a node whose stream broke.
    static let retryPause = Duration.seconds(5)
    /// Following a service ends when none of its tasks has run for this long.
    static let followIdleTimeout = Duration.seconds(10)
}
