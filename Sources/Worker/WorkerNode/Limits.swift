enum WorkerLimits {
    /// Between two attempts to find a manager that takes this agent.
    static let sessionBackoff = Duration.milliseconds(250)
    /// Between two looks at whether the manager still answers.
    static let silenceCheck = Duration.milliseconds(200)
    /// After a manager has refused this node: it may have been let in again, or the other machine may be gone.
    static let refusedBackoff = Duration.seconds(5)
    /// Between two log lines that say the same, and how many different ones are told apart.
    static let complaintPeriod = Duration.seconds(60)
    static let knownComplaints = 64
    /// Of a session's random mark.
    static let markBytes = 16
    /// Marks of sessions without an answer that are shown with the next.
    static let openMarks = 8
    /// Messages to a manager that wait to be sent; above it the session is ended and starts anew.
    static let outgoingMessages = 10_000
    /// Tasks of which one message tells.
    static let statusesPerMessage = 200
    /// Heartbeats vary by this share, so that a thousand agents do not beat at once.
    static let heartbeatJitter = 0.1
    /// A task's record.
    static let recordBytes = 4 << 20
    /// Of a container's /etc/hosts, which it may write to: a larger one is left as it is.
    static let hostsBytes = 1 << 20
    /// Between two looks at whether a paused container goes on.
    static let pauseLook = Duration.seconds(1)
    /// A new task's program has so long to listen at its published ports before clients are led to it all the same; and so long for the
    /// others once it listens at one of them.
    static let listenTime = Duration.seconds(10)
    static let furtherListenTime = Duration.seconds(1)
    /// Between two looks at that: the first, and the longest.
    static let firstListenerLook = Duration.milliseconds(10)
    static let longestListenerLook = Duration.milliseconds(100)
    /// A post_start hook; its task cannot be stopped before it has ended.
    static let startHookTime = Duration.seconds(300)
    /// From the end of a program that ended with its container to the word that this has ended.
    static let containerEndWait = Duration.milliseconds(200)
    /// What a program has to end by itself where its pre_stop hooks have used its time up.
    static let graceAfterHooks = Duration.seconds(1)
    /// Of what a hook, a health check or a readiness probe writes.
    static let programOutputBytes = 4096
    /// Health check results that `docker inspect` shows.
    static let healthLogProbes = 5
    /// Of a blob for another node, in one message.
    static let blobPieceBytes = 256 << 10
    /// Lines of a log in one message to a manager.
    static let logLinesPerMessage = 100
}
