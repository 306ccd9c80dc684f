/// Limits on ordering certificates. They keep a cluster within the rate limits of Let's Encrypt.
public enum CertificateLimits {
    /// The hosts that are checked or ordered at the same time.
    public static let concurrentHosts = 4
    /// The delay after the first failed attempt. It grows fourfold, which makes four attempts in the first hour; Let's
    /// Encrypt allows five failed authorizations.
    public static let firstRetry = Duration.seconds(60)
    public static let longestRetry = Duration.seconds(8 * 3600)
    /// The delay is at most half of the time until the certificate expires, but is not shortened below this. Let's
    /// Encrypt allows another failed authorization every 12 minutes.
    static let retryBeforeExpiry = Duration.seconds(16 * 60)
    /// Every so many attempts, a failure drops the order: it may be stuck in `processing`, or have an unusable chain.
    static let attemptsPerOrder: UInt64 = 4
    /// The delay before an attempt that never ended is resumed. It doubles.
    public static let firstResume = Duration.seconds(3)
    /// The longest `Retry-After` that is honoured; Let's Encrypt's longest window is a week.
    public static let longestRetryAfter = Duration.seconds(7 * 86_400)
    /// The delay after the first check that finds that a name does not lead here. It doubles.
    public static let firstCheck = Duration.seconds(1)
    public static let longestCheck = Duration.seconds(60)
    /// The time for the nodes to learn of a new host, in which failed checks are not reported.
    static let newHostTime = Duration.seconds(5)
    /// The failed checks after which DNS-01 is used if it is configured. The nodes need a moment to serve a new host.
    public static let checksBeforeDNS = 5
    /// The most orders in ``orderWindow``; Let's Encrypt allows 300.
    public static let ordersPerWindow = 250
    public static let orderWindow = Duration.seconds(3 * 3600)
    /// The most attempts that ``firstRetry`` lets one host make in ``orderWindow``, except shortly before expiry.
    static let attemptsPerWindow: UInt64 = 5
    /// Certificates that last at most this long are renewed after half of their lifetime.
    public static let shortLifetime = Duration.seconds(10 * 86_400)
    /// The interval between two questions for a renewal window, and the bounds of one that the authority asks for.
    static let inquiryInterval = Duration.seconds(6 * 3600)
    static let shortestInquiryInterval = Duration.seconds(60)
    static let longestInquiryInterval = Duration.seconds(86_400)
    /// The delay after such a question has failed.
    static let inquiryRetry = Duration.seconds(3600)
    /// Each further answer in a row that leads to a renewal within this time makes the shortest interval four times as long.
    static let urgentRenewal = Duration.seconds(3600)
    /// No window postpones a renewal into the last sixth of a certificate's lifetime.
    static let reservedLifetimeDivisor = 6
    /// The longest time between two looks while a host needs a certificate, since the wall clock may jump.
    public static let longestSleep = Duration.seconds(60)
    /// The delay after a refused transaction.
    public static let writeRetry = Duration.seconds(1)
}
