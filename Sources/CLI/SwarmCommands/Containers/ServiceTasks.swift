import Deploying
import DockerSchema
package import SwarmClient

/// Handles service names given in place of a container name.
extension EngineClient {
    /// - Returns: the names of the running tasks, such as `web.2`, which container commands accept; nil if there is no
    ///   such service or this node cannot look it up.
    func runningTasks(ofService name: String) async -> [(name: String, node: String)]? {
        guard let service = try? await get(["services", name], as: Docker.Service.self), service.Spec.Name == name,
            let filters = try? EngineClient.filters([("service", service.ID), ("desired-state", "running")]),
            let tasks = try? await get(["tasks"], filters, as: [Docker.Task].self)
        else { return nil }
        let nodes = (try? await nodeNames()) ?? [:]
        return tasks.filter { $0.Status.State == "running" }
            .sorted { ($0.Slot ?? 0, $0.NodeID ?? "") < ($1.Slot ?? 0, $1.NodeID ?? "") }
            .map { ($0.place, $0.NodeID.map { nodes[$0] ?? $0 } ?? "") }
    }

    /// The only running task of the service with this name, unless a container has the name. Otherwise the name itself.
    func containerOrOnlyTask(_ name: ContainerName) async -> ContainerName {
        do {
            try await send("GET", name.path("json"))
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            if let tasks = await runningTasks(ofService: name.text), tasks.count == 1 {
                return ContainerName(tasks[0].name)
            }
        } catch {
            // The command's own request reports the error.
        }
        return name
    }

    /// Returns a message that suggests task names, or the command for services, if the missing container is a service; otherwise nil.
    package func tasks(insteadOf failure: CommandFailure, for command: any EngineCommand) async -> String? {
        guard let name = failure.missingContainer, let tasks = await runningTasks(ofService: name) else { return nil }
        // Tasks refuse these commands too.
        switch command {
        case is RestartCommand, is StartCommand:
            return "\(name) is a service: `swarmctl service update --force \(name)` replaces its tasks"
        case is RemoveCommand: return RemoveCommand.hint(forService: name)
        case is ContainerUpdateCommand: return "\(name) is a service: `swarmctl service update \(name)` changes it"
        default: break
        }
        guard !tasks.isEmpty else {
            return "\(name) is a service without running tasks: `swarmctl service ps \(name)` shows why"
        }
        let shown = tasks.prefix(WaitLimits.namedTasks).map { "\($0.name) on \($0.node)" }.joined(separator: ", ")
        let more = tasks.count - WaitLimits.namedTasks
        return "\(name) is a service: name one of its tasks: \(shown)" + (more > 0 ? " and \(more) more" : "")
    }
}
