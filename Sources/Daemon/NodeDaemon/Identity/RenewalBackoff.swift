import Primitives

/// Backoff for certificate renewal. The first attempt is immediate and later ones are increasingly delayed, so that a
/// wrong clock does not cause a request storm.
struct RenewalBackoff {
    private var backoff = Backoff(first: .seconds(1), ceiling: RenewalBackoff.maximumBackoff)
    private var restsUntil = Instant(nanoseconds: 0)

    /// The maximum backoff. Also used if a new certificate is already due for renewal, which can only mean a wrong
    /// clock.
    private static let maximumBackoff = Duration.seconds(60)
    /// Relative jitter of the backoff, so that nodes that failed together do not retry together.
    private static let jitter = 0.25

    func allows(_ now: Instant) -> Bool { now >= restsUntil }

    mutating func onFailure(_ now: Instant) {
        let rest = backoff.next()
        restsUntil = now + rest * Double.random(in: 1 - RenewalBackoff.jitter...1 + RenewalBackoff.jitter)
    }

    mutating func onSuccess(_ now: Instant, isStillDue: Bool) {
        backoff.reset()
        restsUntil = isStillDue ? now + RenewalBackoff.maximumBackoff : Instant(nanoseconds: 0)
    }
}
