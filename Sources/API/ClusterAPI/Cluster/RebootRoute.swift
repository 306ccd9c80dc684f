import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import LoopCore
import Orchestration
import Placing
import Primitives
import Problems

/// The effects of a node's reboot on the services. An extension of Docker's API, which changes nothing.
package enum RebootRoute: SubjectRoute {
    case outlook

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .get, path == ["swarm", "reboot"] else { return nil }
        self = .outlook
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        let tables = try await api.managerTables()
        let node = try Lookup.node(try exchange.query.required("node"), in: tables)
        return try Reply.json(Self.outlooks(of: node, tables, now: api.cluster.now()))
    }

    private static func outlooks(of node: ClusterModel.Node, _ tables: ClusterTables, now: Timestamp) -> [RebootOutlook]
    {
        var handover = ShutdownHandover(of: node, tables, now: now)
        let statuses = ServiceStatuses(tables)
        return tables.services.sorted.filter { !$0.spec.mode.isJob && !$0.isAsleep && !tables.isStopped($0) }.map {
            service in
            let serving = tables.tasks(of: service.id, desiring: .running).filter(tables.isUp)
            let desired = statuses.status(of: service, expectsFinished: false).DesiredTasks
            var outlook = RebootOutlook(
                Service: service.spec.name, ServingTasks: serving.count, DesiredTasks: Int(clamping: desired))
            guard let task = serving.first(where: { $0.nodeID == node.id }) else { return outlook }
            let isOnlyHere = serving.allSatisfy { $0.nodeID == node.id }
            let needsFiles = isOnlyHere && handover.needsPaths(task, of: service)
            if handover.canReplace(task), !needsFiles {
                outlook.NeedsRebalance = serving.count > 1 && service.update?.state != .paused
            } else if isOnlyHere {
                let hasData = tables.volumeTie(of: service) == .firm || !task.spec.writtenStores.isEmpty
                var outage = RebootOutlook.Outage.down
                if handover.fitsElsewhere(task), !service.spec.statesDisconnect {
                    outage = service.spec.standbyInterval != nil ? .takeover : hasData ? .down : .restart
                }
                if needsFiles, outage == .restart { outage = .files }
                outlook.Effect = outage.rawValue
            }
            return outlook
        }.sorted { $0.Service < $1.Service }
    }
}
