import DockerSchema
import Primitives

/// Warns about services that wait for a node because their volumes are there. Once it is removed, they start elsewhere
/// with empty volumes, or on a standby copy.
enum RemovalNotice {
    /// Returns the warning; nil if no service is affected. Must be called before the node is removed.
    static func text(of node: String, _ engine: EngineClient) async throws -> String? {
        let filters = try EngineClient.filters([("desired-state", "running"), ("desired-state", "ready")])
        let tasks = try await engine.get(["tasks"], filters, as: [Docker.Task].self)
        let name = try await engine.nodeName(node)
        var volumes = Docker.ClusterVolumeList()
        var doubt: String?
        do {
            volumes = try await engine.clusterVolumes(.stored, try EngineClient.filters([("node", name)]))
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            // An older daemon has no such list, and no standby copies.
        } catch {
            doubt = "cannot tell whether standby copies take over from \(name): \(error)"
        }
        let services = try await engine.get(["services"], as: [Docker.Service].self)
        let lines = [doubt, text(name, tasks, services, volumes)].compactMap { $0 }
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    /// - Parameter volumes: the node's own.
    static func text(
        _ node: String, _ tasks: [Docker.Task], _ services: [Docker.Service],
        _ volumes: Docker.ClusterVolumeList = .init(),
        now: Timestamp = LocalTime.now
    ) -> String? {
        var lines: [String] = []
        var covered: Set<String> = []
        for copy in volumes.Transfers where copy.Phase == .standby {
            guard let time = copy.DataTime else { continue }
            covered.formUnion(volumes.Volumes.filter { $0.TransferID == copy.ID }.flatMap(\.Services))
            lines.append(
                "the standby copy on \(copy.Target) takes over, with the data of \(LocalTime.text(time, now: now)): "
                    + copy.Volumes.joined(separator: ", "))
        }
        // The daemon's message for a waiting task.
        let start = "its volumes are on node \(node), "
        let waiting = Set(tasks.filter { $0.Status.Err?.hasPrefix(start) == true }.compactMap(\.ServiceID))
        let names = Set(services.filter { waiting.contains($0.ID) }.map { $0.Spec.Name ?? $0.ID }).subtracting(covered)
        if !names.isEmpty {
            lines.append(
                "starting elsewhere with empty volumes, since theirs stay on \(node): \(names.sorted().joined(separator: ", "))"
            )
        }
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }
}
