/// Limits of the front door's proxy. docs/apps/proxy.md lists those that users meet.
package enum ProxyLimits {
    /// A request's or response's head must fit into the buffer, less the room for the headers that are added.
    static let bufferBytes = 32 << 10
    static let rewriteBytes = 4 << 10
    /// The header lines of a request or response. HTTP/2 may have one for each cookie.
    static let headers = 2_048
    /// The free memory at the end of a thread's heap that is kept for later buffers.
    static let spareHeapBytes = 16 << 20
    /// The size up to which memory is copied without `rep movsb` on AMD's processors. It exceeds a buffer.
    static let vectorCopyBytes = 1 << 20
    /// The bytes of an HTTP/2 upload that may be in flight, which is all that moves in one round trip.
    static let uploadWindowBytes = 1 << 20
    /// The reusable connections to a task that speaks HTTP/2, per open stream, and the further draws for a free one.
    static let slotsPerStream = 3
    static let slotRedraws = 4
    /// The idle connections to such a task that are kept in addition to the usual ones.
    static let idleSlots = 1_000
    /// The size, relative to its live data, at which Lua's heap is collected. A filter leaves garbage for each request.
    static let scriptHeapPercent = 400
    /// Allows about 50,000 connections, each with two descriptors.
    static let descriptors = 100_000
    /// Connections that wait while the proxy restarts; the kernel lowers it to `net.core.somaxconn`.
    static let backlog: Int32 = 65_535
    /// A worker that still has connections after this many reloads is ended.
    static let reloadsOfOldWorker = 50

    static let connectSeconds = 1
    /// Further attempts at other tasks or entry nodes. At most two of all attempts reach a task.
    static let retries = 2
    /// A server stays disabled this long before it is deleted: HAProxy 2.6 crashes if a request is still being retried
    /// there (https://github.com/haproxy/haproxy/issues/2298).
    static let deletionSeconds = 10
    /// The time for a client to send a request's head, which is the defence against slow clients.
    static let headSeconds = 10
    /// Above the 60 s of common load balancers, so that they close an idle connection first.
    static let keepAliveSeconds = 75
    /// The time in which half of the idle connections to a server are closed. HAProxy has one timer for all pools, and
    /// never advances it, so the longest of these times can delay every pool's first purge.
    static let poolPurgeMilliseconds = 500
    /// The same for the requests of HTTP/2 clients, which do not repeat a POST that meets a task's keep-alive timeout.
    /// Such connections are idle for about a second at most.
    static let twinPurgeMilliseconds = 100
    /// How long a connection to an HTTP/2 task is kept after the end of an upload that the task has already answered.
    static let uploadLingerMilliseconds = 200
    /// The interval at which swarmd closes the idle connections to disabled servers, while they have any.
    static let sweepMilliseconds = 250
    static let clientSilenceSeconds = 300
    /// The time for a client to close a connection that the other side has closed.
    static let closingSeconds = 30
    static let taskSilenceSeconds = 3600
    /// The dashboard answers a backup or a restore only when it is done.
    static let dashboardSilenceSeconds = 24 * 3600
    static let tunnelSilenceSeconds = 24 * 3600
    /// The `Retry-After` of a maintenance page.
    static let maintenanceRetrySeconds = 60
    /// How long a request waits for a service without a task.
    static let holdSeconds = 30
    /// A waiting request's poll interval grows from the first to the second, which shortens the wake-up of a service.
    static let firstHoldPollMilliseconds = 10
    static let holdPollMilliseconds = 100
    /// The polls of all waiting requests together. More requests get longer intervals.
    static let holdPollsPerSecond = 2_000
    /// The open requests that wait or have waited, for all services together.
    static let heldRequests = 5_000
    /// A connection to a lost node fails after this many retransmissions (12 s) or, if it is idle, keep-alive probes.
    static let retransmissions = 5
    static let probeSeconds = 4
    static let probes = 3

    /// The trusted proxies in a row that X-Forwarded-For is followed through.
    static let trustedHops = 3
    /// The clients whose rate a route remembers.
    static let ratedClients = 100_000
    /// A rate's period ends this much early, because requests that are sent at a steady pace do not arrive at one.
    static let rateJitterMilliseconds = 20
    /// The time by which one thread's clock may be behind another's without beginning a new period.
    static let clockSkewMilliseconds = 60_000
    /// Text of unknown length whose first piece is smaller than this is taken for a stream.
    static let streamPieceBytes = 1024
    /// How long a route's `forward_auth` service may take to answer.
    static let authSeconds = 10
    /// The answers with a status of 1xx that may precede it.
    static let authInterimAnswers = 5
    /// The most of its answer that is passed to a client, which must fit into a buffer, and the room for each header.
    static let authAnswerBytes = 24 << 10
    static let authHeaderOverheadBytes = 16
    /// The servers whose failed gRPC calls are counted, the length of `BACKEND/SERVER`, and how long a count is kept.
    static let failingServers = 10_000
    static let serverKeyBytes = 128
    static let failedCallSeconds = 3600

    /// The interval at which swarmd looks for requests to sleeping services.
    static let wakePollMilliseconds = 50
    /// The shortest time between two readings of the servers' statistics.
    static let trafficGapMilliseconds = 200

    /// The time for the proxy to answer a command, and to start or reload.
    static let commandSeconds = 5
    static let startSeconds = 20
    /// How long a reload waits for a worker that does not answer. ``HangDetector`` needs less to find a hang.
    static let silentWorkerSeconds = 60
    /// The longest time for which the node's other network updates wait for the proxy.
    package static let followSeconds = 3
    static let startPollMilliseconds: UInt32 = 20
    /// Commands in one line, which must fit into the buffer.
    static let commandsPerLine = 100
    static let answerBytes = 64 << 20
}
