package import ClusterModel
package import ClusterState
import EnginePorts
package import Primitives

/// Finds an object by full id, exact name, or id prefix, in this order.
package enum Lookup {
    /// - Throws: ``Failure`` with code `notFound`; `invalidArgument` when several match.
    package static func node(_ text: String, in tables: ClusterTables) throws(Failure) -> Node {
        // A reinstalled machine leaves its old node behind, with the same host name.
        try find(
            text, kind: "node", in: tables.nodes,
            describe: { "\($0.id) (\($0.hostname == text ? "" : $0.hostname + ", ")\($0.status.state))" }
        ) { tables.nodes.sorted.filter { $0.hostname == text } }
    }

    package static func service(_ text: String, in tables: ClusterTables) throws(Failure) -> Service {
        try find(text, kind: "service", in: tables.services, describe: { "\($0.id) (\($0.spec.name))" }) {
            tables.service(named: text).map { [$0] } ?? []
        }
    }

    package static func task(_ text: String, in tables: ClusterTables) throws(Failure) -> ClusterTask {
        try find(text, kind: "task", in: tables.tasks, describe: { "\($0.id) (\($0.status.state))" }) {
            tables.tasks(named: text)
        }
    }

    package static func network(_ text: String, in tables: ClusterTables) throws(Failure) -> Network {
        try find(
            text, kind: "network", in: tables.networks, where: { !$0.isRemoved },
            describe: { "\($0.id) (\($0.spec.name))" }
        ) {
            tables.network(named: text).map { [$0] } ?? []
        }
    }

    /// Finds a predefined network by id or name. A cluster network of the same name, which an older state may contain,
    /// hides the name.
    package static func predefinedNetwork(_ text: String, in tables: ClusterTables) -> PredefinedNetwork? {
        if let id = NetworkID(text), let found = PredefinedNetwork(id) { return found }
        return tables.network(named: text) == nil ? PredefinedNetwork(rawValue: text) : nil
    }

    static func secret(_ text: String, in tables: ClusterTables) throws(Failure) -> Secret {
        try find(text, kind: "secret", in: tables.secrets, describe: { "\($0.id) (\($0.name))" }) {
            tables.secret(named: text).map { [$0] } ?? []
        }
    }

    static func config(_ text: String, in tables: ClusterTables) throws(Failure) -> Config {
        try find(text, kind: "config", in: tables.configs, describe: { "\($0.id) (\($0.name))" }) {
            tables.config(named: text).map { [$0] } ?? []
        }
    }

    private static func find<Tag, Object: TableObject>(
        _ text: String, kind: String, in table: Table<Tag, Object>, where isThere: (Object) -> Bool = { _ in true },
        describe: (Object) -> String, named: () -> [Object]
    ) throws(Failure) -> Object {
        if let id = Identifier<Tag>(text), let object = table[id], isThere(object) { return object }
        let byName = named()
        if let object = byName.first {
            guard byName.count == 1 else { throw ambiguous(kind, text, byName, describe) }
            return object
        }
        let ids = text.isEmpty ? [] : table.ids(prefix: text).filter { table[$0].map(isThere) ?? false }
        guard ids.count <= 1 else { throw ambiguous(kind, text, ids.compactMap { table[$0] }, describe) }
        guard let id = ids.first, let object = table[id] else {
            throw Failure(.notFound, "\(kind) \(text) not found")
        }
        return object
    }

    static func ambiguous<Object>(
        _ kind: String, _ text: String, _ matches: [Object], _ describe: (Object) -> String
    ) -> Failure {
        let listed = matches.prefix(EngineLimits.listedMatches).map(describe).joined(separator: ", ")
        let rest = matches.count > EngineLimits.listedMatches ? ", …" : ""
        return Failure(
            .invalidArgument,
            "\(kind) \(text) is ambiguous (\(matches.count) matches found): use one of the IDs \(listed)\(rest)")
    }
}
