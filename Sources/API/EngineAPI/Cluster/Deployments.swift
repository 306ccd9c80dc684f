import Access
import ClusterModel
import ClusterState
import DockerSchema
import HTTPTypes
import HummingbirdCore
import Orchestration
import Primitives
import SourceSchema

/// Routes for the deployments of a stack.
enum DeploymentRoute: SubjectRoute {
    case list(String), report(String)
    case cancel(String, id: String)

    init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard path.count > 2, path[2] == "deployments" else { return nil }
        switch (method, path.count, path.last) {
        case (.get, 3, _): self = .list(path[1])
        case (.post, 3, _): self = .report(path[1])
        case (.post, 5, "cancel"): self = .cancel(path[1], id: path[3])
        default: return nil
        }
    }

    func answer(_ exchange: Exchange, by api: EngineAPI) async throws -> Response {
        switch self {
        case .list(let name): try await api.deployments(ofStack: name, id: exchange.query["id"])
        case .report(let name): try await api.accept(try await exchange.body(DeploymentReport.self).value, of: name)
        case .cancel(let name, let id): try await api.cancelDeployment(id, ofStack: name)
        }
    }
}

extension EngineAPI {
    /// Newest first.
    fileprivate func deployments(ofStack name: String, id: String?) async throws -> Response {
        let tables = try await managerTables()
        if let refusal = StoredFeature.refusal(of: [.deployment], in: tables) { throw refusal }
        let queue = DeploymentQueue(ofStack: name, in: tables)
        let found = queue.all.reversed().filter { $0.id.description.hasPrefix(id ?? "") }
        return try Reply.json(found.map { view(of: $0, in: queue) })
    }

    fileprivate func accept(_ report: DeploymentReport, of stack: String) async throws -> Response {
        var claimed = try report.deployment(ofStack: stack, by: caller.author)
        (claimed.user, claimed.isOfAdministrator) = (caller.user, caller.isAdministrator)
        // A name is taken if another deployment has got the turn meanwhile.
        try await write(picksName: true) { tables in
            if let refusal = StoredFeature.refusal(of: [.deployment], in: tables) { throw refusal }
            return try DeploymentQueue(ofStack: stack, in: tables).accept(claimed, now: cluster.now())
        }
        let tables = try await managerTables()
        // The leader deletes the record of a stack without services as soon as it has succeeded.
        var answer = view(
            of: tables.deployments[claimed.id] ?? claimed, in: DeploymentQueue(ofStack: stack, in: tables))
        (answer.Steps, answer.Warnings, answer.Log) = ([], nil, nil)
        return try Reply.json(answer)
    }

    fileprivate func cancelDeployment(_ id: String, ofStack name: String) async throws -> Response {
        try await write { tables in
            guard var deployment = DeploymentID(id).flatMap({ tables.deployments[$0] }), deployment.stack == name else {
                throw Failure(.notFound, "stack \(name) has no deployment \(id)")
            }
            guard !deployment.isFinished else { throw Failure(.alreadyExists, "deployment \(id) has already ended") }
            deployment.cancel(by: caller.author.name, now: cluster.now())
            return [.update(deployment)]
        }
        return Reply.empty(.noContent)
    }

    /// Ends the deployments that no user watches, after a user has taken charge of the stack. The leader would
    /// otherwise roll them back.
    func cancelUnattendedDeployments(ofStack name: String) async throws {
        try await write { tables in
            tables.deployments(ofStack: name)
                .filter { !$0.isFinished && $0.rollsBack && ($0.isOfCommit || $0.client != .attached) }.map { stored in
                    var deployment = stored
                    deployment.cancel(by: caller.author.name, now: cluster.now())
                    return Change.update(deployment)
                }
        }
    }

    private func view(of deployment: StoredDeployment, in queue: DeploymentQueue) -> DeploymentView {
        var view = DeploymentView(deployment, showsTexts: caller.rights.mayDeploy(deployment.stack))
        if deployment.turn == .queued { view.Ahead = queue.ahead(of: deployment).map(DeploymentView.Holder.init) }
        view.Overtaken = queue.overtaken(deployment)
        return view
    }

    // MARK: The requests of a deployment

    /// A copy for one request, which may belong to a deployment.
    func serving(_ request: Request) -> EngineAPI {
        var copy = self
        copy.deploymentID = HTTPField.Name(DeploymentReport.header).flatMap { request.headers[$0] }
        return copy
    }

    /// The deployment that the request belongs to.
    ///
    /// - Throws: ``Failure`` if it is unknown, or another user's.
    func ownDeployment(in tables: ClusterTables) throws(Failure) -> StoredDeployment? {
        guard let deploymentID else { return nil }
        guard let deployment = DeploymentID(deploymentID).flatMap({ tables.deployments[$0] }) else {
            throw Failure(.failedPrecondition, "the cluster does not know this deployment: deploy again")
        }
        try deployment.checkOwner(stack: deployment.stack, author: caller.author)
        return deployment
    }

    /// The changes of deployments that go with the request's changes of services; see `DeploymentQueue.fence`.
    func fence(_ changes: [Change], in tables: ClusterTables) throws(Failure) -> [Change] {
        let writesService = changes.contains { change in
            switch change {
            case .create(.service), .update(.service, _), .delete(.service, _): true
            default: false
            }
        }
        guard writesService, let deployment = try ownDeployment(in: tables) else { return [] }
        let queue = DeploymentQueue(ofStack: deployment.stack, in: tables)
        return try admitted(try queue.fence(changes, of: deployment, now: cluster.now()), in: tables)
    }
}
