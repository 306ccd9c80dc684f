import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives

/// A stack's maintenance page. An extension of Docker's API.
package enum MaintenanceRoute: SubjectRoute {
    case inspect(String), begin(String), end(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last) {
        case (.get, 3, "maintenance"): self = .inspect(path[1])
        case (.put, 3, "maintenance"): self = .begin(path[1])
        case (.delete, 3, "maintenance"): self = .end(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .inspect(let name):
            let maintenance = try await api.managerTables().maintenance(ofStack: name)
            var state = Docker.MaintenanceState(maintenance, of: name, for: api.caller.rights)
            if api.caller.rights.mayDeploy(name) { state.Page = maintenance?.page }
            return try Reply.json(state)
        case .begin(let name):
            let request = try await exchange.body(Docker.MaintenanceRequest.self).value
            try await api.changeMaintenance(of: name) { tables in
                guard tables.services(ofStack: name).contains(where: \.spec.hasRoutes) else {
                    throw Failure(
                        .failedPrecondition,
                        "stack \(name) has no host name, and only the reverse proxy can show a maintenance page: "
                            + "give a service `x-http`")
                }
                var maintenance = tables.maintenance(ofStack: name) ?? StackMaintenance(since: api.cluster.now())
                try maintenance.change(page: request.Page, allowed: request.Allow)
                return maintenance
            }
        case .end(let name): try await api.changeMaintenance(of: name) { _ in nil }
        }
        return Reply.empty(.noContent)
    }
}

extension ClusterAPI {
    fileprivate func changeMaintenance(of name: String, to next: (ClusterTables) throws -> StackMaintenance?)
        async throws
    {
        try await changeRecord(ofStack: name) { record, tables in
            if record.maintenance == nil, tables.services(ofStack: name).isEmpty {
                throw Failure(.notFound, "stack \(name) not found: \(Remedy.listStacks) shows the stacks")
            }
            record.maintenance = try next(tables)
            // A deployer's page needs more than the route's access.
            _ = try admitted([.create(.stack(record))], in: tables)
        }
    }
}

extension Docker.MaintenanceState {
    /// Leaves out the page.
    init(_ maintenance: StackMaintenance?, of stack: String, for rights: Rights) {
        self.init(Stack: stack, Since: maintenance?.since.rfc3339)
        if rights.mayDeploy(stack) { Allow = maintenance?.allowed }
    }
}
