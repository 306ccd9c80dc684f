import Access
import ClusterModel
import ClusterState
import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import ImageAPI
import Primitives

/// Applies the table of routes and roles. Every way into the API comes through here.
extension EngineAPI {
    /// Checks a request that this node answers.
    ///
    /// - Returns: the route, with the id of the checked object in place of its name, which could mean another object a
    ///   moment later.
    func authorize(_ route: Route, _ method: HTTPRequest.Method, _ path: [String]) async throws -> Route {
        if caller.isAdministrator { return route }
        guard let id = try await authorize(route.access, Self.text(method, path)), path.count > 1, id != path[1]
        else { return route }
        return try Route(method: method, path: [path[0], id] + path.dropFirst(2))
    }

    /// Checks a request before it is forwarded to another node, which checks it again.
    func authorize(
        forwarding method: HTTPRequest.Method, _ uri: String, body: [UInt8]?, to place: ContainerPlace
    ) async throws {
        if caller.isAdministrator { return }
        let path = try RequestTarget(uri).path
        let what = Self.text(method, path)
        _ = try await authorize(try Route(method: method, path: path).access, what, remote: place.standing)
        if let body {
            try containerAPI.check(try DockerJSON.decode(Docker.ExecCreate.self, from: body), in: place.standing.stack)
        }
    }

    /// Refuses a filter by the value of a hidden label, which would confirm guesses.
    func checkFilters(of query: Query) throws(Failure) {
        if caller.isAdministrator { return }
        for filter in Filters.labels(in: query) {
            let parts = filter.split(separator: "=", maxSplits: 1).map(String.init)
            guard parts.count == 2, HiddenLabels.isHidden(parts[0], parts[1]) else { continue }
            try requireAdministrator("a filter by the value of the label \(parts[0])")
        }
    }

    static func text(_ method: HTTPRequest.Method, _ path: [String]) -> String {
        "\(method.rawValue) /\(path.joined(separator: "/"))"
    }

    /// - Parameter remote: describes the request's container if that is on another node.
    /// - Returns: the id of the checked object, if it was looked up by a name.
    func authorize(
        _ access: RouteAccess, _ what: @autoclosure () -> String, remote: ContainerStanding? = nil
    ) async throws -> String? {
        if caller.isAdministrator { return nil }
        switch access {
        case .anyone, .view(.filtered): return nil
        case .admin:
            try requireAdministrator(what(), stack: remote?.stack)
            return nil
        case .view(let scope): return try await authorize(.outline, of: scope, what, remote)
        case .deploy(let scope): return try await authorize(.whole, of: scope, what, remote)
        }
    }

    private func authorize(
        _ sight: Sight, of scope: RouteAccess.Scope, _ what: () -> String, _ remote: ContainerStanding?
    ) async throws -> String? {
        func require(_ stack: String?, _ id: some CustomStringConvertible) throws -> String {
            try self.require(sight, of: stack, what())
            return id.description
        }
        switch scope {
        case .filtered: try requireDeployer(what())
        case .everything: try self.require(sight, of: nil, what())
        case .stack(let name): return try require(name, name)
        case .service(let name):
            let service = try Lookup.service(name, in: try await managerTables())
            return try require(service.spec.stack, service.id)
        case .task(let name):
            let tables = try await managerTables()
            let task = try Lookup.task(name, in: tables)
            return try require(tables.stack(of: task), task.id)
        case .secret(let name):
            let secret = try Secret.find(name, by: self, try await managerTables())
            return try require(secret.labels[ClusterTask.stackLabel], secret.id)
        case .config(let name):
            let config = try ClusterModel.Config.find(name, by: self, try await managerTables())
            return try require(config.labels[ClusterTask.stackLabel], config.id)
        case .container(let name): return try await authorize(sight, of: name, isEntered: false, what, remote)
        case .inside(let name): return try await authorize(sight, of: name, isEntered: true, what, remote)
        case .exec(let id):
            let exec = remote == nil ? try await containers.exec(id) : nil
            _ = try await authorize(sight, of: exec?.containerID ?? "", isEntered: true, what, remote)
            // An administrator's exec, which has not been started yet.
            if exec?.request.isPrivileged == true { try requireAdministrator("a privileged exec") }
        case .images(let names):
            try requireDeployer(what())
            for name in names { try await imageAPI.require(image: name, what()) }
        case .imageName(let name):
            try requireDeployer(what())
            if try await !imageAPI.isOwnUntaggedImage(name) { try await imageAPI.require(imageName: name, what()) }
        }
        return nil
    }

    private func authorize(
        _ sight: Sight, of container: String, isEntered: Bool, _ what: () -> String, _ remote: ContainerStanding?
    ) async throws -> String? {
        let local = remote == nil ? try await containers.container(container) : nil
        let standing = remote ?? ContainerStanding(local?.task)
        try require(sight, of: standing.stack, what())
        if isEntered, try await !mayEnter(standing.task) {
            throw refuse(
                what(), stack: standing.stack,
                reason:
                    "the task has rights that its stack's deployers could not give it: replace it with \(Remedy.restartService("SERVICE"))"
                    + ", which names the exceptions that it lacks")
        }
        // A container that is inspected by its task's id also shows the task's fields.
        return local?.task?.id.description == container ? nil : local?.id
    }

    private func mayEnter(_ task: ClusterTask?) async throws -> Bool {
        // The forwarding manager has decided: a worker knows no policies.
        if isForwarded { return true }
        let tables = try await managerTables()
        return task.map { Confinement.mayEnter($0, in: tables) } ?? false
    }
}
