/// Limits of the node's container engine.
enum ContainerLimits {
    /// Maximum size of a container record. The JSON of a request is at most 4 MiB.
    static let recordBytes = 16 << 20
    /// Maximum events buffered per reader.
    static let eventsWaiting = 4096
    /// Maximum finished execs that can still be inspected, across all containers.
    static let endedExecs = 256
    /// An exec that has not been started is dropped once this many newer ones have been created.
    static let preparedExecs = 1_024
    /// Maximum output of ps(1), which lists all processes of the machine.
    static let processTableBytes = 16 << 20
    /// How long a stopped container that a client has attached to waits for its start.
    static let startSeconds = 600
    /// Timeout for waiting on a copy into a stopped container. The copy blocks the container's start and other copies.
    static let copySeconds = 120
    static let copyPollInterval = Duration.milliseconds(50)
    static let stopSeconds = 10
    /// How long to wait for the supervisor to report that a program has exited.
    static let endNoticeWait = Duration.seconds(2)
    /// Timeout for a task to end after its program has exited, which includes unmounting its volumes.
    static let taskEndTimeout = Duration.seconds(30)
    static let taskEndPollInterval = Duration.milliseconds(20)
    /// 30 years, which stands for no timeout.
    private static let endlessSeconds = 30 * 365 * 86_400

    /// The grace period before a program is killed. A negative value means no timeout.
    static func grace(seconds: Int) -> Duration {
        .seconds(seconds < 0 ? endlessSeconds : min(seconds, endlessSeconds))
    }
}
