/// All limits and timeouts of this module.
enum BuildKitLimits {
    /// Timeout for the other calls and connections that a client opens concurrently for a build. Also how long late
    /// calls are answered after the build's end.
    static let relatedCallTimeout = Duration.seconds(20)
    /// Files up to this size are prefetched, and buffered until they are next in the archive.
    static let smallFileBytes: Int64 = 1 << 20
    /// Limits for prefetched files that are not written yet.
    static let aheadBytes: Int64 = 8 << 20
    static let aheadFiles = 256
    /// Maximum number of files in a context. Each takes about 200 bytes until it is written.
    static let files = 10_000_000
    /// Maximum number of unreadable files named in a warning.
    static let namedFiles = 10
    /// Maximum combined size of a Dockerfile and its ignore file.
    static let textBytes: Int64 = 1 << 20
    /// Maximum bytes of a result's file per response, which is one message. Older clients accept messages of up to 4
    /// MiB.
    static let readBytes: Int64 = 3 << 20
    /// Maximum size of the ignore rules sent to the client. They go in headers, which must fit a 16 KiB HTTP/2 frame.
    /// Longer rules are applied on the server.
    static let patternBytes = 8 << 10
    /// The HTTP/2 flow-control window of each stream.
    static let windowBytes = 4 << 20
    /// Maximum buffered output of a build's commands that the client has not read yet. Further lines are skipped.
    static let waitingOutputBytes = 32 << 20
    /// Maximum output per status message. Clients accept messages of up to 4 MiB.
    static let messageOutputBytes = 1 << 20
    static let builds = 256
    /// Maximum concurrent calls per connection. Unless a limit is advertised, a client opens more than the library
    /// accepts, which then closes the connection.
    static let calls = 4_096
    /// Maximum number of ended builds whose results clients can still reference.
    static let endedBuilds = 1_024
    /// How long a temporary image is kept after a build, for the client's next build to use.
    static let nextBuildWait = Duration.seconds(10)
    /// Timeout for a client that receives files to request one or report completion. Its disk may be slow.
    static let silence = Duration.seconds(300)
    /// Idle time before a keepalive ping. A client may vanish without closing the connection while its build waits for
    /// it.
    static let keepaliveTime = Duration.seconds(60)
    /// Timeout for the reply to a keepalive ping. Generous, because the reply queues behind the peer's other data,
    /// possibly on a slow connection.
    static let keepaliveTimeout = Duration.seconds(120)
    /// Maximum ping acknowledgements queued while the peer does not read.
    static let pendingPings = 1_000
}
