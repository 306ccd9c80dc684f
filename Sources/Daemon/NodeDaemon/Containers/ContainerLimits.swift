/// What the node's engine allows itself.
enum ContainerLimits {
    /// A request's JSON has 4 MiB at most.
    static let recordBytes = 16 << 20
    /// Events that wait for one reader.
    static let eventsWaiting = 4096
    /// Programs that have ended and can still be inspected, of all containers.
    static let endedExecs = 256
    /// Programs that may wait to be started; the oldest are forgotten.
    static let preparedExecs = 1_024
    /// Of ps(1), for all processes of the machine.
    static let processTableBytes = 16 << 20
    /// Between a client's attachment to a container that does not run, and its start.
    static let startSeconds = 600
    /// For files that are being copied into a container which does not run: until then it does not start, and nobody else copies.
    static let copySeconds = 120
    static let copyLook = Duration.milliseconds(50)
    static let stopSeconds = 10
    /// From the end of a program to its supervisor's word of it.
    static let endNoticeWait = Duration.seconds(2)
    /// As good as for ever: 30 years.
    private static let endlessSeconds = 30 * 365 * 86_400

    /// What a program has to end by itself; below 0 is for ever.
    static func grace(seconds: Int) -> Duration {
        .seconds(seconds < 0 ? endlessSeconds : min(seconds, endlessSeconds))
    }
}
