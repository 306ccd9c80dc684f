import DockerSchema

/// Warns about services that wait for a node because their volumes are there. Once it is removed, they start elsewhere
/// with empty volumes.
enum RemovalNotice {
    /// Returns the warning; nil if no service is affected. Must be called before the node is removed.
    static func text(of node: String, _ engine: EngineClient) async throws -> String? {
        let filters = try EngineClient.filters([("desired-state", "running"), ("desired-state", "ready")])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        return text(
            try await engine.nodeName(node), tasks, try await engine.get(["services"], as: [Docker.Service].self))
    }

    static func text(_ node: String, _ tasks: [Docker.Task], _ services: [Docker.Service]) -> String? {
        // The daemon's message for a waiting task.
        let start = "its volumes are on node \(node), "
        let waiting = Set(tasks.filter { $0.Status.Err?.hasPrefix(start) == true }.compactMap(\.ServiceID))
        let names = services.filter { waiting.contains($0.ID) }.map { $0.Spec.Name ?? $0.ID }.sorted()
        if names.isEmpty { return nil }
        return "starting elsewhere with empty volumes, since theirs stay on \(node): \(names.joined(separator: ", "))"
    }
}
