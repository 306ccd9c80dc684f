import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Checks for parts of a plan that the cluster cannot apply, before anything is changed.
extension StackDeployment {
    /// - Throws: ``CommandFailure`` for an unsupported log option, unless the service already has it.
    func checkLogDrivers() throws {
        let faults = plan.services.compactMap { service -> String? in
            guard let fault = plan.logFaults[service.spec.name] else { return nil }
            let existing = objects.services.first { $0.Spec.Name == service.spec.name }
            let stored = existing?.Spec.TaskTemplate?.LogDriver.flatMap(LogDriver.init)
            return stored == service.spec.task.logDriver ? nil : fault.description
        }
        if !faults.isEmpty { throw CommandFailure(faults.joined(separator: "\n")) }
    }

    /// Rejects turning a plain directory volume into a network share or plugin volume, which would hide its data.
    ///
    /// - Throws: ``CommandFailure`` that says where the data is and how to migrate it.
    func checkVolumes() async throws {
        let moves = plan.volumeMoves.compactMap { move -> (move: VolumeMove, services: [String])? in
            let services = objects.services.filter { $0.Spec.TaskTemplate?.usesFolder(move.volume) == true }
            return services.isEmpty ? nil : (move, services.compactMap(\.Spec.Name).sorted())
        }
        guard !moves.isEmpty else { return }
        let root = try await engine.get(["info"], as: Docker.Info.self).DockerRootDir
        let names = try await engine.nodeNames()
        let tasks = try await engine.get(["tasks"], as: [Docker.Task].self)
        let faults = moves.map { move, services in
            let holders = Set(tasks.filter { $0.Spec.usesFolder(move.volume) }.compactMap(\.NodeID))
            return move.message(
                folder: "\(root)/volumes/\(move.volume)/_data", nodes: holders.map { names[$0] ?? $0 }.sorted(),
                services: services)
        }
        throw CommandFailure(faults.joined(separator: "\n"))
    }
}

extension Docker.TaskSpec {
    /// Whether its containers mount this volume as a plain directory of the node.
    fileprivate func usesFolder(_ volume: String) -> Bool {
        (ContainerSpec?.Mounts ?? []).contains { mount in
            let driver = mount.VolumeOptions?.DriverConfig
            return mount.mountType == "volume" && mount.Source == volume
                && VolumeDefinition(driver: driver?.Name ?? "", options: driver?.Options ?? [:]).isFolder
        }
    }
}
