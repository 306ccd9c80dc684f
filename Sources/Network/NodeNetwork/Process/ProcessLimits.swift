/// Limits of the network process and of its protocol with `swarmd`.
enum ProcessLimits {
    static let version: UInt16 = 1
    /// Larger duties are sent as an in-memory file. A message has to fit into a unix socket's buffer, 212,992 bytes by
    /// default.
    static let inlineBytes = 64 << 10
    static let messageBytes = inlineBytes + (4 << 10)
    /// Maximum size of a duty, enough for the view of a cluster with a million containers.
    static let dutyBytes = 256 << 20
    static let textBytes = 1 << 16
    static let keyBytes = 32
    /// Maximum number of unreachable nodes in a report. Tasks on further ones keep getting traffic.
    static let unreachableNodes = 4_000
    /// Maximum number of paths in a report, each of up to 100 bytes. Further ones are shown as untested.
    static let paths = 600
    /// Interval for repeating the report of unreachable nodes, because `swarmd` may have restarted since the last one.
    static let unreachableRepeatMilliseconds: Int32 = 1_000
    /// Timeout for the peer to read or reply.
    static let answerSeconds: Int64 = 5
    /// How long the acknowledgement of a withdrawal waits for the list of dropped tasks, and then lists none.
    static let droppedTasksMilliseconds: Int = 250
    /// How long a new carrier lists no dropped task, because clients may use addresses from its predecessor.
    static let unknownLookupSeconds: Int = 2
    /// The number of the count request that probes for a hang. The carrier answers it once each of its threads has
    /// responded. Releases up to 0.5.0 answer it like any other.
    static let probeNumber = UInt32.max
    /// The number of the count request that makes the carrier test its idle paths.
    static let pathTestNumber = UInt32.max - 1
    /// Timeout for receiving the old process's sessions, after which new ones are negotiated. It is shorter than
    /// `answerSeconds`, because the carrier cannot reply to `swarmd` meanwhile.
    static let handoverSeconds: Int64 = 2
    /// Timeout for an old process to exit after the request.
    static let endMilliseconds: Int32 = 2_000
    static let failureBytes = 4 << 10
    /// How long a repeated message to the user is suppressed.
    static let silenceSeconds: Int64 = 300
}
