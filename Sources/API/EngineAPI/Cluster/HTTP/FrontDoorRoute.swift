import Access
import ClusterModel
import ClusterState
import DockerSchema
import HTTPTypes
import HummingbirdCore
import Orchestration
import Primitives
import Problems
import Recovering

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
            try await api.cluster.appliedTables()?.refuseInDrill("orders no certificates")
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
