/// Limits of the splitter. Those that it shares with HAProxy are in ``ProxyLimits``.
enum SplitterLimits {
    /// The open streams of a client, as with HAProxy.
    static let streams = 100
    /// Includes the streams that have ended for the client while their request is still on its way to the task.
    static let heldStreams = 2 * streams
    /// The requests that a client may cancel at once, and for each tick after that. Each costs a lane, and leaves its
    /// task with work that ``streams`` no longer counts. A faster client is not read for a while.
    static let resetBurst = 1_000
    static let resetsPerTick = 500
    /// HAProxy's connections, including lanes, from which on new ones bypass the splitter.
    static let proxyConnections = 20_000
    /// The clients and lanes from which on no more are added. The rest of HAProxy's connections is for other hosts.
    static let sockets = 30_000
    /// An encoded header block, and a frame of HAProxy. HAProxy's own limit is lower.
    static let blockBytes = 2 * ProxyLimits.bufferBytes
    /// The expanded headers from one read, which limits how long a client can occupy the thread.
    static let expandedBytes = streams * blockBytes
    /// A request body up to this size fits into HAProxy's buffer, and so cannot block its lane.
    static let smallBodyBytes = ProxyLimits.bufferBytes / 2
    /// The part of a response that waits for the client's window.
    static let responseBytes = 128 << 10
    /// Once all streams and outputs hold this much, a client with more than its share of waiting requests is not read.
    static let scarceBytes = 256 << 20
    static let shareBytes = 2 * ProxyLimits.uploadWindowBytes
    /// From this much on, no peer is read while its earlier data waits.
    static let totalBytes = 384 << 20
    /// The size of one read, and the output of a socket up to which streams add to it.
    static let batchBytes = 64 << 10
    /// A peer that leaves this much unread is not read either, which limits the answers to its pings.
    static let outputBytes = 512 << 10
    /// The data after which the window of a whole connection is renewed.
    static let renewalBytes = 1 << 20

    /// The interval at which timeouts are checked.
    static let tickMilliseconds: Int32 = 1_000
    static let idleLaneSeconds = 5
    /// How long a connection that never had a stream stays open after GOAWAY, for requests under way.
    static let drainSeconds = 2
    /// The time for a successor to listen, and for HAProxy to notice it. Clients are asked to reconnect only then.
    static let handoverSeconds = 5
    /// The processor time without a tick after which the kernel ends the splitter.
    static let hungSeconds = 20
    /// The interval and the timeout of HAProxy's health check.
    static let checkSeconds = 1
    static let checkTimeoutSeconds = 5
}
