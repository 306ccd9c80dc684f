/// Limits of the resolver.
public enum NameLimits {
    /// The TTL of answers. It is short because tasks come and go.
    static let answerSeconds: UInt32 = 1
    /// How long a client is assumed to use an address that it has looked up. Many keep one beyond its TTL.
    static let lookupMemorySeconds: Int = 60
    /// Maximum UDP response for a client without EDNS (RFC 1035 section 2.3.4).
    static let plainDatagramBytes = 512
    /// Maximum UDP response, whatever size the client offers. It fits every network's MTU.
    static let greatestDatagramBytes = 1_232
    /// Maximum size of a DNS message over TCP (RFC 1035 section 4.2.2).
    public static let greatestMessageBytes = 65_535
    static let greatestNameBytes = 255
    static let greatestLabelBytes = 63
    /// Compression pointers followed in one name.
    static let pointersPerName = 32
    /// Cached responses per container. Each takes 100 bytes to a few kilobytes, including its query.
    static let readyAnswersPerContainer = 256
    /// Queries per container that wait for an upstream server.
    static let pendingPerContainer = 256
    /// Pending queries per TCP connection.
    static let queriesPerConnection = 32
    /// Response bytes buffered for a TCP client before query processing pauses. The last response may exceed the limit
    /// by its own size.
    static let waitingAnswerBytes = 128 * 1024
    /// If an upstream has not responded within this time, the next one is queried too.
    static let upstreamSeconds = 2
    /// Overall timeout for a forwarded query. It is slightly shorter than the clients' timeout (resolv.conf(5): twice 5
    /// s) and the idle timeout of a connection.
    static let questionSeconds = 9
    /// How long an upstream's late response is cached for clients that retry, regardless of its TTL.
    static let lateAnswerSeconds = 10
    static let lateAnswersPerContainer = 64
    /// Upstreams tried per query.
    static let upstreamTries = 3
    /// Search domains tried per name, at one query each. This is glibc's former limit (MAXDNSRCH).
    static let searchedDomains = 6
    /// How long an unresponsive upstream stays last in the order. Otherwise every lookup would wait for it first.
    static let silenceSeconds = 30
}
