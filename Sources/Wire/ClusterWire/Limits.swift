public enum WireLimits {
    /// HTTP/2 flow-control window of a stream: gRPC's default of 64 KiB stalls on a link with latency.
    public static let windowBytes = 4 << 20
    /// The window of streams that carry logs. Until a frame is read, it retains a whole copy of the HTTP/2 decoder's
    /// buffer, which grows to the largest read. So a window full of small messages takes many times its size.
    static let logWindowBytes = 64 << 10
    /// Maximum concurrent calls per connection; a user may follow the logs of many containers. Unless a limit is
    /// advertised, clients assume 100 and queue further calls.
    static let calls = 4_096
    /// Maximum message size: a transaction (1.5 MiB) or a snapshot chunk, with headroom.
    public static let messageBytes = 4 << 20
    /// Idle time after which a peer is sent a keepalive probe.
    public static let keepaliveTime = Duration.seconds(5)
    /// The same at the listener. It exceeds the usual heartbeat period with its jitter, so that agents get no probes.
    static let listenerKeepaliveTime = Duration.seconds(6)
    /// The same for an agent's session, whose heartbeats detect a silent manager. Clients probe even a busy connection.
    static let sessionKeepaliveTime = Duration.seconds(60)
    /// Timeout for the response to a keepalive probe.
    public static let keepaliveTimeout = Duration.seconds(5)
    /// A link sends an empty keepalive frame after this long without sending.
    static let linkKeepAliveInterval = Duration.seconds(5)
    /// A link is closed after this long without receiving.
    static let linkReadTimeout = Duration.seconds(10)
    /// Timeout for a connection's first bytes, and for a link's hello.
    public static let firstBytes = Duration.seconds(10)
    /// The reads of an accepted connection that wait for their turn: those of the handshake and of the first call.
    static let pacedReads = 6
    /// How many of them an event loop handles before it serves its other connections, and how long it pauses then. The
    /// listener accepts four connections in a turn, so this does not limit the rate of new ones.
    static let pacedReadsAtOnce = 32
    static let pacedReadsPause = Duration.milliseconds(1)
    /// How much of a TLS hello is searched for the server name, which is its first extension.
    static let serverNameBytes = 256
    /// Maximum size of a link's frames until the caller is admitted.
    static let helloBytes = 1024
    /// A link flushes after this many bytes, to find out whether the peer keeps up.
    static let linkFlushBytes = 64 << 10
    /// Time between closing the listening socket and stopping the server, in which it takes over connections that were
    /// just accepted.
    static let lastConnections = Duration.milliseconds(200)
    /// Time for clients to acknowledge a listener's shutdown.
    static let shutdownGracePeriod = Duration.seconds(1)
    /// TCP connect timeout of a link.
    static let linkConnect = Duration.seconds(3)
    /// Timeout for a tunnel's handshake, once TCP is connected.
    static let tunnelHandshake = Duration.seconds(10)
    /// Interval at which a tunnel checks whether its peer's host still answers.
    static let silenceCheck = Duration.seconds(1)
    /// TCP probes in a row without an answer, after which a tunnel's peer counts as down.
    static let unansweredProbes = 3
    /// Interval at which an ending tunnel checks whether the kernel has sent its last bytes.
    static let unsentCheck = Duration.milliseconds(20)
    /// Reconnect backoff, which grows from the first value to the last.
    public static let connectBackoffFirst = Duration.milliseconds(100)
    public static let connectBackoffLast = Duration.seconds(2)
    /// Interval at which the caller of a long-running call or a tunnel is authorized again: its certificate may have
    /// expired, or its node been removed.
    public static let callerCheck = Duration.seconds(10)
}
