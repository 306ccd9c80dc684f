import ArgumentParser
import ClusterModel
import Deploying
package import DockerSchema
package import Operations
import StackClient
package import SwarmClient

/// Handles service names given in place of a container name.
extension EngineClient {
    /// - Returns: the names of the running tasks, such as `web.2`, which container commands accept; nil if there is no
    ///   such service or this node cannot look it up.
    package func runningTasks(ofService name: String) async -> [(name: String, node: String)]? {
        guard let service = try? await get(["services", name], as: Docker.Service.self), service.Spec.Name == name,
            let filters = try? EngineClient.filters([("service", service.ID), ("desired-state", "running")]),
            let tasks = try? await get(["tasks"], filters, as: [Docker.Task].self)
        else { return nil }
        let nodes = (try? await nodeNames()) ?? [:]
        let running = tasks.filter { $0.Status.State == "running" }
        // A task is `starting` until it is healthy, which may take a command in it.
        let starting = tasks.filter { $0.Status.State == "starting" && $0.Status.ContainerStatus?.PID ?? 0 > 0 }
        return (running.isEmpty ? starting : running)
            .sorted { ($0.Slot ?? 0, $0.NodeID ?? "") < ($1.Slot ?? 0, $1.NodeID ?? "") }
            .map { ($0.place, $0.NodeID.map { nodes[$0] ?? $0 } ?? "") }
    }

    /// The container with this name, else the only running task of such a service, else the task with that
    /// `container_name`, else the name itself.
    package func containerOrOnlyTask(_ name: ContainerName) async throws -> ContainerName {
        do {
            try await send("GET", name.path("json"))
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            if let tasks = await runningTasks(ofService: name.text), tasks.count == 1 {
                return ContainerName(tasks[0].name)
            }
            do { return try await container(withContainerName: name) } catch let other as CommandFailure
                where other.cause == .noSuchContainer
            {
                return name
            }
        } catch {
            // The command's own request reports the error.
        }
        return name
    }

    /// Finds the task's container that a compose file gives this `container_name`. Only this request asks for that.
    package func container(withContainerName name: ContainerName) async throws -> ContainerName {
        let answer = try await send("GET", name.path("json"), headers: [(Docker.containerNamesHeader, "1")])
        return ContainerName(try DockerJSON.decode(Docker.Container.self, from: answer).Id)
    }

    /// Runs a request, and if the name means nothing else, repeats it for the task with that `container_name`.
    package func orContainerName<Value>(_ name: ContainerName, _ request: (ContainerName) async throws -> Value)
        async throws
        -> Value
    {
        do {
            return try await request(name)
        } catch let failure as CommandFailure where failure.missingContainer == name.text {
            return try await request(try await container(withContainerName: name))
        }
    }

    /// Returns a message that suggests task names, or the command for services, if the missing container is a service; otherwise nil.
    package func tasks(insteadOf failure: CommandFailure, for command: any EngineCommand) async -> String? {
        guard let name = failure.missingContainer, let tasks = await runningTasks(ofService: name) else { return nil }
        if let hint = type(of: command).hint(forService: name) { return hint }
        guard !tasks.isEmpty else {
            return "\(name) is a service without running tasks: `swarmctl service ps \(name)` shows why"
        }
        let shown = tasks.prefix(WaitLimits.namedTasks).map { "\($0.name) on \($0.node)" }.joined(separator: ", ")
        let more = tasks.count - WaitLimits.namedTasks
        return "\(name) is a service: name one of its tasks: \(shown)" + (more > 0 ? " and \(more) more" : "")
    }
}

extension EngineClient {
    /// The advice if the missing container of `logs`, `restart`, `start` or `stop` is a stack.
    func stackCommand(insteadOf failure: CommandFailure, verb: String) async -> String? {
        guard ["logs", "restart", "start", "stop"].contains(verb), let name = failure.missingContainer,
            (try? await services(ofStack: name))?.isEmpty == false
        else { return nil }
        return "\(name) is a stack: run `swarmctl stack \(verb) \(name)`"
    }

    /// Returns nil if there is no such service, or this node is not a manager.
    package func service(called name: String) async throws -> Docker.Service? {
        do {
            return try await get(["services", name])
        } catch let failure as CommandFailure where failure.httpStatus != nil {
            return nil
        }
    }
}
