import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives

/// The operations of ``MonitorAPI`` whose paths lie among those of other parts.
package enum MonitorRoute: SubjectRoute {
    case serviceLogs(String)
    case clusterLogs, events, networkCheck

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .get else { return nil }
        switch path {
        case ["events"]: self = .events
        case ["swarm", "logs"]: self = .clusterLogs
        case ["swarm", "network", "check"]: self = .networkCheck
        case _ where path.count == 3 && path[0] == "services" && path[2] == "logs": self = .serviceLogs(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        switch self {
        case .serviceLogs(let name): try await api.serviceLogs(name, exchange)
        case .clusterLogs: try await api.clusterLogs(exchange)
        case .events: try await api.events(exchange)
        case .networkCheck: try await api.networkCheck()
        }
    }
}

extension MonitorAPI {
    /// Checks this node's networks. Also works on workers and outside a cluster.
    func networkCheck() async throws -> Response {
        var check = try await node.networkCheck()
        check.NodeID = await cluster.membership().nodeID?.description ?? ""
        return try Reply.json(check)
    }
}
