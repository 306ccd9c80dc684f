import Access
package import ClusterModel
import ClusterState
package import EngineCore
import HTTPTypes
package import HummingbirdCore
import Primitives
import Problems

extension Service: ObjectKind {
    package static func list(_ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        let tables = try await api.managerTables()
        let filters = try Filters(exchange.query, allowed: ["id", "label", "mode", "name", "runtime"])
        try filters.check("mode", among: Set(ServiceMode.Kind.allCases.map(\.rawValue)))
        var sights = Sights(api.caller)
        // Clients would prune the job of a command, or wait for it.
        let showsCommands = filters["label"].contains { $0.hasPrefix(CommandLease.label) }
        let services = tables.services.sorted.filter { service in
            if service.isCommand, !showsCommands { return false }
            return sights.of(service) != .nothing && filters.allowsID(service.id.description)
                && filters.allowsPrefix("name", of: service.spec.name)
                && filters.allowsLabels("label", api.caller.rights.shown(service.spec.labels))
                && filters.allowsExact("mode", service.spec.mode.kind.rawValue)
                && filters.allowsExact("runtime", "container")
        }
        let statuses = exchange.query.flag("status") ? ServiceStatuses(tables) : nil
        let view = exchange.serviceView
        return Reply.list(
            texts: try services.map {
                try api.json($0, tables, status: statuses?.status(of: $0), view: view, sight: sights.of($0))
            })
    }

    package static func inspect(_ name: String, _ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        let tables = try await api.managerTables()
        let service = try Lookup.service(name, in: tables)
        let sight = api.caller.rights.sight(of: service.spec.stack)
        return Reply.json(text: try api.json(service, tables, view: exchange.serviceView, sight: sight))
    }
}

extension Exchange {
    /// Unlike in Docker, defaults are inserted unless the request declines them, because scripts read them here.
    fileprivate var serviceView: ServiceView {
        if isFromSwarmctl { return query.flag("asSent") ? .spelled : .standard }
        return query.flag("insertDefaults", default: true) ? .docker : .withoutDefaults
    }
}
