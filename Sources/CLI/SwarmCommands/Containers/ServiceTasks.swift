import DockerSchema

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
            .map { (TaskListing.place($0), $0.NodeID.map { nodes[$0] ?? $0 } ?? "") }
    }

    /// Returns a message that suggests task names if the missing container is a service; otherwise nil.
    func tasks(insteadOf failure: CommandFailure) async -> String? {
        guard let start = failure.message.firstRange(of: "No such container: ")?.upperBound else { return nil }
        let name = String(failure.message[start...].prefix { !$0.isWhitespace })
        guard let tasks = await runningTasks(ofService: name) else { return nil }
        guard !tasks.isEmpty else {
            return "\(name) is a service without running tasks: `swarmctl service ps \(name)` shows why"
        }
        let shown = tasks.prefix(CommandLimits.namedTasks).map { "\($0.name) on \($0.node)" }.joined(separator: ", ")
        let more = tasks.count - CommandLimits.namedTasks
        return "\(name) is a service: name one of its tasks: \(shown)" + (more > 0 ? " and \(more) more" : "")
    }
}
