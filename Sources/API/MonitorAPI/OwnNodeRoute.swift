package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives

/// `GET /nodes/{id}/…` for information that only that node has. An extension of Docker's API.
///
/// On a manager, ``RemoteRequests`` forwards requests for other nodes. This route serves those for the local node.
package struct OwnNodeRoute: SubjectRoute {
    package enum Subject: CaseIterable, Sendable {
        case stats, curves, networkCheck, accessLog

        private var path: [String] {
            switch self {
            case .stats: ["stats"]
            case .curves: ["curves"]
            case .networkCheck: ["network", "check"]
            case .accessLog: ["http", "logs"]
            }
        }

        /// - Parameter path: the segments after the node's id.
        package init?<Segment: StringProtocol>(path: ArraySlice<Segment>) {
            let found = Subject.allCases.first { subject in subject.path.elementsEqual(path) { $0 == $1 } }
            guard let found else { return nil }
            self = found
        }
    }

    package let node: String
    package let subject: Subject

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .get, path.count > 2, path[0] == "nodes", let subject = Subject(path: path[2...]) else {
            return nil
        }
        node = path[1]
        self.subject = subject
    }

    package func answer(_ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        let member = await api.cluster.membership()
        guard member.nodeID?.description == node else {
            throw Failure(
                .notFound,
                member.isManager
                    ? "node \(node) has not connected to the managers yet, or does not exist"
                    : "node \(node) is another node: ask a manager about it")
        }
        return switch subject {
        case .stats: try await api.nodeStats(exchange)
        case .curves: try await api.nodeCurves(exchange)
        case .networkCheck: try await api.networkCheck()
        case .accessLog: try await api.accessLog(exchange)
        }
    }
}
