import Access
package import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import HTTPTypes
package import HummingbirdCore
import Primitives

extension Secret: ObjectKind {
    package typealias ListingAPI = MonitorAPI
}

extension ClusterModel.Config: ObjectKind {
    package typealias ListingAPI = MonitorAPI
}

extension StoredPayload {
    package static func list(_ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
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

    package static func inspect(_ name: String, _ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        let tables = try await api.managerTables()
        let payload = try find(name, by: api, tables)
        if let json = payload.json(by: api, tables) { return try Reply.json(json) }
        throw api.refuse(.outline, of: payload.labels[ClusterTask.stackLabel], "GET /\(kind)s/\(name)")
    }

    /// The object as the caller sees it; nil if it sees nothing of it.
    private func json(by api: MonitorAPI, _ tables: ClusterTables) -> Docker.Payload? {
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
}
