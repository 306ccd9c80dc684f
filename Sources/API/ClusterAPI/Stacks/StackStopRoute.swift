import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import LoopCore
import Orchestration
import Primitives

/// Stops and starts a stack. An extension of Docker's API.
package enum StackStopRoute: SubjectRoute {
    case stop(String), start(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last) {
        case (.post, 3, "stop"): self = .stop(path[1])
        case (.post, 3, "start"): self = .start(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .stop(let name):
            try await api.changeRecord(ofStack: name) { record, tables in
                try Self.checkServices(of: name, in: tables)
                guard record.stoppedAt == nil else { return }
                if let obstacle = tables.obstacle(toStopping: name) { throw Failure(.conflict, obstacle) }
                (record.stoppedAt, record.startedAt) = (api.cluster.now(), nil)
            }
        case .start(let name):
            let tables = try await api.managerTables()
            try Self.checkServices(of: name, in: tables)
            try await api.start(stack: name, ifStoppedIn: tables)
        }
        return Reply.empty(.noContent)
    }

    private static func checkServices(of name: String, in tables: ClusterTables) throws(Failure) {
        guard tables.services(ofStack: name).isEmpty else { return }
        throw Failure(.notFound, "stack \(name) not found: \(Remedy.listStacks) shows the stacks")
    }
}

extension ClusterAPI {
    fileprivate func start(stack name: String, ifStoppedIn tables: ClusterTables) async throws {
        guard tables.isStopped(stack: name) else { return }
        try await write { $0.start(ofStack: name, now: cluster.now()) }
    }

    /// Starts the stack of a service that `docker stack deploy` has written. Other writes leave it stopped.
    ///
    /// - Returns: the warning that the service does not start.
    func settleStop(afterWriting spec: ServiceSpec, _ body: ServiceBody, _ exchange: Exchange, in tables: ClusterTables)
        async throws -> [String]
    {
        guard let stack = spec.stack, tables.isStopped(stack: stack) else { return [] }
        if exchange.isFromSwarmctl || body.value.isWhole { return [Docker.Service.note(onStopped: stack)] }
        try await start(stack: stack, ifStoppedIn: tables)
        return []
    }

    /// A later stack of the same name is not stopped.
    func forgetStop(ofRemovedStack name: String) async throws {
        try await changeRecord(ofStack: name) { record, tables in
            if tables.services(ofStack: name).isEmpty { (record.stoppedAt, record.startedAt) = (nil, nil) }
        }
    }
}
