import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import Dockerfile
import FoundationEssentials
import StackClient
import SwarmClient

/// A Compose project's files, as a deployment would read them.
struct ComposeProject {
    var source: ProjectSource
    var plan: Result<StackPlan, CommandFailure>

    var name: String { source.name }
}

extension ComposeProject {
    /// Reads the files that the labels of its containers name.
    ///
    /// - Parameters:
    ///   - files: absolute paths that replace those of the labels, unless it is empty. So does `envFiles`.
    init(_ name: String, _ containers: [Docker.Container], files: [String], envFiles: [String], _ engine: EngineClient)
        async
    {
        let exists = { (path: String) in FileManager.default.fileExists(atPath: path) }
        source = ProjectSource(name, containers, files: files, envFiles: envFiles, exists: exists)
        do {
            if source.files.isEmpty || !source.files.allSatisfy(exists) {
                throw CommandFailure(
                    "cannot find \(source.files.first { !exists($0) } ?? "its files"). If they have moved, or a console "
                        + "such as Portainer keeps them, name copies with -c and --env-file")
            }
            // The profile of a tool that ran once may have others, such as a restore, which must not start by a change.
            try await source.findProfiles(of: Set(containers.filter(\.State.Running).map(\.service)), engine)
            if let files = try? await source.plan(engine) {
                plan = .success(files)
                return
            }
            // A running service may depend on one that has ended.
            try await source.findProfiles(of: Set(containers.map(\.service)), engine)
            plan = .success(try await source.plan(engine))
        } catch { plan = .failure(error as? CommandFailure ?? CommandFailure("\(error)")) }
    }
}

extension ProjectSource {
    /// Containers that Compose has not replaced keep the labels of an earlier command, so the newest one counts.
    init(
        _ name: String, _ containers: [Docker.Container], files: [String], envFiles: [String], exists: (String) -> Bool
    ) {
        let labels = containers.max { $0.Created < $1.Created }?.Config.Labels ?? [:]
        let folder = files.first.map(UnixPath.parent) ?? labels[ComposeLabels.folder] ?? "/"
        func paths(_ label: String) -> [String] {
            files.isEmpty ? (labels[label] ?? "").split(separator: ",").map { UnixPath.joined(folder, String($0)) } : []
        }
        self.init(
            name: name, folder: folder, files: files + paths(ComposeLabels.files),
            envFiles: envFiles.isEmpty ? paths(ComposeLabels.envFiles) : envFiles)
        // Compose reads the `.env` of the project's folder, and a deployment that of the first file's.
        let (usual, isBeside) = (UnixPath.joined(folder, ".env"), self.files.first.map(UnixPath.parent) == folder)
        if self.envFiles.isEmpty || self.envFiles == [usual] {
            self.envFiles = !isBeside && exists(usual) ? [usual] : []
        }
    }
}

extension Docker.ContainerSummary {
    /// Nil for the container of `docker compose run`, and for a task or container whose image Compose has built: only
    /// Compose's own containers have a number.
    var project: String? {
        Labels[ComposeLabels.number] == nil || Labels[ComposeLabels.oneOff] == "True"
            ? nil : Labels[ComposeLabels.project]
    }
}

extension Docker.Container {
    var name: String { String(Name.trimmingPrefix("/")) }
    var project: String { Config.Labels?[ComposeLabels.project] ?? "" }
    /// The service's key as the files have it.
    var service: String { Config.Labels?[ComposeLabels.service] ?? "" }
    var number: Int { Config.Labels?[ComposeLabels.number].flatMap { Int($0) } ?? 0 }
    /// The name of its service in this cluster.
    var serviceName: String { "\(project)_\(ServiceKeys.name(for: service))" }
    var networks: Set<String> { Set(NetworkSettings.Networks.keys.filter { PredefinedNetwork(rawValue: $0) == nil }) }
    /// Whether it runs, or a reboot would start it.
    var mayRun: Bool { State.Running || HostConfig.RestartPolicy?.Name == "always" }
    var volumes: Set<String> { Set(Mounts.filter { $0.mountType == "volume" }.compactMap(\.Name)) }
}

extension MigrationCluster {
    /// Returns the names of a container's anonymous volumes, by target.
    func anonymousVolumes(of container: Docker.Container) -> [String: String] {
        var names: [String: String] = [:]
        for mount in container.Mounts where mount.mountType == "volume" {
            guard let volume = machines[manager]?.volume(mount.Name ?? "") else { continue }
            // Docker has the label only since version 23, but has always given them names of 64 hexadecimal digits.
            if volume.Labels?[VolumeName.anonymousLabel] != nil
                || volume.Name.count == 64 && volume.Name.allSatisfy(\.isHexDigit)
            {
                names[mount.Destination.plainPath] = volume.Name
            }
        }
        return names
    }
}
