package import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HummingbirdCore
import Primitives

extension ClusterModel.Node: ObjectKind {
    package static func list(_ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        let tables = try await api.managerTables()
        let filters = try Filters(
            exchange.query, allowed: ["id", "label", "membership", "name", "node.label", "role"])
        try filters.check("role", among: ["manager", "worker"])
        try filters.check("membership", among: ["accepted", "pending"])
        let health = await api.cluster.managerHealth()
        // Whole ids are looked up, so that asking for some nodes does not read all.
        let ids = filters["id"].compactMap { text in NodeID(text).flatMap { $0.description == text ? $0 : nil } }
        let areWhole = !ids.isEmpty && ids.count == filters["id"].count
        let candidates = areWhole ? Set(ids).sorted().compactMap { tables.nodes[$0] } : tables.nodes.sorted
        let nodes = candidates.filter { node in
            (areWhole || filters.allowsID(node.id.description)) && filters.allowsPrefix("name", of: node.hostname)
                && filters.allowsLabels("label", node.description?.engineLabels ?? [:])
                && filters.allowsLabels("node.label", node.spec.labels)
                && filters.allowsExact("role", node.spec.role.dockerName)
                && filters.allowsExact("membership", "accepted")
        }
        return Reply.list(texts: try nodes.map { try api.json($0, tables, health) })
    }

    package static func inspect(_ name: String, _ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        let tables = try await api.managerTables()
        let node = try Lookup.node(name, in: tables)
        return Reply.json(text: try api.json(node, tables, await api.cluster.managerHealth()))
    }
}
