import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives
import Problems
import Recovering

/// The front door's state and settings. An extension of Docker's API.
package enum FrontDoorRoute: SubjectRoute {
    case inspect, update, renew

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.dropFirst()) {
        case (.get, ["http"]): self = .inspect
        case (.post, ["http"]): self = .update
        case (.post, ["http", "renew"]): self = .renew
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        if self == .inspect {
            let tables = try await api.managerTables()
            var status = Docker.HTTPStatus(tables, now: api.cluster.now())
            let outdated = Set(await api.cluster.outdatedDoors().map(\.description))
            for index in status.Nodes.indices where outdated.contains(status.Nodes[index].ID) {
                status.Nodes[index].Outdated = true
            }
            status.Routes = status.Routes.filter { api.mayView(service: $0.Service, in: tables) }
            status.outline(for: api.caller.rights, in: tables)
            if let dashboard = tables.cluster?.frontDoor.dashboard {
                let own = await api.cluster.membership().address
                status.Settings.Dashboard?.URL = dashboard.url(at: own, in: tables)
                if api.caller.isAdministrator { status.Settings.Dashboard?.Fault = api.dashboardFault(dashboard) }
            }
            if !api.caller.isAdministrator {
                (status.Settings.DNSHook, status.Settings.ACMEEmail) = (nil, nil)
                (status.Settings.DNSProvider, status.Settings.DNSZone) = (nil, nil)
            }
            return try Reply.json(status)
        }
        if self == .renew {
            try await api.cluster.appliedTables()?.refuseInDrill("orders no certificates")
            let (host, drops) = (try HostName(exchange.query["host"] ?? ""), exchange.query.flag("drop"))
            let drop: CertificateDrop = !drops ? .never : exchange.query.flag("force") ? .now : .ifUnneeded
            try await api.write { tables in [try tables.renewal(of: host, drop: drop)] }
            return Reply.empty()
        }
        let request = try await exchange.body(Docker.HTTPSettings.self).value
        if request.Ports != nil || request.Dashboard != nil { try await Self.tryPorts(after: request, by: api) }
        if request.DNSProvider != nil || request.DNSZone != nil || request.DNSCredentials != nil {
            try await Self.tryProvider(after: request, by: api)
        }
        try await api.write { tables in
            let stored = try Self.cluster(after: request, in: tables)
            return stored == tables.cluster ? [] : [.update(.cluster(stored), bySpec: true)]
        }
        if request.Dashboard?.Enabled == false { try await Self.endSessions(by: api) }
        return Reply.empty()
    }

    /// Otherwise the browsers would be logged in again as soon as the dashboard is enabled again.
    private static func endSessions(by api: ClusterAPI) async throws {
        for id in try await api.managerTables().users(where: { !$0.sessions.isEmpty }).map(\.id) {
            try await api.write { tables in
                guard var user = tables.users[id], !user.sessions.isEmpty else { return [] }
                user.sessions = []
                return [.update(.user(user), bySpec: false)]
            }
        }
    }

    /// Asks only this node. Another one keeps its old ports while a new one is taken, and reports that as its fault.
    private static func tryPorts(after request: Docker.HTTPSettings, by api: ClusterAPI) async throws {
        let tables = try await api.managerTables()
        let agentPorts = Set(tables.nodes.sorted.map { $0.description?.agentPort ?? Node.usualPort })
        let door = try cluster(after: request, in: tables).frontDoor
        // Without routes the door is closed, and its default can be restored beside another proxy.
        let moved =
            request.Ports == nil ? [] : door.hostPorts.filter { tables.isDoorOpen || !FrontDoor.ports.contains($0) }
        for port in moved + door.newDashboardPorts(after: tables) {
            let rival = agentPorts.contains(port) ? "the cluster's nodes" : await api.doorRival(port)
            guard let rival else { continue }
            let isOfDoor = request.Ports == nil && door.hostPorts.contains(port)
            let remedy = isOfDoor ? "stop it, or " + FrontDoor.moveRemedy : "choose another"
            throw Failure(.alreadyExists, "nothing was changed, because port \(port) is in use by \(rival): \(remedy)")
        }
    }

    private static func tryProvider(after request: Docker.HTTPSettings, by api: ClusterAPI) async throws {
        let tables = try await api.managerTables()
        let settings = try cluster(after: request, in: tables).frontDoor.acme
        guard settings.dnsProvider.isSet else { return }
        try tables.refuseInDrill("sets no DNS records")
        guard let tryProvider = api.tryDNSProvider else {
            throw Failure(.unavailable, "this engine reaches no DNS provider")
        }
        do { try await tryProvider(settings) } catch let failure as Failure {
            throw Failure(.invalidArgument, "nothing was changed, because a test record has failed: \(failure.message)")
        }
    }

    private static func cluster(after request: Docker.HTTPSettings, in tables: ClusterTables) throws -> Cluster {
        guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
        try stored.frontDoor.merge(request)
        let ports = stored.frontDoor.hostPorts
        try stored.frontDoor.checkDashboard(in: tables)
        guard ports != tables.doorPorts, !tables.routedServices.isEmpty else { return stored }
        for service in tables.services.sorted {
            guard let port = service.spec.port(ofDoor: ports) else { continue }
            throw Failure(
                .alreadyExists,
                "service '\(service.spec.name)' publishes port \(port): remove that port, or choose another")
        }
        return stored
    }
}
