public import ClusterModel
public import ClusterState
public import Primitives

extension ClusterTables {
    /// The change that makes the leader order a host's certificate now, with a new key.
    ///
    /// - Parameter drops: deletes the present certificate instead of serving it meanwhile. That also works for a host
    ///   that no service has any more.
    public func renewal(of host: HostName, drops: Bool) throws(Failure) -> Change {
        let stored = certificate(of: host)
        if drops, let stored { return .delete(.certificate(stored.id), version: stored.meta.version) }
        guard certifiedHosts.contains(host) else {
            if automaticHosts.contains(host), let wildcard = host.coveringWildcard {
                throw Failure(.failedPrecondition, "\(host) shares the certificate of \(wildcard): renew that one")
            }
            throw Failure(.notFound, "no certificate is ordered for \(host): `swarmctl http ls` shows the hosts")
        }
        guard var record = stored else {
            throw Failure(
                .failedPrecondition, "\(host) has no certificate yet: `swarmctl http ls` shows what it waits for")
        }
        (record.renewAt, record.retryAt) = (.zero, .zero)
        return .update(.certificate(record), bySpec: false)
    }
}
