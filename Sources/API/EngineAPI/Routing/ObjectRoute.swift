import HTTPTypes
import HummingbirdCore

/// A kind of object that can be listed, inspected and removed. All kinds use the same path layout.
protocol ObjectKind: Sendable {
    static func access(reading name: String) -> RouteAccess
    static func access(changing name: String) -> RouteAccess
    static func list(_ exchange: Exchange, by api: EngineAPI) async throws -> Response
    static func inspect(_ name: String, _ exchange: Exchange, by api: EngineAPI) async throws -> Response
    static func remove(_ name: String, _ exchange: Exchange, by api: EngineAPI) async throws -> Response
}

/// A kind of object whose spec can be updated.
protocol UpdatableKind: ObjectKind {
    static func update(_ name: String, _ exchange: Exchange, by api: EngineAPI) async throws -> Response
}

enum ObjectRoute<Kind: ObjectKind>: SubjectRoute {
    case list
    case inspect(String), remove(String)

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count) {
        case (.get, 1): self = .list
        case (.get, 2): self = .inspect(path[1])
        case (.delete, 2): self = .remove(path[1])
        default: return nil
        }
    }

    func answer(_ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        switch self {
        case .list: try await Kind.list(exchange, by: api)
        case .inspect(let name): try await Kind.inspect(name, exchange, by: api)
        case .remove(let name): try await Kind.remove(name, exchange, by: api)
        }
    }
}

struct UpdateRoute<Kind: UpdatableKind>: SubjectRoute {
    let name: String

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .post, path.count == 3, path[2] == "update" else { return nil }
        name = path[1]
    }

    func answer(_ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        try await Kind.update(name, exchange, by: api)
    }
}
