public import ClusterModel
public import Primitives

/// The steps of an attempt to get a certificate, as they are stored.
extension HostCertificate {
    /// Counts an attempt before the authority hears of it, so that a leader that keeps crashing backs off too.
    public mutating func beginAttempt(with settings: ACMESettings, at now: Timestamp) {
        if settingsDigest != settings.digest { attempts = 0 }
        if orderDirectory != settings.directoryURL { dropOrder() }
        (settingsDigest, orderDirectory, attemptedAt) = (settings.digest, settings.directoryURL, now)
        attempts += 1
        let backoff = Backoff(first: CertificateLimits.firstResume, ceiling: CertificateLimits.longestRetry)
        retryAt = now + backoff.pause(after: Int(clamping: attempts))
    }

    /// - Parameter retryAfter: how long the authority asked to be left alone.
    public mutating func failAttempt(
        _ reason: String, cause: CertificateCause? = nil, retryAfter: Duration?, at now: Timestamp
    ) {
        var delay = Backoff(first: CertificateLimits.firstRetry, ceiling: CertificateLimits.longestRetry, factor: 4)
            .pause(after: Int(clamping: attempts))
        if now < notAfter { delay = min(delay, max((notAfter - now) / 2, CertificateLimits.retryBeforeExpiry)) }
        if attempts.isMultiple(of: CertificateLimits.attemptsPerOrder) { dropOrder() }
        fault = reason
        self.cause = cause
        retryAt = now + max(delay, min(retryAfter ?? .zero, CertificateLimits.longestRetryAfter))
    }

    public mutating func finishAttempt(pem: String, notBefore: Timestamp, notAfter: Timestamp, at now: Timestamp) {
        let lifetime = notAfter - notBefore
        let due = notAfter - lifetime / (lifetime <= CertificateLimits.shortLifetime ? 2 : 3)
        // A backdated certificate, or a clock that is ahead, must not cause one renewal after the other.
        renewAt = max(due, now + (notAfter - now) / 4)
        (self.pem, self.notAfter, directory) = (pem, notAfter, orderDirectory)
        (fault, statedCause, retryAt, attempts) = ("", nil, .zero, 0)
        dropOrder()
    }

    public mutating func dropOrder() { (orderURL, orderKey) = ("", []) }

    /// The beginning of the fault after the authority has rejected a challenge.
    public func validationFault(usesDNS: Bool) -> String {
        "the authority could not validate \(host) by \(usesDNS ? "DNS" : "HTTP"): "
    }

    /// Whether the next attempt uses DNS-01 because HTTP-01 failed in the last one. An internal host passes the leader's
    /// check, although the authority cannot reach it.
    public func fallsBackToDNS(with settings: ACMESettings) -> Bool {
        settings.updatesDNS && cause == .httpValidation
    }

    /// Whether the authority has accepted the host, and may have issued the certificate.
    public func isFinalizing(with settings: ACMESettings) -> Bool {
        !orderKey.isEmpty && orderDirectory == settings.directoryURL
    }
}

/// The failed checks of whether a host leads to the cluster. They cost the authority nothing, so they are not stored.
public struct HostChecks: Hashable, Sendable {
    public private(set) var failures = 0
    public private(set) var next = Timestamp.zero
    private var firstFailure: Timestamp?

    public init() {}

    /// Whether the failure of a check that began at this time is worth telling. Earlier ones may only have come before
    /// the nodes knew the host.
    public func isConclusive(_ start: Timestamp) -> Bool {
        firstFailure.map { $0 + CertificateLimits.newHostTime <= start } ?? false
    }

    public mutating func fail(at now: Timestamp) {
        firstFailure = firstFailure ?? now
        failures += 1
        let backoff = Backoff(first: CertificateLimits.firstCheck, ceiling: CertificateLimits.longestCheck)
        next = now + backoff.pause(after: failures)
    }
}
