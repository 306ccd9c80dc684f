import ClusterModel
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives

/// Docker's requests for the volumes and local networks of one node, below `/nodes/{id}`. An extension of Docker's API.
///
/// A manager forwards the requests for other nodes. This route serves those for the local node.
package struct NodeObjectRoute: SubjectRoute {
    private enum Operation: Sendable {
        case removeVolume(String), createNetwork, removeNetwork(String)
    }

    private let node: String
    private let operation: Operation

    /// Whether a path has the form of this route.
    ///
    /// - Parameter rest: the segments after the node's id.
    package static func covers<Segment: StringProtocol>(_ rest: ArraySlice<Segment>) -> Bool {
        rest.count == 2 && ["volumes", "networks"].contains(String(rest[rest.startIndex]))
    }

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard path.count == 4 else { return nil }
        node = path[1]
        switch (method, path[2], path[3]) {
        case (.delete, "volumes", let name): operation = .removeVolume(name)
        case (.post, "networks", "create"): operation = .createNetwork
        case (.delete, "networks", let name): operation = .removeNetwork(name)
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        guard await api.cluster.membership().nodeID?.description == node else {
            throw Failure(.notFound, "node \(node) cannot be reached from here: ask a manager, once that node is ready")
        }
        return switch operation {
        case .removeVolume(let name): try await VolumeRecord.remove(name, exchange, by: api)
        case .createNetwork: try await NetworkRoute.create.answer(exchange, by: api)
        case .removeNetwork(let name): try await ClusterModel.Network.remove(name, exchange, by: api)
        }
    }
}
