public import ClusterModel
public import ClusterState
public import Primitives

/// When a renewal deletes the present certificate, if the next one has not replaced it yet.
public enum CertificateDrop: Sendable {
    case never
    /// At once if no host depends on it. Authorities limit how often they certify a name, so the next may take days.
    case ifUnneeded
    case now
}

extension ClusterTables {
    /// The change that makes the leader order a host's certificate now, with a new key.
    public func renewal(of host: HostName, drop: CertificateDrop) throws(Failure) -> Change {
        let stored = certificate(of: host)
        if let stored, drop != .never {
            if drop == .now || stored.pem.isEmpty || !needsOwnCertificate(host) {
                return .delete(.certificate(stored.id), version: stored.meta.version)
            }
            guard certifiedHosts.contains(host) else {
                throw Failure(
                    .failedPrecondition,
                    "\(host) needs its certificate until its wildcard has one: try again then, or add --force")
            }
        }
        guard certifiedHosts.contains(host) else {
            if automaticHosts.contains(host), let wildcard = host.coveringWildcard {
                throw Failure(.failedPrecondition, "\(host) shares the certificate of \(wildcard): renew that one")
            }
            throw Failure(.notFound, "no certificate is ordered for \(host): \(Remedy.listRoutes) shows the hosts")
        }
        guard var record = stored else {
            throw Failure(
                .failedPrecondition, "\(host) has no certificate yet: \(Remedy.listRoutes) shows what it waits for")
        }
        (record.renewAt, record.retryAt) = (.zero, .zero)
        if drop != .never { record.dropOrder() }
        return .update(.certificate(record), bySpec: false)
    }

    private func needsOwnCertificate(_ host: HostName) -> Bool {
        if certifiedHosts.contains(host) { return true }
        let shared = host.coveringWildcard.flatMap { certificate(of: $0) }
        return automaticHosts.contains(host) && (shared?.pem ?? "").isEmpty
    }
}
