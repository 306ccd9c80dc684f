package import Deploying
import DockerSchema
package import SwarmClient

/// A task that waits for its lost node keeps its last state, so commands count it as running. Pure.
enum LostTasks {
    /// - Parameters:
    ///   - nodes: the node ID of each task that counts as running.
    ///   - down: the host names of the nodes that are down, by ID.
    static func warning(on nodes: [String], down: [String: String]) -> String? {
        let names = nodes.compactMap { down[$0] }
        guard !names.isEmpty else { return nil }
        let tasks = names.count == 1 ? "1 task counts" : "\(names.count) tasks count"
        return "\(tasks) as running on a node that is down, and may serve no clients: "
            + Set(names).sorted().joined(separator: ", ")
    }
}

extension EngineClient {
    /// Host names by ID, for the report of a command's running tasks. Warns about those whose node is down.
    package func nodeNames(reporting running: [TaskFacts]) async throws -> [String: String] {
        var (names, down): ([String: String], [String: String]) = ([:], [:])
        for node in try await get(["nodes"], as: [Docker.Node].self) {
            names[node.ID] = node.Description?.Hostname ?? node.ID
            if node.Status.State == "down" { down[node.ID] = names[node.ID] }
        }
        if let warning = LostTasks.warning(on: running.compactMap(\.node), down: down) {
            output.warning("\(warning)")
        }
        return names
    }
}
