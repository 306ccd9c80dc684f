import ClusterModel
package import DockerSchema
package import StackClient
package import SwarmClient

extension Docker.ClusterVolume {
    /// `NODE/NAME`, as `volume rm` takes it.
    package var reference: String { "\(Node)/\(Name)" }
}

extension Docker.ClusterVolumeList {
    /// The volumes that a stack's file has declared for that stack alone, and that nothing else uses. External volumes,
    /// those with a name of their own, and those with a driver or its options are not among them.
    func own(ofStack stack: String, with services: [Docker.Service]) -> [Docker.ClusterVolume] {
        let names: [String] = services.compactMap(\.Spec.Name)
        let mounts: [Docker.Mount] = services.flatMap { $0.Spec.TaskTemplate?.ContainerSpec?.Mounts ?? [] }
        return sortedVolumes.filter { volume in
            let uses: [Docker.Mount] = mounts.filter { $0.names(volume.Name) }
            let isUsedByOthers: Bool =
                !volume.Services.allSatisfy(names.contains)
                || (volume.Users ?? []).contains { user in !names.contains { user.hasPrefix($0 + ".") } }
            return volume.Name.hasPrefix(stack + "_") && !uses.isEmpty && !volume.Services.isEmpty && !isUsedByOthers
                && uses.allSatisfy { $0.isPlainVolume(ofStack: stack) }
        }
    }
}

extension Docker.Mount {
    /// A template, such as `data-{{.Task.Slot}}`, counts for all names with its beginning.
    fileprivate func names(_ volume: String) -> Bool {
        guard mountType == "volume", let source = Source else { return false }
        return source == volume || source.contains("{{") && volume.hasPrefix(source.prefix { $0 != "{" })
    }

    fileprivate func isPlainVolume(ofStack stack: String) -> Bool {
        let driver: Docker.Driver? = VolumeOptions?.DriverConfig
        return VolumeOptions?.Labels?[ClusterTask.stackLabel] == stack && ["", "local"].contains(driver?.Name ?? "")
            && driver?.Options?.isEmpty != false
    }
}

extension EngineClient {
    /// The volumes that can be deleted together with a stack. Ask before its services are removed.
    package func ownVolumes(ofStack name: String, _ detail: VolumeDetail) async throws -> [Docker.ClusterVolume] {
        try await clusterVolumes(detail).own(ofStack: name, with: try await services(ofStack: name))
    }

    /// Has a node delete its volume. The node refuses if a container or a stopped service uses the volume.
    ///
    /// - Parameter node: a name or an ID.
    package func removeVolume(_ name: String, onNode node: String, force: Bool = false) async throws {
        let query: [(String, String)] = force ? [("force", "true")] : []
        _ = try await request(toNode: node) { try await send("DELETE", $0 + ["volumes", name], query) }
    }

    /// Runs a request below the path of one node, and names that node in its failure.
    package func request<Value>(toNode name: String, _ request: ([String]) async throws -> Value) async throws -> Value
    {
        let node: Docker.Node = try await get(["nodes", try await nodeName(name)])
        let host: String = node.Description?.Hostname ?? node.ID
        guard node.Status.State != "down" else {
            throw CommandFailure("node \(host) is down: try again when it is back")
        }
        do { return try await request(["nodes", node.ID]) } catch var failure as CommandFailure {
            failure.message = "node \(host): \(failure.message)"
            throw failure
        }
    }
}
