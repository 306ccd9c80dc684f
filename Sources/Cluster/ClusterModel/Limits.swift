public enum ModelLimits {
    /// Maximum number of log files per container; nodes reject more.
    public static let logFiles: UInt32 = 100
    /// A volume's name is that of a directory.
    public static let volumeNameBytes = 255
    /// Maximum volumes that managers store per node, and maximum replicas of a service whose tasks stay with their
    /// volumes. Each list must fit into one object.
    static let volumesPerNode = 1_000
    /// Handovers that a volume's identity remembers. Data that is further apart counts as a branch.
    static let handoversPerVolume = 16
    /// Removed volumes that a node remembers and reports.
    public static let removedVolumesPerNode = 100
    public static let homesPerService: UInt64 = 1_000
    /// Maximum moves and standby copies in a cluster, volumes in one of them, and backup repositories. All of them are
    /// stored in the cluster's object.
    public static let transfers = 1_000
    public static let volumesPerTransfer = 32
    public static let repositories = 32
    /// Maximum size of a repository with its credentials.
    public static let repositoryBytes = 16 << 10
    /// Maximum length of a fault that a node reports for a volume.
    static let volumeFaultBytes = 400
    static let standbyIntervals = Duration.seconds(1)...Duration.seconds(24 * 3600)
    /// Default and maximum time for which containers are frozen while their changed files are read.
    public static let freeze = Duration.seconds(10)
    static let freezeMaximum = Duration.seconds(600)
    /// How long after its scheduled time a missing backup counts as overdue.
    public static let backupGrace = Duration.seconds(3600)
    /// Minimum of each time of a health check. Checks at a shorter interval would keep a CPU busy.
    static let healthTimeMinimum = Duration.milliseconds(1)
    /// Minimum interval between readiness probes.
    public static let readinessIntervalMinimum = Duration.milliseconds(100)
    /// Maximum interval between the probes of a new task, and the number of probes it gets before an update can count
    /// it as failed.
    public static let readinessStartInterval = Duration.seconds(1)
    static let readinessFirstProbes = 3
    /// How long a new task may take to become ready and to open its ports, unless its service says otherwise.
    public static let startPeriod = Duration.seconds(600)
    /// Maximum number of listening ports in a task's status. Routed and published ones have priority.
    public static let listeningPorts = 64
    /// Default and maximum delay before autoscaling removes surplus replicas.
    static let autoscaleDownAfter = Duration.seconds(300)
    static let autoscaleDownAfterMaximum = Duration.seconds(3600)
    /// Minimum autoscaling targets per task. A smaller value was presumably meant as a percentage.
    static let autoscaleNanoCPUs: Int64 = 1_000_000
    static let autoscaleMemoryBytes: Int64 = 4 << 20
    /// Maximum size of a secret (including build secrets) and of a config.
    public static let secretBytes = 500 << 10
    public static let configBytes = 1000 << 10
    /// Maximum length of secret and config names.
    public static let objectNameCharacters = 64
    /// Maximum length of service names (RFC 1123 section 2.1).
    public static let serviceNameCharacters = 63
    /// Maximum routes of a service, hosts of a route, and length of its path.
    public static let routesPerService = 16
    static let hostsPerRoute = 32
    static let routePathCharacters = 200
    /// Maximum redirects of a route, and size of each. A request is compared with all of them.
    static let redirectsPerRoute = 100
    static let redirectBytes = 1024
    static let stickyCookieBytes = 200
    /// Maximum addresses and subnets in a route's `allow`.
    static let allowedPerRoute = 256
    /// Maximum size of the path and query in a route's `forward-auth`, and number of headers copied from the answer.
    static let forwardAuthTargetBytes = 512
    static let forwardAuthHeaders = 32
    /// Maximum size of the headers that a route sets in a request or a response; the proxy reserves room for them.
    static let routeHeaderBytes = 2048
    /// Maximum size of a secret that a route names, and of an error page, which must fit into the proxy's buffer.
    public static let routeSecretBytes = 32 << 10
    public static let pageBytes = 16 << 10
    /// The times after which a service may sleep, or a canary be promoted.
    static let trafficTimes = Duration.seconds(1)...Duration.seconds(720 * 3600)
    /// The defaults of a ``CanaryRule``.
    static let canaryTime = Duration.seconds(300)
    static let canaryErrors = 0.01
    static let canaryLatency = 2.0
    public static let usersPerLogin = 100
    /// Takes about 60 ms for each request.
    public static let bcryptCost = 10
}
