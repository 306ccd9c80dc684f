import DockerSchema
import HTTPTypes
import HummingbirdCore

/// Stops all containers of the node in order, for a machine shutdown, and returns warnings when none is running.
/// Throws ``Failure``.
public typealias MachineEnd = @Sendable () async throws -> [String]

/// An extension of Docker's API, called to stop the containers when the machine shuts down.
enum MachineEndRoute: SubjectRoute {
    case stop

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .post, path == ["system", "stop"] else { return nil }
        self = .stop
    }

    func answer(_ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        let warnings = try await api.endContainers()
        if warnings.isEmpty { return Reply.empty(.noContent) }
        return try Reply.json(Docker.LeaveAnswer(Warning: warnings.joined(separator: "\n")))
    }
}
