/// Limits of netlink requests and replies.
enum NetlinkLimits {
    /// Receive timeout. The kernel normally replies during the send call, so only a fault makes it expire.
    static let answerMilliseconds: Int32 = 5_000
    /// Small enough for all replies to fit the default socket buffer, since they are read only after the batch is sent.
    static let requestsPerBatch = 64
    /// Lower estimate of the time in which a TCP connection is accepted and its first request is acknowledged.
    static let shortestExchange = Duration.microseconds(500)
    /// Receive buffer size. The kernel's dumps have at most 32 KiB per datagram (NLMSG_GOODSIZE).
    static let datagramBytes = 65_536
}
