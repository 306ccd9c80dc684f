import Primitives

enum ACMELimits {
    /// One request to the authority, including its answer's body.
    static let request = Duration.seconds(30)
    static let connectSeconds: Int64 = 10
    /// An answer of the authority, such as a chain.
    static let answerBytes = 64 << 10
    static let urlBytes = 2 << 10
    /// Text of the authority in a message. Let's Encrypt's link for resuming a paused host must fit.
    static let quotedCharacters = 1000
    /// Repetitions of a request whose nonce was refused.
    static let nonceRetries = 20
    /// The delays before the repetitions of a request after a transient refusal.
    static let transientDelays: [Duration] = [.seconds(1), .seconds(2), .seconds(4), .seconds(8)]
    /// A longer `Retry-After` ends the attempt, so that other hosts get their turn.
    static let longestTransientDelay = Duration.seconds(30)
    /// The delays between looks at an authorization or order.
    static let polls = Backoff(first: .milliseconds(250), ceiling: .seconds(5))
    /// The wait for the authority to validate a challenge, or to issue.
    static let decision = Duration.seconds(180)

    /// The check of whether a name leads here, including redirects.
    static let check = Duration.seconds(5)
    static let checkBytes = 1 << 10
    static let checkRedirects = 3

    /// One exchange with a name server.
    static let dnsExchange = Duration.seconds(5)
    /// CNAME records between a challenge's name and its zone.
    static let aliases = 4
    static let nameServers = 8
    /// The wait for a record to reach the zone's name servers.
    static let propagation = Duration.seconds(180)
    /// The wait for a record before a hook that got a CNAME's target gets the challenge's own name too.
    static let hookFallback = Duration.seconds(20)
    static let propagationPoll = Duration.seconds(2)
    /// The wait instead, if none of them can be asked.
    static let blindPropagation = Duration.seconds(30)
    static let recordTTLSeconds: UInt64 = 60
    /// The difference between clocks that a TSIG signature allows.
    static let fudgeSeconds: UInt64 = 300
    /// The TXT records of one name that are read from Cloudflare, and the size of such an answer.
    static let providerRecords = 1000
    static let providerAnswerBytes = 1 << 20
    static let hookSeconds = 120
    /// The time between SIGTERM and SIGKILL for a hook.
    static let hookKillSeconds = 5
}
