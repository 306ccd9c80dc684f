import ClusterModel
package import ClusterState
package import DockerSchema
import NIOSSL
import Orchestration
package import Primitives

extension Docker.HTTPStatus {
    /// - Parameter readsTasks: false leaves out the number and the port of each route's tasks.
    package init(_ tables: ClusterTables, now: Timestamp, readsTasks: Bool = true) {
        self.init()
        let door = tables.cluster?.frontDoor ?? FrontDoor()
        Settings = Docker.HTTPSettings(door)
        let ordered = Set(tables.certifiedHosts)
        for service in tables.routedServices {
            let tasks = readsTasks ? tables.tasks(of: service.id, desiring: .running).filter(\.status.isServing) : []
            let routes = service.spec.httpRoutes
            for route in routes {
                let ports = tasks.compactMap {
                    route.port(among: $0.httpPorts(in: $0.status.container), besides: routes)
                }
                let own = OwnCertificate(of: route, in: tables)
                for (index, claim) in route.claims.enumerated() {
                    var host = Docker.HTTPHost(
                        Host: claim.host.description, Path: claim.path, Service: service.spec.name, Tasks: ports.count,
                        Certificate: Docker.HTTPCertificate(claim, own: own, ordered: ordered, door, tables, now: now))
                    host.Port = route.port == HTTPRoute.exposedPort ? ports.min() : route.port
                    if service.securesLogins, route.hasLogin, host.Certificate.Kind == .privateName,
                        index < route.hosts.count
                    {
                        host.Certificate.SelfSigned = true
                        let record = tables.certificate(of: claim.host)
                        host.Certificate.NotAfter = record?.isSelfSigned == true ? record?.notAfter.rfc3339 : nil
                    }
                    let scheme = host.Certificate.isSecure ? 1 : 0
                    if door.hostPorts[scheme] != FrontDoor.ports[scheme] { host.PublishedPort = door.hostPorts[scheme] }
                    if service.isAsleep { host.Asleep = true }
                    if tables.maintenance(ofStack: service.spec.stack) != nil { host.Maintenance = true }
                    if index >= route.hosts.count { host.RedirectsTo = route.hosts[0].description }
                    Routes.append(host)
                }
            }
        }
        if let claim = door.dashboardSite?.httpClaims.first, let dashboard = door.dashboard {
            var certificate = Docker.HTTPCertificate(Kind: .secret)
            if claim.certificate == .automatic {
                certificate = Docker.HTTPCertificate(claim, own: nil, ordered: ordered, door, tables, now: now)
            } else {
                let chain = try? NIOSSLCertificate.fromPEMBytes(Array(dashboard.certificate.utf8))
                certificate.NotAfter = chain?.first?.end.rfc3339
            }
            var host = Docker.HTTPHost(
                Host: dashboard.host, Path: "", Service: ServedDashboard.name, Tasks: 1, Certificate: certificate)
            if door.hostPorts[1] != FrontDoor.ports[1] { host.PublishedPort = door.hostPorts[1] }
            Routes.append(host)
        }
        Routes = Routes.sorted { ($0.Host, $0.Path) < ($1.Host, $1.Path) }
        let entries = Set(tables.entryNodes.map(\.id))
        Nodes = tables.nodes.sorted.map { node in
            let fault = node.status.state == .down ? "the node is down" : node.description?.frontDoor.fault ?? ""
            return Docker.HTTPNode(
                ID: node.id.description, Hostname: node.hostname, Entry: entries.contains(node.id),
                Serving: node.servesHTTP, Fault: fault.isEmpty || Routes.isEmpty ? nil : fault)
        }.sorted { ($0.Hostname, $0.ID) < ($1.Hostname, $1.ID) }
    }
}

extension Docker.HTTPCertificate {
    /// - Parameter ordered: the hosts that do not share a wildcard's certificate.
    fileprivate init(
        _ claim: HTTPClaim, own: OwnCertificate?, ordered: Set<HostName>, _ door: FrontDoor, _ tables: ClusterTables,
        now: Timestamp
    ) {
        switch claim.certificate {
        case .none: self.init(Kind: .off)
        case .secret(let name):
            self.init(Kind: .secret)
            (Secret, NotAfter) = (name, own?.notAfter.rfc3339)
            Fault = own == nil ? "the secret \(name) holds no certificate" : own?.fault(for: claim.host, now: now)
        case .automatic:
            self.init(Kind: door.ordersCertificate(for: claim) ? .acme : .privateName)
            guard Kind == .acme else { return }
            NotAfter = tables.servedCertificate(of: claim.host)?.notAfter.rfc3339
            let owner = ordered.contains(claim.host) ? claim.host : claim.host.coveringWildcard ?? claim.host
            guard let stored = tables.certificate(of: owner), !stored.fault.isEmpty else { return }
            Fault = stored.fault
            if stored.retryAt > now { RetryAt = stored.retryAt.rfc3339 }
        }
    }
}

extension Docker.HTTPSettings {
    /// Without the keys.
    init(_ door: FrontDoor) {
        self.init()
        let acme = door.acme
        (ACMEDirectory, ACMEEmail, ACMECACert) = (acme.directoryURL, acme.email, acme.roots)
        (ACMESkipCheck, DNSServer, DNSHook) = (acme.skipsCheck, acme.dnsServer, acme.dnsHook)
        DNSKeyName = acme.dnsKey.split(separator: ":").dropFirst().first.map(String.init) ?? ""
        (TrustedProxies, ProxyProtocol) = (door.trustedProxies, door.expectsProxyProtocol)
        (AccessLog, DNSHookCNAME) = (door.hasAccessLog, acme.hookAlias.name)
        (DNSProvider, DNSZone, Ports) = (acme.dnsProvider.name, acme.dnsProvider.zone, door.hostPorts)
        Pages = Dictionary(uniqueKeysWithValues: door.pages.map { (String($0.key), $0.value) })
        Dashboard = door.dashboard.map { stored in
            var shown = Docker.DashboardSettings(Enabled: true)
            if stored.host.isEmpty { shown.Port = stored.port } else { shown.Host = stored.host }
            if !stored.listenAddress.isEmpty { shown.ListenAddress = stored.listenAddress }
            if !stored.hostNames.isEmpty { shown.HostNames = stored.hostNames }
            if !stored.trustedProxies.isEmpty { shown.TrustedProxies = stored.trustedProxies }
            (shown.Certificate, shown.IsOwnCertificate) = (stored.certificate, stored.isOwnCertificate)
            return shown
        }
    }
}
