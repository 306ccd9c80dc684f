import Access
import ClusterModel
import ClusterState
import DockerSchema
import HTTPTypes
import HummingbirdCore
import Orchestration
import Primitives

/// The front door's state and settings. An extension of Docker's API.
enum FrontDoorRoute: SubjectRoute {
    case inspect, update, renew

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.dropFirst()) {
        case (.get, ["http"]): self = .inspect
        case (.post, ["http"]): self = .update
        case (.post, ["http", "renew"]): self = .renew
        default: return nil
        }
    }

    func answer(_ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        if self == .inspect {
            let tables = try await api.managerTables()
            var status = Docker.HTTPStatus(tables, now: api.cluster.now())
            let outdated = Set(await api.cluster.outdatedDoors().map(\.description))
            for index in status.Nodes.indices where outdated.contains(status.Nodes[index].ID) {
                status.Nodes[index].Outdated = true
            }
            status.Routes = status.Routes.filter { api.mayView(service: $0.Service, in: tables) }
            status.outline(for: api.caller.rights, in: tables)
            if !api.caller.isAdministrator { (status.Settings.DNSHook, status.Settings.ACMEEmail) = (nil, nil) }
            return try Reply.json(status)
        }
        if self == .renew {
            let (host, drops) = (try HostName(exchange.query["host"] ?? ""), exchange.query.flag("drop"))
            let drop: CertificateDrop = !drops ? .never : exchange.query.flag("force") ? .now : .ifUnneeded
            try await api.write { tables in [try tables.renewal(of: host, drop: drop)] }
            return Reply.empty()
        }
        let request = try await exchange.body(Docker.HTTPSettings.self).value
        try await api.write { tables in
            guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
            if let refusal = StoredFeature.refusal(of: [.frontDoor], in: tables) { throw refusal }
            try stored.frontDoor.merge(request)
            return stored == tables.cluster ? [] : [.update(.cluster(stored), bySpec: true)]
        }
        return Reply.empty()
    }
}

extension Docker.HTTPStatus {
    /// - Parameter readsTasks: false leaves out the number and the port of each route's tasks.
    init(_ tables: ClusterTables, now: Timestamp, readsTasks: Bool = true) {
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
                    if service.isAsleep { host.Asleep = true }
                    if index >= route.hosts.count { host.RedirectsTo = route.hosts[0].description }
                    Routes.append(host)
                }
            }
        }
        Routes.sort { ($0.Host, $0.Path) < ($1.Host, $1.Path) }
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
