public import ClusterModel
public import ClusterState
public import Primitives

/// The leader's next steps for the certificates of the front door.
public struct CertificatePlan: Hashable, Sendable {
    /// Whether the account's key has to be made first. Nothing is ordered until it is stored.
    public private(set) var needsAccount = false
    /// The hosts for which to begin an attempt.
    public private(set) var starts: [HostName] = []
    /// The hosts that need a new self-signed certificate.
    public private(set) var signings: [HostName] = []
    /// Changed faults of hosts for which no attempt begins.
    public private(set) var faults: [HostName: String] = [:]
    public private(set) var deletions: [Change] = []
    /// When to plan again if neither the tables change nor an attempt ends; nil for never.
    public private(set) var nextLook: Timestamp?

    /// - Parameter running: the hosts with an attempt under way, whose records only that attempt writes.
    public init(_ tables: ClusterTables, running: Set<HostName>, checks: [HostName: HostChecks], now: Timestamp) {
        guard let settings = tables.cluster?.frontDoor.acme else { return }
        let hosts = tables.certifiedHosts
        let selfSigned = tables.selfSignedHosts
        planDeletions(tables, keeping: Set((hosts + selfSigned + running).map(\.description)), now: now)
        for host in selfSigned where !running.contains(host) {
            let record = tables.certificate(of: host) ?? .blank
            if record.isSelfSigned, now < record.renewAt { look(at: record.renewAt) } else { signings.append(host) }
        }
        if hosts.isEmpty { return }
        look(at: now + CertificateLimits.longestSleep)
        needsAccount = settings.accountKey.isEmpty || settings.thumbprint.isEmpty
        if needsAccount { return }
        let digest = settings.digest
        var due: [(since: Timestamp, host: HostName)] = []
        for host in hosts where !running.contains(host) {
            let record = tables.certificate(of: host) ?? .blank
            if !record.pem.isEmpty, record.directory == settings.directoryURL, now < record.renewAt {
                note("", of: host, tables)
                look(at: record.renewAt)
            } else if host.isWildcard, !settings.updatesDNS {
                note(CertificatePlan.wildcardFault(host), of: host, tables)
            } else {
                let start = max(record.settingsDigest == digest ? record.retryAt : .zero, checks[host]?.next ?? .zero)
                if now < start { look(at: start) } else { due.append((start, host)) }
            }
        }
        // Longest wait first, so that names that lead nowhere cannot keep the others from their turn.
        planStarts(due.sorted { $0 < $1 }.map(\.host), tables, running: running, now: now)
    }

    /// Whether the plan may differ after the change.
    public static func isAffected(by change: StateChange) -> Bool {
        return switch (change.before, change.after) {
        case (.service(let before), .service(let after)):
            (before.spec.hasRoutes || after.spec.hasRoutes) && before.spec != after.spec
        case (.service(let service), _), (_, .service(let service)): service.spec.hasRoutes
        case (nil, nil), (_, .cluster), (.certificate, _), (_, .certificate): true
        default: false
        }
    }

    /// An ordered certificate outlasts its host, so that deploying the host again orders nothing. So does a back-off.
    private mutating func planDeletions(_ tables: ClusterTables, keeping hosts: Set<String>, now: Timestamp) {
        for record in tables.certificates.sorted where !hosts.contains(record.host) {
            let end = max(record.notAfter, record.retryAt)
            if now < end, !record.isSelfSigned {
                look(at: end)
            } else {
                deletions.append(.delete(.certificate(record.id), version: record.meta.version))
            }
        }
    }

    private mutating func planStarts(_ due: [HostName], _ tables: ClusterTables, running: Set<HostName>, now: Timestamp)
    {
        var orders = running.count
        tables.certificates.forEachUnordered { record in
            guard now < record.attemptedAt + CertificateLimits.orderWindow else { return }
            orders += Int(min(max(record.attempts, 1), CertificateLimits.attemptsPerWindow))
        }
        // `example.com` and `*.example.com` share a record name, and a hook may replace all records of a name.
        var names = Set(running.map(\.challengeName))
        for host in due {
            if orders >= CertificateLimits.ordersPerWindow, (tables.certificate(of: host)?.orderURL ?? "").isEmpty {
                // Running attempts may yet turn out to order nothing.
                if running.isEmpty, starts.isEmpty { note(CertificatePlan.budgetFault, of: host, tables) }
            } else if running.count + starts.count < CertificateLimits.concurrentHosts,
                names.insert(host.challengeName).inserted
            {
                starts.append(host)
                orders += 1
            }
        }
    }

    private mutating func note(_ fault: String, of host: HostName, _ tables: ClusterTables) {
        if (tables.certificate(of: host)?.fault ?? "") != fault { faults[host] = fault }
    }

    private mutating func look(at time: Timestamp) { nextLook = min(nextLook ?? time, time) }

    private static let budgetFault =
        "the cluster has reached its limit of \(CertificateLimits.ordersPerWindow) recent orders: "
        + "this host's turn comes within hours"

    private static func wildcardFault(_ host: HostName) -> String {
        "\(host) is a wildcard, which needs a DNS record as proof: run \(Remedy.setDoor) with --dns-provider, "
            + "--dns-server or --dns-hook, or give the route a certificate of your own"
    }
}

extension HostName {
    /// The name of the TXT record for DNS-01, without the final dot.
    public var challengeName: String { "_acme-challenge." + description.dropFirst(isWildcard ? 2 : 0) }
}
