public import ClusterModel
public import ClusterState
public import Primitives

/// Decides when the leader asks the authority for the renewal windows of certificates (ARI, RFC 9773).
///
/// Only the chosen time is stored, as `HostCertificate.renewAt`, so a new leader asks again.
public struct RenewalInquiries: Sendable {
    private struct Turn: Sendable {
        var next = Timestamp.zero
        /// The answers in a row that asked for a renewal at once.
        var urgentAnswers: UInt64 = 0
    }

    /// The turns outlast a renewal, so that an authority that rejects each new certificate causes no flood of orders.
    private var turns: [HostName: Turn] = [:]

    public init() {}

    /// Returns the hosts to ask about now. Without an answer, their next turn is after a delay.
    public mutating func begin(_ tables: ClusterTables, now: Timestamp) -> [HostName] {
        let (hosts, directory) = (tables.certifiedHosts, tables.cluster?.frontDoor.acme.directoryURL)
        let known = Set(hosts)
        turns = turns.filter { known.contains($0.key) }
        let due = hosts.filter { host in
            guard let record = tables.certificate(of: host), !record.pem.isEmpty else { return false }
            return record.directory == directory && now < record.renewAt && (turns[host]?.next ?? .zero) <= now
        }
        for host in due { turns[host, default: Turn()].next = now + CertificateLimits.inquiryRetry }
        return due
    }

    /// - Parameter retryAfter: the delay that the authority asks for.
    public mutating func finish(_ host: HostName, renewAt: Timestamp, retryAfter: Duration?, now: Timestamp) {
        var turn = turns[host] ?? Turn()
        turn.urgentAnswers = renewAt < now + CertificateLimits.urgentRenewal ? turn.urgentAnswers + 1 : 0
        let longest = CertificateLimits.longestInquiryInterval
        let shortest = Backoff(first: CertificateLimits.shortestInquiryInterval, ceiling: longest, factor: 4).pause(
            after: Int(clamping: turn.urgentAnswers))
        turn.next = now + min(max(retryAfter ?? CertificateLimits.inquiryInterval, shortest), longest)
        turns[host] = turn
    }
}

extension HostCertificate {
    /// Moves the renewal into the authority's window, but never so late that no time for retries is left. A renewal that
    /// is due stays due: a user may have asked for it.
    ///
    /// - Parameter share: a random number from 0 to 1.
    public mutating func scheduleRenewal(in window: ClosedRange<Timestamp>, share: Double, at now: Timestamp) {
        let latest = notAfter - (notAfter - attemptedAt) / CertificateLimits.reservedLifetimeDivisor
        let (start, end) = (min(window.lowerBound, latest), min(window.upperBound, latest))
        guard now < renewAt, !(start...end).contains(renewAt) else { return }
        let first = max(start, now)
        renewAt = first < end ? first + (end - first) * share : first
    }
}
