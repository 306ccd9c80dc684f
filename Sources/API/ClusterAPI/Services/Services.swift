import Access
package import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import ImageAPI
import Orchestration
import Placing
import Primitives

/// Service routes besides those of ``ObjectKind``.
package enum ServiceRoute: SubjectRoute {
    case create, placement, runSpec
    case revisions(String)
    /// Extensions of Docker's API.
    case rebalance(String), promote(String), run(String), renew(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last) {
        case (.post, 2, "create"): self = .create
        case (.post, 2, "placement"): self = .placement
        case (.post, 2, "run"): self = .runSpec
        case (.get, 3, "revisions"): self = .revisions(path[1])
        case (.post, 3, "rebalance"): self = .rebalance(path[1])
        case (.post, 3, "promote"): self = .promote(path[1])
        case (.post, 3, "run"): self = .run(path[1])
        case (.post, 3, "renew"): self = .renew(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .create: try await api.serviceCreate(exchange)
        case .placement: try await api.servicePlacement(exchange)
        case .revisions(let name): try await api.serviceRevisions(name)
        case .rebalance(let name): try await api.serviceRebalance(name, exchange)
        case .promote(let name): try await api.servicePromote(name)
        case .run(let name): try await api.serviceRun(name, exchange)
        case .runSpec: try await api.serviceRunSpec(exchange)
        case .renew(let name): try await api.serviceRenew(name)
        }
    }
}

extension Service: UpdatableKind {
    package static func update(_ name: String, _ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        let version = try exchange.query.version()
        // Docker's CLI 29 sends `none` with every update.
        if let rollback = exchange.query["rollback"], !["", "none"].contains(rollback) {
            let before = try await api.managerTables()
            await api.recordOutcome(of: try Lookup.service(name, in: before), in: before, isReplaced: true)
            let now = api.cluster.now()
            var effects: [DaemonWarning] = []
            let written = try await api.write { tables in
                let service = try Lookup.service(name, in: tables)
                try ClusterAPI.checkVersion(version, service.meta, "service \(service.spec.name)")
                let updated = try ServiceChanges.rolledBack(service, to: rollback, in: tables, now: now)
                effects = api.updateWarnings(from: service, to: updated, in: tables, now: now)
                return VolumeRivals(tables).marking(
                    ServiceUpdates.changes(from: service, to: updated, in: tables, now: now, id: api.freshRevisionID))
            }
            return try Reply.json(Docker.Updated(Version: written).adding(effects))
        }
        let body = try await exchange.body(Docker.ServiceSpec.self)
        let tables = try await api.managerTables()
        let current = try Lookup.service(name, in: tables)
        var (write, warnings) = try await api.prepareUpdate(of: current, body, exchange, in: tables)
        write.sentForm = exchange.sentForm(of: body.value)
        var wanted = current
        wanted.spec = write.spec
        let delays = tables.delaysOfVirtualIPs(of: wanted)
        await api.recordOutcome(of: current, in: tables, isReplaced: !write.spec.isSameVersion(as: current.spec))
        let now = api.cluster.now()
        var effects: [DaemonWarning] = []
        let written = try await api.write { tables in
            let service = try Lookup.service(name, in: tables)
            try ClusterAPI.checkVersion(version, service.meta, "service \(service.spec.name)")
            let update = try write.update(of: service, in: tables, now: now, revision: api.freshRevisionID)
            effects = api.updateWarnings(from: service, to: update.service, in: tables, now: now)
            wanted = update.service
            return update.changes.isEmpty
                ? [] : update.changes + api.supersedeFiles(by: body.value, exchange, in: tables)
        }
        if written == nil { try await api.noteUnchanged(write, of: current.id, at: version) }
        warnings += try await api.settleStop(afterWriting: wanted.spec, body, exchange, in: tables)
        // `swarmctl` and `docker stack deploy` resolve tags unless their user declines, and warn if they cannot.
        if !exchange.isFromSwarmctl, body.value.isWhole || wanted.spec.stack == nil {
            warnings += await api.imageAPI.warningsOfBareTag(from: current.spec, to: wanted.spec)
        }
        return try Reply.json(
            Docker.Updated(Warnings: warnings, Version: written ?? Docker.ObjectVersion(Index: version)).adding(
                delays + effects))
    }

    package static func remove(_ name: String, _ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        // `history=keep` is for clients that remove all services of a stack to deploy others, and want to keep its
        // revisions.
        let keepsHistory = exchange.query["history"] == "keep"
        var removedStack: String?
        var record: StackRecord?
        try await api.write { tables in
            let service = try Lookup.service(name, in: tables)
            let history = keepsHistory || service.isCommand ? [] : tables.revisions(goingWith: service)
            let files = keepsHistory || service.isCommand ? [] : api.lastFiles(goingWith: service, in: tables)
            removedStack = history.isEmpty ? nil : service.spec.stack
            record = service.spec.stack.flatMap { tables.stack(named: $0) }
            return ([service] + tables.commands(of: service.id)).map { Change.delete(.service($0.id), version: nil) }
                + files + history
        }
        if let record, record.stoppedAt ?? record.startedAt != nil, !keepsHistory, api.deploymentID == nil {
            try await api.forgetStop(ofRemovedStack: record.name)
        }
        // Docker's client removes a stack service by service.
        if let removedStack, api.deploymentID == nil {
            try await api.cancelUnattendedDeployments(ofStack: removedStack, sparesBuilds: true)
        }
        return Reply.empty()
    }
}

extension ClusterAPI {
    /// The warnings that depend on the service as it will be stored: on its previous spec and its author.
    func updateWarnings(from former: Service, to updated: Service, in tables: ClusterTables, now: Timestamp)
        -> [DaemonWarning]
    {
        let service = tables.signed(updated, by: caller, now: now)
        var warnings = tables.volumeRenames(from: former.spec, to: service).map {
            DaemonWarning($0.fate == .waits ? .volumeRenamed : .other, $0.warning)
        }
        if service.taskVersion != former.taskVersion, let warning = service.maintenanceWarning {
            warnings.append(warning)
        }
        return warnings
    }

    /// Lets an update go on beyond its canary. The spec and its version stay, so clients that wait for it keep waiting.
    func servicePromote(_ name: String) async throws -> Response {
        try await write { tables in
            [.update(.service(try ServiceUpdates.promoted(try Lookup.service(name, in: tables))), bySpec: false)]
        }
        return Reply.empty()
    }

    func serviceCreate(_ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.ServiceSpec.self)
        let tables = try await managerTables()
        let id = ServiceID(value: cluster.freshID())
        let (prepared, warnings) = try await prepareCreation(of: id, body, exchange, in: tables)
        var write = prepared
        write.sentForm = exchange.sentForm(of: body.value)
        let (picksName, now) = (body.value.Name?.isEmpty ?? true, cluster.now())
        let delays = tables.delaysOfVirtualIPs(of: write.service(id, in: tables, now: now))
        let written = try await self.write(picksName: picksName) { tables in
            if picksName { write.spec.name = ServiceName.free(for: write.spec.task.container.image, in: tables) }
            return try write.creation(id, in: tables, now: now, revision: freshRevisionID)
                + supersedeFiles(by: body.value, exchange, in: tables)
        }
        let notes = try await settleStop(afterWriting: write.spec, body, exchange, in: tables)
        return try Reply.json(
            Docker.Created(ID: id.description, Warnings: warnings + notes, Version: written).adding(delays),
            status: .created)
    }
}

extension Exchange {
    fileprivate func sentForm(of spec: Docker.ServiceSpec) -> [String]? {
        isFromSwarmctl ? nil : spec.sentForm
    }
}
