import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
package import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives

package enum TaskRoute: SubjectRoute {
    case list
    case inspect(String), logs(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .get else { return nil }
        switch (path.count, path.last) {
        case (1, _): self = .list
        case (2, _): self = .inspect(path[1])
        case (3, "logs"): self = .logs(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        switch self {
        case .list: try await api.taskList(exchange)
        case .inspect(let name): try await api.taskInspect(name)
        case .logs(let name): try await api.taskLogs(name, exchange)
        }
    }
}

extension MonitorAPI {
    func taskList(_ exchange: Exchange) async throws -> Response {
        let tables = try await managerTables()
        let filters = try Filters(
            exchange.query,
            allowed: ["id", "label", "name", "node", "service", "desired-state", "_up-to-date", "runtime"])
        let selection = try TaskSelection(filters, tables, for: caller.rights)
        var sights = Sights(caller)
        return Reply.list(
            texts: try selection.tasks(in: tables).compactMap { task in
                let sight = sights.of(task, in: tables)
                return sight == .nothing ? nil : try json(task, tables, sight: sight)
            })
    }

    func taskInspect(_ name: String) async throws -> Response {
        let tables = try await managerTables()
        let task = try Lookup.task(name, in: tables)
        return Reply.json(text: try json(task, tables, sight: caller.rights.sight(of: tables.stack(of: task))))
    }
}

/// The filters of a task list. Service and node names are resolved once.
struct TaskSelection {
    private let filters: Filters
    private let rights: Rights
    private let services: [ServiceID]
    private let nodes: [NodeID]
    private let desired: [TaskState]
    private let wantsUpToDate: Bool?

    /// - Throws: ``Failure`` for an unknown service, node or state.
    init(_ filters: Filters, _ tables: ClusterTables, for rights: Rights) throws(Failure) {
        self.rights = rights
        self.filters = filters
        var services: [ServiceID] = []
        for name in filters["service"] { services.append(try Lookup.service(name, in: tables).id) }
        var nodes: [NodeID] = []
        for name in filters["node"] { nodes.append(try Lookup.node(name, in: tables).id) }
        var desired: [TaskState] = []
        for name in filters["desired-state"] {
            // `docker node ps` asks for `accepted` as well as `running`.
            desired.append(try TaskState(dockerName: name, default: .running, field: "filters.desired-state"))
        }
        wantsUpToDate = try filters.boolean("_up-to-date")
        self.services = services
        self.nodes = nodes
        self.desired = desired
    }

    func tasks(in tables: ClusterTables) -> [ClusterTask] {
        let labelled = labelledServices(in: tables)
        let isWanted = { (task: ClusterTask) -> Bool in
            (nodes.isEmpty || task.nodeID.map(nodes.contains) == true)
                && (desired.isEmpty || desired.contains(task.shownDesiredState)
                    // A job's task has the desired state `complete`, and is meant to run until then.
                    || desired.contains(task.desiredState) && !task.status.state.isTerminal)
                && filters.allowsID(task.id.description)
                && filters.allowsPrefix("name", of: task.name)
                && filters.allowsExact("runtime", "container")
                && labelled?.contains(task.serviceID) != false
                && wantsUpToDate.map { wanted in
                    wanted == tables.services[task.serviceID].map { tables.isUpToDate(task, of: $0) } ?? false
                } ?? true
        }
        return indexed(in: tables, labelled: labelled)?.filter(isWanted) ?? tables.tasks(where: isWanted)
    }

    /// The candidates that an index finds for one of the filters; nil if all tasks have to be read.
    private func indexed(in tables: ClusterTables, labelled: Set<ServiceID>?) -> [ClusterTask]? {
        if !services.isEmpty { return Set(services).sorted().flatMap { tables.tasks(of: $0) } }
        if !nodes.isEmpty { return Set(nodes).flatMap { tables.tasks(on: $0) }.sortedByID() }
        return labelled?.flatMap { tables.tasks(of: $0) }.sortedByID()
    }

    /// The services that match the label filter; nil if there is none.
    private func labelledServices(in tables: ClusterTables) -> Set<ServiceID>? {
        if filters["label"].isEmpty { return nil }
        return Set(
            tables.services.sorted.filter {
                !$0.isCommand && filters.allowsLabels("label", rights.shown($0.spec.labels))
            }.map(\.id))
    }
}
