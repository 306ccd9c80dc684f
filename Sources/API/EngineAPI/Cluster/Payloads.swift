import Access
import ClusterModel
import ClusterState
import DockerSchema
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

/// Secrets and configs: named bytes that are immutable except for their labels. ``BriefRoute`` has the routes that
/// create them.
protocol StoredPayload: UpdatableKind {
    associatedtype Tag: Sendable

    static var kind: String { get }
    static var byteLimit: Int { get }

    var id: Identifier<Tag> { get }
    var meta: Meta { get }
    var name: String { get }
    var labels: [String: String] { get set }
    var data: [UInt8] { get }
    var isTemplate: Bool { get set }
    var object: ClusterObject { get }
    var json: Docker.Payload { get }

    init(id: Identifier<Tag>, meta: Meta, name: String, labels: [String: String], data: [UInt8], isTemplate: Bool)

    static func all(in tables: ClusterTables) -> [Self]
    static func find(_ name: String, in tables: ClusterTables) throws(Failure) -> Self
    func isUsed(by spec: ServiceSpec) -> Bool
}

extension Secret: StoredPayload {
    static let kind = "secret"
    static let byteLimit = ModelLimits.secretBytes
    var object: ClusterObject { .secret(self) }
    var json: Docker.Payload { Docker.Payload(self) }

    static func all(in tables: ClusterTables) -> [Secret] { tables.secrets.sorted }
    static func find(_ name: String, in tables: ClusterTables) throws(Failure) -> Secret {
        try Lookup.secret(name, in: tables)
    }
    func isUsed(by spec: ServiceSpec) -> Bool {
        spec.task.container.secrets.contains { $0.id == id } || spec.httpRoutes.contains { $0.secrets.contains(name) }
    }
}

extension ClusterModel.Config: StoredPayload {
    static let kind = "config"
    static let byteLimit = ModelLimits.configBytes
    var object: ClusterObject { .config(self) }
    var json: Docker.Payload { Docker.Payload(self) }

    static func all(in tables: ClusterTables) -> [ClusterModel.Config] { tables.configs.sorted }
    static func find(_ name: String, in tables: ClusterTables) throws(Failure) -> ClusterModel.Config {
        try Lookup.config(name, in: tables)
    }
    func isUsed(by spec: ServiceSpec) -> Bool { spec.task.container.configs.contains { $0.id == id } }
}

extension StoredPayload {
    static func list(_ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        let tables = try await api.managerTables()
        let payloads = all(in: tables)
        let filters = try Filters(exchange.query, allowed: ["id", "label", "name", "names", "named-by-content"])
        let isNamedByContent = try filters.boolean("named-by-content")
        return try Reply.json(
            payloads.filter { payload in
                filters.allowsID(payload.id.description)
                    && filters.allowsPrefix("name", of: payload.shownName(by: api, tables))
                    && filters.allowsExact("names", payload.shownName(by: api, tables))
                    && filters.allowsLabels("label", payload.labels)
                    && (isNamedByContent == nil || isNamedByContent == payload.isNamedByContent)
            }.compactMap { $0.json(by: api, tables) })
    }

    static func inspect(_ name: String, _ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        let tables = try await api.managerTables()
        let payload = try find(name, by: api, tables)
        if let json = payload.json(by: api, tables) { return try Reply.json(json) }
        throw api.refuse(.outline, of: payload.labels[ClusterTask.stackLabel], "GET /\(kind)s/\(name)")
    }

    /// The object as the caller sees it; nil if it sees nothing of it.
    private func json(by api: EngineAPI, _ tables: ClusterTables) -> Docker.Payload? {
        if api.caller.isAdministrator { return json }
        switch api.sight(ofShared: Self.kind, name, labels: labels, in: tables) {
        case .nothing: return nil
        case .whole: return json
        case .outline:
            var shown = json
            (shown.Spec.Data, shown.Spec.Labels) = (nil, labels.outline)
            shown.Spec.Name = shownName(by: api, tables)
            return shown
        }
    }

    static func create(_ buffer: ByteBuffer, by api: EngineAPI) async throws -> BriefAnswer {
        let body = try NewPayload(json: Array(buffer: buffer))
        try ObjectName.check(body.name, kind: kind)
        // Compose allows empty files. Outside of stacks, empty input usually comes from a command that has failed.
        guard !body.data.isEmpty || body.labels[ClusterTask.stackLabel] != nil, body.data.count <= byteLimit else {
            throw Failure(
                .invalidArgument,
                "Data: a \(kind) must be larger than 0 and at most \(byteLimit) bytes, not \(body.data.count)")
        }
        let payload = Self(
            id: Identifier(value: api.cluster.freshID()), meta: Meta(), name: body.name, labels: body.labels,
            data: body.data, isTemplate: body.isTemplate)
        try await api.create(payload.object)
        return .created(payload.id.description)
    }

    static func update(_ name: String, _ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        let body = try await exchange.body(Docker.PayloadSpec.self).value
        let version = try exchange.query.version()
        try await api.write { tables in
            var payload = try find(name, in: tables)
            try EngineAPI.checkVersion(version, payload.meta, "\(kind) \(payload.name)")
            let isSameName = body.Name == nil || body.Name == payload.name
            let isSameData = body.Data?.isEmpty == false ? try body.bytes() == payload.data : true
            guard isSameName, isSameData else {
                throw Failure(
                    .invalidArgument,
                    "only updates to Labels are allowed: the rest of \(Self.self) \(payload.name) cannot change")
            }
            payload.labels = body.Labels ?? [:]
            // The template flag may change too: a template that an older version stored as plain text must not block
            // its stack's next deployment.
            if body.Templating != nil { payload.isTemplate = try body.isTemplate() }
            return [.update(payload.object, bySpec: true)]
        }
        return Reply.empty()
    }

    static func remove(_ name: String, _ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        try await api.write { tables in
            let payload = try find(name, in: tables)
            let users = tables.services.sorted.filter { !$0.isCommand && payload.isUsed(by: $0.spec) }.map(\.spec.name)
            guard users.isEmpty else {
                throw Failure(
                    .failedPrecondition,
                    "\(kind) '\(payload.name)' is in use by the following service\(users.count == 1 ? "" : "s"): "
                        + users.sorted().joined(separator: ", "))
            }
            return [.delete(payload.object.key, version: nil)]
        }
        return Reply.empty(.noContent)
    }
}
