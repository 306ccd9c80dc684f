import ClusterAPI
import ContainerAPI
import EngineCore
import FileAPI
import HummingbirdCore
import ImageAPI
import MonitorAPI
import NodeAPI
import UserAPI

/// A route that the server knows, because it has a row in the table of routes and roles.
protocol ServedRoute: SubjectRoute where API: ServedPart {
    var access: RouteAccess { get }
}

extension ServedRoute {
    func answer(_ exchange: Exchange, through api: EngineAPI) async throws -> Response {
        try await answer(exchange, by: API.part(of: api))
    }
}

/// A kind of object with rows in the table of routes and roles.
protocol GuardedKind {
    static func access(reading name: String) -> RouteAccess
    static func access(changing name: String) -> RouteAccess
}

/// A part of ``EngineAPI``, to which the server hands the requests of its routes.
protocol ServedPart: EnginePart {
    static func part(of api: EngineAPI) -> Self
}

extension ImageAPI: ServedPart {
    static func part(of api: EngineAPI) -> ImageAPI { api.imageAPI }
}

extension ContainerAPI: ServedPart {
    static func part(of api: EngineAPI) -> ContainerAPI { api.containerAPI }
}

extension NodeAPI: ServedPart {
    static func part(of api: EngineAPI) -> NodeAPI { api.nodeAPI }
}

extension MonitorAPI: ServedPart {
    static func part(of api: EngineAPI) -> MonitorAPI { api.monitorAPI }
}

extension ClusterAPI: ServedPart {
    static func part(of api: EngineAPI) -> ClusterAPI { api.clusterAPI }
}

extension FileAPI: ServedPart {
    static func part(of api: EngineAPI) -> FileAPI { api.fileAPI }
}

extension UserAPI: ServedPart {
    static func part(of api: EngineAPI) -> UserAPI { api.userAPI }
}
