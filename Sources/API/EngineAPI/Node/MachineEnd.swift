import HTTPTypes
import HummingbirdCore
import Primitives

/// Stops all containers of the node in order, for a machine shutdown, and returns when none is running. Throws
/// ``Failure``.
public typealias MachineEnd = @Sendable () async throws -> Void

/// An extension of Docker's API, called to stop the containers when the machine shuts down.
enum MachineEndRoute: SubjectRoute {
    case stop

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .post, path == ["system", "stop"] else { return nil }
        self = .stop
    }

    func answer(_ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        try await api.endContainers()
        return Reply.empty(.noContent)
    }
}
