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
import SourceSchema

/// Routes for the deployments of a stack.
package enum DeploymentRoute: SubjectRoute {
    case list(String), report(String)
    case cancel(String, id: String), retry(String, id: String)
    case plan(String, id: String), events(String, id: String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard path.count > 2, path[2] == "deployments" else { return nil }
        switch (method, path.count, path.last) {
        case (.get, 3, _): self = .list(path[1])
        case (.post, 3, _): self = .report(path[1])
        case (.post, 5, "cancel"): self = .cancel(path[1], id: path[3])
        case (.post, 5, "retry"): self = .retry(path[1], id: path[3])
        case (.post, 5, "plan"): self = .plan(path[1], id: path[3])
        case (.get, 5, "events"): self = .events(path[1], id: path[3])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .list(let name): try await api.deployments(ofStack: name, id: exchange.query["id"])
        case .report(let name): try await api.accept(try await exchange.body(DeploymentReport.self).value, of: name)
        case .cancel(let name, let id): try await api.cancelDeployment(id, ofStack: name)
        case .retry(let name, let id): try await api.retryDeployment(id, ofStack: name)
        case .plan(let name, let id): try await api.submitPlan(of: id, stack: name, exchange)
        case .events(let name, let id): try await api.events(ofDeployment: id, stack: name, exchange)
        }
    }
}

extension ClusterTables {
    /// - Throws: ``Failure`` `notFound`
    func deployment(_ id: String, ofStack name: String) throws(Failure) -> StoredDeployment {
        guard let deployment = DeploymentID(id).flatMap({ deployments[$0] }), deployment.stack == name else {
            throw Failure(.notFound, "stack \(name) has no deployment \(id)")
        }
        return deployment
    }
}

extension ClusterAPI {
    /// Newest first.
    fileprivate func deployments(ofStack name: String, id: String?) async throws -> Response {
        let tables = try await managerTables()
        let queue = DeploymentQueue(ofStack: name, in: tables)
        let found = queue.all.reversed().filter { $0.id.description.hasPrefix(id ?? "") }
        return try Reply.json(found.map { view(of: $0, in: queue, tables) })
    }

    fileprivate func accept(_ report: DeploymentReport, of stack: String) async throws -> Response {
        var claimed = try report.deployment(ofStack: stack, by: caller.author)
        (claimed.user, claimed.isOfAdministrator) = (caller.user, caller.isAdministrator)
        let seen = max(0, report.SeenEvents ?? 0)
        try await writeBesideLeader { tables in
            try DeploymentQueue(ofStack: stack, in: tables).accept(
                claimed, seenEvents: seen, followsRollback: report.FollowsRollback == true,
                continuing: report.ContinuesFrom, now: cluster.now())
        }
        let tables = try await managerTables()
        // The leader deletes the record of a stack without services as soon as it has succeeded.
        return try Reply.json(brief(tables.deployments[claimed.id] ?? claimed, in: tables, eventsAfter: seen))
    }

    fileprivate func events(ofDeployment id: String, stack: String, _ exchange: Exchange) async throws -> Response {
        guard let count = Int(exchange.query["after"] ?? "0"), count >= 0 else {
            throw Failure(.invalidArgument, "after: not a number of events")
        }
        return try Reply.json(
            try await progress(of: try await managerTables().deployment(id, ofStack: stack), after: count))
    }

    fileprivate func cancelDeployment(_ id: String, ofStack name: String) async throws -> Response {
        try await writeBesideLeader { tables in
            var deployment = try tables.deployment(id, ofStack: name)
            guard !deployment.isFinished else { throw Failure(.alreadyExists, "deployment \(id) has already ended") }
            deployment.cancel(by: caller.author.name, now: cluster.now())
            return [.update(deployment)]
        }
        return Reply.empty(.noContent)
    }

    /// Writes a deployment whose plan the leader may be executing. That may take until the end of the leader's burst.
    private func writeBesideLeader(_ change: (ClusterTables) throws -> [Change]) async throws {
        for attempt in 1...DeploymentLimits.transactionsPerBurst {
            do {
                // A name is taken if another deployment has got the turn meanwhile.
                try await write(picksName: true, change)
                return
            } catch let failure as Failure
                where failure.code == .conflict && attempt < DeploymentLimits.transactionsPerBurst
            {
                continue
            }
        }
    }

    /// Ends the deployments that no user watches or that run a hook, after a user has taken charge of the stack. The leader would
    /// otherwise continue them, or roll them back.
    ///
    /// - Parameter sparesBuilds: whether one that has not begun to change the stack goes on.
    func cancelUnattendedDeployments(ofStack name: String, sparesBuilds: Bool = false) async throws {
        try await writeBesideLeader { tables in
            tables.deployments(ofStack: name)
                .filter {
                    !$0.isFinished && ($0.rollsBack || $0.isExecuting)
                        && ($0.isOfCommit || $0.client != .attached || $0.events.last?.kind == .hookStarted)
                }
                .filter { !sparesBuilds || $0.phase != .preparing }
                .map { stored in
                    var deployment = stored
                    deployment.cancel(by: caller.author.name, now: cluster.now())
                    return Change.update(deployment)
                }
        }
    }

    private func view(of deployment: StoredDeployment, in queue: DeploymentQueue, _ tables: ClusterTables)
        -> DeploymentView
    {
        var view = DeploymentView(deployment, showsTexts: caller.rights.mayDeploy(deployment.stack))
        if deployment.turn == .queued { view.Ahead = queue.ahead(of: deployment).map(DeploymentView.Holder.init) }
        view.PartialRollback = deployment.partialRollback(in: tables)
        if !deployment.isFinished, let text = view.PartialRollback { view.Message?.append("\n" + text) }
        if case let names = queue.all.flatMap(\.withdrawnServices), !names.isEmpty { view.Withdrawn = names }
        view.Overtaken = queue.overtaken(deployment)
        view.CanRetry = queue.obstacle(toRetrying: deployment) == nil
        if case let names = queue.restoring(after: deployment, now: cluster.now()), !names.isEmpty {
            view.Restoring = names
        }
        return view
    }

    /// The view for a client that follows the deployment: the events after the first `count`, in place of all that follows
    /// from them.
    func brief(_ deployment: StoredDeployment, in tables: ClusterTables, eventsAfter count: Int) -> DeploymentView {
        var view = view(of: deployment, in: DeploymentQueue(ofStack: deployment.stack, in: tables), tables)
        (view.Steps, view.Warnings, view.Log) = ([], nil, nil)
        if deployment.phase == .rollingBack, deployment.client == .detached {
            view.Message = "the leader rolls it back, and \(Remedy.waitForStack(deployment.stack)) tells the outcome"
        }
        view.Events = deployment.events.enumerated().dropFirst(count).map { index, event in
            var event = event
            if let service = event.service.flatMap({ tables.services[$0] }),
                event.result == StoredDeployment.ServiceChange(event.subject, to: service.spec)
            {
                event.earliestVersion = service.meta.specVersion
            }
            return DeploymentEventView(event, number: index + 1)
        }
        return view
    }

    // MARK: The requests of a deployment
}
