import DockerSchema
package import EngineCore
package import HTTPTypes
package import HummingbirdCore

/// An extension of Docker's API, called to stop the containers when the machine shuts down.
package enum MachineEndRoute: SubjectRoute {
    case stop

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .post, path == ["system", "stop"] else { return nil }
        self = .stop
    }

    package func answer(_ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        let warnings = try await api.endContainers()
        if warnings.isEmpty { return Reply.empty(.noContent) }
        return try Reply.json(Docker.LeaveAnswer(Warning: warnings.joined(separator: "\n")))
    }
}
