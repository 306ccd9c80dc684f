/// Limits of the front door's access log. docs/apps/proxy.md lists those that users meet.
enum AccessLogLimits {
    /// The proxy cuts these parts of a request before it escapes them, which takes up to six bytes for each.
    static let hostBytes = 255
    static let methodBytes = 32
    static let pathBytes = 1024
    static let agentBytes = 512
    /// Above the longest line, so that none is cut.
    static let lineBytes = 16 << 10

    /// The socket's buffer, which the kernel doubles. It holds about 10,000 usual lines while the disk is slow.
    static let queueBytes: Int32 = 8 << 20
    /// The pause in which lines gather for one write, and the size at which that write begins without a pause.
    static let batchMilliseconds: UInt32 = 20
    static let batchBytes = 256 << 10
    /// The longest time until an idle receiver notices that it is turned off, or tries again to open its socket.
    static let idleMilliseconds: Int32 = 250
    /// The shortest interval between warnings in swarmd's log.
    static let warningInterval: Duration = .seconds(60)

    static let fileBytes = 20 << 20
    /// Including the current one.
    static let files = 5
}
