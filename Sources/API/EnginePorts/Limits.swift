/// All limits and timeouts of this module.
public enum EngineLimits {
    /// The name of a DNS provider, and all its credentials together.
    package static let dnsProviderBytes = 24
    package static let dnsCredentialBytes = 16 << 10
    /// The front door's settings: trusted proxies, the size of the ACME roots, and that of a URL, key or path.
    package static let trustedProxies = 256
    package static let acmeRootsBytes = 64 << 10
    package static let doorSettingBytes = 1_024
    /// Listen backlog of the API's socket. When it is full, clients are refused at once. The kernel caps it at
    /// net.core.somaxconn, usually the same value.
    package static let waitingConnections: CInt = 4_096
    /// Maximum connections to the unauthenticated metrics address. Each costs a file descriptor, which containers need
    /// too.
    package static let metricsConnections = 64
    /// Maximum connections to the socket that can only view, which every deployer's task may mount.
    package static let viewConnections = 512
    /// How many builds and uploaded blobs of deployers are remembered at least.
    package static let contentReceipts = 10_000
    /// A deployer with this many of the cluster's image names displaces its own when the list is full.
    package static let clusterImagesOfDeployer = 20
    /// Idle timeout of a metrics connection. Prometheus reuses its connection between scrapes, and reconnects if it was
    /// closed.
    package static let metricsIdleTimeout = Duration.seconds(30)
    /// Retry interval for binding the metrics address, while its port is in use or the machine does not have the
    /// address yet.
    public static let metricsRetryPause = Duration.seconds(10)
    /// Timeout for reading the cluster state in requests that also work without it, such as `GET /info`, which users
    /// send when something is wrong.
    public static let infoWait = Duration.seconds(3)
    /// Timeout for a demoted manager to leave Raft before its node is removed.
    package static let demotionWait = Duration.seconds(10)
    /// Timeout for a promoted node to pass the test of its advertised address.
    package static let promotionTimeout = Duration.seconds(15)
    /// Timeout for a removed ingress network to lose its tasks before another one is created.
    package static let ingressRemovalWait = Duration.seconds(20)
    /// The pause between two reads of a request that waits for the cluster state.
    package static let statePollInterval = Duration.milliseconds(100)
    /// Objects that the error for an ambiguous name or ID lists.
    package static let listedMatches = 10
    /// Maximum size of a JSON request body.
    public static let jsonBodyBytes = 4 << 20
    /// Maximum body size for requests answered on an event loop: 64 KiB of JSON take less than a millisecond.
    public static let briefBodyBytes = 64 << 10
    /// Size of the JSON cache for services, tasks and nodes. A task takes about 1 KiB.
    package static let encodedObjectsBytes = 32 << 20
    /// Maximum number of registry logins, and maximum size of a user name plus password. Both are limited because all
    /// logins are stored in the cluster object.
    package static let registryLogins = 100
    package static let registryLoginBytes = 8 << 10
    /// Maximum concurrent blob uploads to the cluster's registry. Each keeps a file open.
    package static let registryUploads = 256
    /// Idle timeout of an upload.
    package static let registryUploadIdleTimeout = Duration.seconds(900)
    /// Maximum manifest size: the size that the distribution spec asks registries to support.
    package static let manifestBytes = 4 << 20
    /// Maximum tags in one manifest push; the number that the distribution spec asks registries to support.
    package static let manifestTags = 10
    /// Maximum length of a repository name. Nodes store an image as `docker.io/library/NAME`, which is limited to 255
    /// characters.
    package static let repositoryNameCharacters = 237
    /// How long a push waits for a copy on another manager. Must not exceed the response timeouts of proxies and
    /// clients.
    package static let registryCopyWait = Duration.seconds(50)
    /// Maximum bytes of a blob that are written to a connection but not encrypted yet.
    package static let unsentBytes = 1 << 20
    /// Default page size for lists of tags and repositories.
    package static let registryListItems = 1_000
    /// Maximum number of image names pushed to the cluster. They are all stored in the cluster object.
    package static let clusterImages = 200
    /// Maximum attempts for a write that conflicts with the cluster's own writes.
    public static let writeAttempts = 8
    /// Maximum number of execs on other nodes for which the node is remembered.
    package static let remoteExecs = 4_096
    /// Progress events kept for a slow client; older ones are dropped.
    public static let progressEvents = 256
    /// Maximum buffered output of a build's commands that the client has not read yet. Further lines are skipped.
    package static let buildOutputBytes = 32 << 20
    /// Interval at which a build checks whether its client has disconnected.
    package static let buildProbeInterval = Duration.seconds(2)
    public static let containerNameBytes = 253
    /// Maximum tasks whose logs `GET /swarm/logs` reads at once. Each takes open files and a buffer on its node.
    static let mergedLogs = 500
    /// Write batch size for a log that is not followed.
    package static let logWriteBytes = 32 << 10
    /// A piece of a log without a newline is part of a long line from this size on. A shorter one ends a run's output.
    package static let logPieceBytes = 8 << 10
    /// A long line is joined into frames of about this size.
    package static let logFrameBytes = 1 << 20
    /// A followed line that grows for longer, such as a progress bar, is sent piece by piece.
    package static let logJoinTimeout = Duration.seconds(5)
    /// Sampling interval for container stats, as clients expect it.
    package static let statsPause = Duration.seconds(1)
    /// How long the containers' stats files stay open after a metrics scrape.
    package static let meterIdleTimeout = Duration.seconds(150)
    /// Maximum tasks, services and host names with curves on a node, including those that are gone. A full curve takes
    /// 13 KB, that of a host name 4 KB.
    package static let taskCurves = 1_200
    package static let serviceCurves = 1_200
    package static let hostCurves = 1_000
    /// Maximum tasks whose stats files are open at the same time for a sample of the curves.
    package static let curveTasksAtOnce = 16
    /// Minimum time between two samples of the curves. The kernel's counters are too coarse for rates over less.
    package static let curveSampleGap = Duration.seconds(1)
    /// How long to wait for EOF after an exec exits, because its children may keep the output open. Docker waits as
    /// long.
    package static let execEndWait = Duration.seconds(2)
    /// How long the start of an exec without any streams waits for its exit. Docker does not wait at all.
    package static let exitCodeWait = Duration.seconds(10)
    /// Maximum number of execs for which a cut stream is remembered.
    package static let execLosses = 4_096
    /// Upper bound for the bytes of one stream in all buffers between a program and its client.
    package static let bytesInTransit = 16 << 20
    /// The largest frame that a WebSocket's client may send. The daemon holds a frame until it is complete.
    package static let webSocketFrameBytes: Int = 4 << 20
    /// Interval between checks whether the last input of a client that has left is delivered.
    package static let lastInputPollInterval = Duration.milliseconds(50)
    /// Background processes of an exited exec may write for this many times ``execEndWait``, and this many bytes. The
    /// client stops waiting once both are reached.
    package static let lateOutputChecks = 5
    package static let lateOutputBytes = 128 << 10
    /// First and maximum polling interval for whether a client has read the response head of its stream.
    package static let firstHeadPollInterval = Duration.microseconds(50)
    package static let maxHeadPollInterval = Duration.milliseconds(5)
    /// Timeout for a client to close its side after all output was sent. Closing earlier would let late input cut off
    /// the last output.
    package static let lastInputWait = Duration.seconds(10)
    /// Polling interval for whether the socket of an ended stream has room for TLS's closing alert.
    package static let sendRoomPollInterval = Duration.milliseconds(20)
    /// Polling interval for whether attached clients have read all output of an exited container.
    package static let outputPollInterval = Duration.milliseconds(20)
    /// Maximum polls while a client reads nothing: two seconds, as long as Docker waits for a container's streams.
    /// Counted in polls, not in time, because on a busy machine the client is delayed too.
    package static let idleOutputPolls = 100
    /// Maximum polls in total, for a client that reads slowly: half a minute.
    package static let maxOutputPolls = 1_500
    /// Time for clients to display the last output they have read.
    package static let lastOutputWait = Duration.milliseconds(100)
    /// Number of past events retained, as in Docker.
    package static let rememberedEvents = 256
    /// Maximum moves listed in a rebalance response. It does not limit the number of tasks that are moved.
    package static let listedMoves = 100
    /// Timeouts for all nodes to tell the users of their volumes, and to measure the sizes too.
    package static let volumeSurveyTimeout = Duration.seconds(5)
    package static let volumeSizeTimeout = Duration.seconds(30)
    package static let surveyedNodesAtOnce = 50
    /// Maximum events buffered for one reader of a node's events.
    package static let waitingEvents = 1024
}
