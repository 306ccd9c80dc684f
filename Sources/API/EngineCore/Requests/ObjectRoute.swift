package import HTTPTypes
package import HummingbirdCore

/// A kind of object that can be listed and inspected. All kinds use the same path layout.
package protocol ObjectKind: Sendable {
    associatedtype ListingAPI: EnginePart

    static func list(_ exchange: Exchange, by api: ListingAPI) async throws -> Response
    static func inspect(_ name: String, _ exchange: Exchange, by api: ListingAPI) async throws -> Response
}

/// A kind of object that can be removed.
package protocol RemovableKind: Sendable {
    associatedtype ChangingAPI: EnginePart

    static func remove(_ name: String, _ exchange: Exchange, by api: ChangingAPI) async throws -> Response
}

/// A kind of object whose spec can be updated.
package protocol UpdatableKind: RemovableKind {
    static func update(_ name: String, _ exchange: Exchange, by api: ChangingAPI) async throws -> Response
}

package enum ObjectRoute<Kind: ObjectKind>: SubjectRoute {
    case list
    case inspect(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count) {
        case (.get, 1): self = .list
        case (.get, 2): self = .inspect(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: Kind.ListingAPI) async throws -> Response {
        switch self {
        case .list: try await Kind.list(exchange, by: api)
        case .inspect(let name): try await Kind.inspect(name, exchange, by: api)
        }
    }
}

package struct RemovalRoute<Kind: RemovableKind>: SubjectRoute {
    package let name: String

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .delete, path.count == 2 else { return nil }
        name = path[1]
    }

    package func answer(_ exchange: Exchange, by api: Kind.ChangingAPI) async throws -> Response {
        try await Kind.remove(name, exchange, by: api)
    }
}

package struct UpdateRoute<Kind: UpdatableKind>: SubjectRoute {
    package let name: String

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .post, path.count == 3, path[2] == "update" else { return nil }
        name = path[1]
    }

    package func answer(_ exchange: Exchange, by api: Kind.ChangingAPI) async throws -> Response {
        try await Kind.update(name, exchange, by: api)
    }
}
