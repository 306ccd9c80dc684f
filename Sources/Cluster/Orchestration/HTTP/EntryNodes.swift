public import ClusterModel
public import ClusterState
import Primitives

extension ClusterTables {
    /// The nodes that serve HTTP themselves and hold the certificates' keys, ordered by id: those with the label
    /// ``FrontDoor/entryLabel`` set to `true` or, if there is none, the managers that do not set it to `false`.
    public var entryNodes: [Node] {
        var (chosen, managers): ([Node], [Node]) = ([], [])
        nodes.forEachUnordered { node in
            let label = node.spec.labels[FrontDoor.entryLabel]
            if label == "true" { chosen.append(node) }
            if label != "false", node.spec.role == .manager { managers.append(node) }
        }
        return (chosen.isEmpty ? managers : chosen).sorted { $0.id < $1.id }
    }

    /// Whether any service, or the dashboard, has a host name.
    public var isDoorOpen: Bool { !routedServices.isEmpty || cluster?.frontDoor.dashboardSite != nil }

    public func maintenance(ofStack name: String?) -> StackMaintenance? {
        name.flatMap { stack(named: $0)?.maintenance }
    }

    /// The hosts that are served with a certificate from the ACME authority, sorted.
    public var automaticHosts: [HostName] {
        guard let settings = cluster?.frontDoor else { return [] }
        let claims = routedServices.flatMap(\.spec.httpClaims) + (settings.dashboardSite?.httpClaims ?? [])
        return Set(claims.filter(settings.ordersCertificate).map(\.host)).sorted()
    }

    /// The ``automaticHosts`` for which a certificate is ordered. The others share that of a wildcard, unless ordering
    /// that one fails.
    public var certifiedHosts: [HostName] {
        let hosts = automaticHosts
        guard cluster?.frontDoor.acme.updatesDNS == true else { return hosts }
        let wildcards = Set(
            hosts.filter(\.isWildcard).filter { wildcard in
                guard let record = certificate(of: wildcard) else { return true }
                return record.pem.isEmpty ? record.fault.isEmpty : record.attempts < CertificateLimits.attemptsPerOrder
            })
        return hosts.filter { $0.coveringWildcard.map(wildcards.contains) != true }
    }

    /// The host's certificate or its wildcard's: that of the present authority, and then the one that lasts longer.
    public func servedCertificate(of host: HostName) -> HostCertificate? {
        let directory = cluster?.frontDoor.acme.directoryURL
        func rank(_ record: HostCertificate) -> (Int, Timestamp) {
            (record.directory == directory ? 1 : 0, record.notAfter)
        }
        let records = [host, host.coveringWildcard].compactMap { $0.flatMap { certificate(of: $0) } }
        return records.filter { !$0.pem.isEmpty }.max { rank($0) < rank($1) }
    }
}

extension Node {
    /// Whether it answers at the front door's ports, as far as the managers know.
    public var servesHTTP: Bool { status.state != .down && description?.frontDoor.isServing == true }
}
