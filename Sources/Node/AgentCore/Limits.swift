public import Primitives

public enum AgentLimits {
    /// How long a reachable task keeps running at most after its removal from DNS and load balancing, in seconds.
    public static let drainSeconds = 2
    /// How long tasks run on at a shutdown for those that depend on them.
    static let stopOrderTimeout = Duration.seconds(120)
    /// Interval between searches while a task waits for a database server outside of the tasks.
    static let serverSearchInterval = Duration.seconds(2)
    /// Minimum timeout for a heartbeat response, in seconds. Half the heartbeat period applies if that is longer.
    public static let heartbeatAnswerSeconds = 1
    /// Timeout for the response to a registration, in seconds.
    public static let registrationAnswerSeconds = 5
    /// Number of connection attempts that skip the manager that was just lost; together about as long as an election.
    public static let attemptsWithoutLostManager = 4
    /// How long a task may be preparing or starting before that is reported.
    static let passingStatusDelay = Duration.milliseconds(250)
    /// Interval between samples of task resource usage, in seconds, if managers request it. Every second heartbeat
    /// carries one.
    public static let usageSeconds = 8
    /// Docker's defaults for health checks.
    public static let healthIntervalSeconds = 30
    public static let healthTimeoutSeconds = 30
    public static let healthStartIntervalSeconds = 5
    public static let healthRetries = 3
    /// How long failed health checks do not count against a task that may be importing or converting its data.
    static let conversionTimeout = Duration.seconds(600)
    /// Delay before the first health or readiness probe; doubles until a probe succeeds.
    public static let firstProbePause = Duration.milliseconds(100)
    /// Maximum backoff between updates of a task's "not ready" reason.
    public static let maxReadinessReportDelay = Duration.seconds(60)
    /// How long a new task may take to listen before it gets clients anyway, if it does at all.
    static let listenTimeout = Duration.seconds(10)
    /// How long a task that listens at one entry port is given for those that its predecessor did not have.
    static let furtherPortTimeout = Duration.seconds(1)
    /// How long an awaited port must have been open on loopback alone before that counts against the task.
    static let loopbackTimeout = Duration.seconds(10)
    /// How long a new task must have turned visitors away before that fails its update.
    static let refusalTimeout = Duration.seconds(10)
    /// Timeout of one request for a new task's first answer. Frameworks compile and connect during that request.
    static let firstAnswerTimeout = Duration.seconds(30)
    /// The pause before a ``VisitorCheck`` asks a program again that is still loading.
    static let visitInterval = Duration.seconds(2)
    /// Ports that a task's status names in one list.
    static let namedPorts = 8
    /// A shorter wait for a port is not reported to the managers.
    static let unreportedPortWait = Duration.milliseconds(250)
    /// The shortest interval between scans of a task's ports, and on average between all routine scans of a node.
    static let portScanInterval = Duration.milliseconds(10)
    static let maxPortScanInterval = Duration.seconds(30)
    /// For a task with sidecars, whose ports close when one of those ends.
    static let sidecarPortScanInterval = Duration.seconds(1)
    /// The interval while clients or an update wait for a port.
    static let awaitedPortScanInterval = Duration.milliseconds(100)
    /// Maximum length of a health check's output in a task's error.
    static let healthOutputCharacters = 200
    /// Initial backoff after a failed stop or removal, in seconds; doubles with each failure.
    public static let retrySeconds = 1
    public static let retryCeilingSeconds = 60
    /// Initial backoff before the restart policy restarts a plain container, in milliseconds; doubles each time.
    static let restartMilliseconds = 100
    static let restartCeilingMilliseconds = 60_000
    /// A container that ran this long has its restart backoff reset, in seconds.
    static let steadySeconds = 10
    /// Number of random names tried before a numeric suffix is added.
    static let nameAttempts = 8
    /// Maximum length of a container name. Docker has no limit, but the name is also a host name in the container's
    /// networks.
    static let nameBytes = 255
    /// Initial backoff after applying the managers' network view failed; doubles with each failure.
    public static let networkRetryPause = Duration.milliseconds(250)
    public static let networkRetryCeiling = Duration.seconds(30)
}

extension Backoff {
    /// For a container that could not be stopped or removed.
    public static let ofContainer = Backoff(
        first: .seconds(AgentLimits.retrySeconds), ceiling: .seconds(AgentLimits.retryCeilingSeconds))
}
