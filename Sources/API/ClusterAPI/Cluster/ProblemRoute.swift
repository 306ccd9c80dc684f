import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import LinuxSystem
import Primitives
import Problems

/// The routes of `swarmctl status`. An extension of Docker's API.
package enum ProblemRoute: SubjectRoute {
    case list
    case setDismissal(Bool)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path) {
        case (.get, ["swarm", "problems"]): self = .list
        case (.post, ["swarm", "dismissals"]): self = .setDismissal(true)
        case (.delete, ["swarm", "dismissals"]): self = .setDismissal(false)
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        guard case .setDismissal(let isDismissed) = self else {
            let since = try exchange.query["since"].map { try Query.timeOrAge($0, "since", now: api.cluster.now()) }
            return try Reply.json(try await api.problemList(since: since))
        }
        try await api.write { tables in
            guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
            let current = api.advice(in: tables)
            try stored.setDismissal(isDismissed, of: exchange.query["id"] ?? "", among: current)
            return stored == tables.cluster ? [] : [.update(.cluster(stored), bySpec: false)]
        }
        return Reply.empty(.noContent)
    }
}

extension ClusterAPI {
    fileprivate func advice(in tables: ClusterTables) -> [Advice] {
        Advice.all(in: tables, now: cluster.now(), hasSharedPassword: File.exists(Advice.sharedPasswordPath))
    }

    fileprivate func problemList(since: Timestamp?) async throws -> Docker.ProblemList {
        let membership = await cluster.membership()
        if let refusal = DockerTexts.refusal(of: membership) {
            let isManager = membership.isManager || membership.isSuspended
            guard caller.isAdministrator,
                membership.state == .locked || membership.state == .error && isManager
            else { throw refusal }
            var outage: Problem.Outage = membership.state == .locked ? .locked : .failed(membership.error)
            if membership.isSuspended { outage = .suspended(membership.error, membership.conditions) }
            return Docker.ProblemList(only: .unavailability(outage, of: membership.nodeID, name: membership.address))
        }
        let tables: ClusterTables
        do {
            tables = try await tablesWithTimeout()
        } catch let failure as Failure where failure.code == .unavailable {
            guard let applied = await cluster.appliedTables() else { throw failure }
            if let grant { try grant.check(applied.users[grant.user], at: cluster.now()) }
            let warnings = await cluster.membership().warnings
            var list = Docker.ProblemList(
                only: .lackOfLeader(in: applied, warnings: caller.isAdministrator ? warnings : []))
            if let since { list.addHistory(since: since, for: caller.rights, in: applied) }
            return list
        }
        if let grant { try grant.check(tables.users[grant.user], at: cluster.now()) }
        let managers = await cluster.managerHealth()
        let problems = ProblemSurvey.problems(in: tables, managers: managers, now: cluster.now())
        var list = Docker.ProblemList(Problems: problems.compactMap { $0.shown(to: caller.rights, in: tables) })
        if tables.cluster?.isDrill == true { list.Drill = true }
        let closed = tables.stacks.sorted.filter { $0.maintenance != nil && caller.rights.mayView($0.name) }
            .map { Docker.MaintenanceState($0.maintenance, of: $0.name, for: caller.rights) }
        if !closed.isEmpty { list.Maintenance = closed.sorted { $0.Stack < $1.Stack } }
        let stopped = tables.stacks.sorted.filter { $0.stoppedAt != nil && caller.rights.mayView($0.name) }
        if !stopped.isEmpty { list.Stopped = stopped.map(\.name).sorted() }
        list.Advice = advice(in: tables).filter { caller.rights.mayView($0.stack) }
            .map { Docker.ClusterAdvice($0, in: tables) }
        if let since { list.addHistory(since: since, for: caller.rights, in: tables) }
        return list
    }
}

extension ClusterAPI {
    /// The advice about a service's ports, as warnings for the client that creates or updates it.
    func openPortWarnings(for spec: ServiceSpec, in tables: ClusterTables) async -> [String] {
        if spec.ports.isEmpty { return [] }
        var nodes = tables.nodes.sorted
        // A script may have changed this node's firewall a moment ago, which its stored report does not show yet.
        let own = await cluster.membership().nodeID
        if let index = nodes.firstIndex(where: { $0.id == own }) {
            var routes = NodeRoutes()
            routes.unguardedPorts = await networks.unguardedPorts()
            routes.takenPorts = await networks.takenPorts(among: spec.ports)
            nodes[index].description?.routes = routes
        }
        let conflicts = PortConflict.all(of: spec, spec.ports, on: nodes, in: tables)
        return Advice.warnings(aboutPortsOf: spec, on: nodes, in: tables)
            + conflicts.compactMap { $0.warning(in: tables, namesOwners: caller.isAdministrator) }
    }
}
