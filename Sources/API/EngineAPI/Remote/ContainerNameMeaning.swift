import Access
import ClusterModel
import ClusterState
import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import MonitorAPI
import Primitives

/// The result of a request that names a task by the `container_name` of its compose file.
enum ContainerNameMeaning {
    case container(id: String)
    /// The whole answer, for a name that is the service's own too.
    case inspection([UInt8])

    /// The requests of `inspect`, `logs`, `exec` and `cp`.
    fileprivate static let actions = ["json", "logs", "exec", "archive"]
    /// As in Docker, a name such as `db` wins over an id that begins with it.
    fileprivate static let shortestID = 12
}

extension EngineAPI {
    /// - Parameter header: the value of `Docker.containerNamesHeader`.
    /// - Returns: nil if the name is no `container_name`, or that of a container too.
    /// - Throws: ``Failure`` `notFound`, after which clients look for other objects, with the name to use instead.
    func meaning(ofContainerName name: String, for action: String, header: String?) async throws
        -> ContainerNameMeaning?
    {
        let takesName = ContainerNameMeaning.actions.contains(action)
        guard header != "0" || !takesName, !isForwarded, let tables = await cluster.appliedTables() else { return nil }
        let lookup = ContainerNameLookup(name, for: caller, yieldsToKeys: header == nil, in: tables)
        if case .unknown = lookup { return nil }
        if let own = try? await containers.container(name),
            own.name == name || !own.id.hasPrefix(name) || name.count >= ContainerNameMeaning.shortestID
        {
            return nil
        }
        switch lookup {
        case .service(let service) where takesName:
            let full = service.spec.name
            guard let task = tables.shownTask(of: service), let container = task.status.container else {
                throw Failure(.notFound, "\(name) has no container now: \(Remedy.listTasks(full)) shows why")
            }
            guard action == "json", full == name else { return .container(id: container.containerID) }
            return try await inspection(of: service, task, container, tables)
        case .service(let service):
            let full = service.spec.name
            let advice =
                switch action {
                case "restart": "\(Remedy.restartService(full)) restarts it"
                case "stop" where service.spec.mode.kind == .replicated: "\(Remedy.scale(full, 0)) stops it"
                case "start" where service.spec.mode == .replicated(0): "\(Remedy.scale(full, 1)) starts it"
                default: "its task is \(tables.taskName(of: service))"
                }
            throw Failure(.notFound, "No such container: \(name) is the container_name of service \(full): \(advice)")
                .because(.noSuchContainer, subject: name)
        case .ambiguous(let services) where takesName:
            let names = services.map(tables.taskName).joined(separator: ", ")
            throw Failure(.notFound, "\(name) is a name of several services: use one of \(names)")
        case .untrusted(let service) where takesName:
            throw Failure(
                .notFound,
                "a deployer has chosen the container_name \(name), and it does not begin with its stack's name: "
                    + "use \(tables.taskName(of: service))")
        default: return nil
        }
    }

    /// `docker inspect SERVICE` takes the first answer, and asks for a container first, as `exec` and `logs` do. So the
    /// answer has the fields of both. Those of another node's container are as the managers know them.
    private func inspection(
        of service: Service, _ task: ClusterTask, _ container: ContainerStatus, _ tables: ClusterTables
    ) async throws -> ContainerNameMeaning? {
        var state = ContainerState(
            phase: task.status.state.isTerminal ? .exited : .running, pid: container.pid,
            exitCode: container.exitCode ?? 0)
        if container.health != .none { state.health = Docker.Health(Status: container.health.dockerName) }
        var known = ContainerDetails(
            id: container.containerID, name: task.name, created: task.meta.createdAt,
            definition: Docker.ContainerCreate(task, labels: task.spec.container.labels), state: state)
        (known.isTask, known.task) = (true, task)
        let text = try monitorAPI.json(
            service, tables, view: .docker, sight: caller.rights.sight(of: service.spec.stack))
        guard let details = shown((try? await containers.container(known.id)) ?? known) else { return nil }
        var answer = Docker.Container(details)
        answer.addServicePorts(of: details)
        guard case .object(let own) = try JSONValue(encoding: answer),
            case .object(let added) = try DockerJSON.decode(JSONValue.self, from: text)
        else { return nil }
        return .inspection(try Reply.line(JSONValue.object(own.merging(added) { own, _ in own })))
    }
}

extension ClusterTables {
    /// The task that serves, else one that is not healthy yet, else the last one that has run.
    fileprivate func shownTask(of service: Service) -> ClusterTask? {
        func rank(_ task: ClusterTask) -> (Int, Timestamp) {
            let isLive = task.desiredState < .shutdown && !task.status.state.isTerminal
            return (!isLive ? 0 : task.status.state == .running ? 2 : 1, task.meta.createdAt)
        }
        return tasks(of: service.id).filter { $0.status.container != nil && $0.status.state >= .starting }
            .max { rank($0) < rank($1) }
    }

    fileprivate func taskName(of service: Service) -> String {
        "\(service.spec.name).\(shownTask(of: service)?.slotName ?? "1")"
    }
}
