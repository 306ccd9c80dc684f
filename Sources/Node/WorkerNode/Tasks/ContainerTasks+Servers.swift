package import AgentCore
package import ClusterModel
import ContainerRuntime
import DockerSchema
import Glibc
import ImageStore
package import LinuxSystem
import Primitives
import VolumeStore

/// Searches the machine's processes for other servers of the tasks' databases. A search that fails finds none.
extension ContainerTasks {
    package typealias Server = OutsideServer<FileIdentity>
    private static let projectLabel = "com.docker.compose.project"

    package func outsideServers() async -> [Server] {
        let plain = await plainMounts()
        var members: Set<Int32> = []
        for other in plain where other.spec.runsDatabaseServer {
            members.formUnion((try? await plainContainer(other.user.id)?.processes()) ?? [])
        }
        let (own, ids) = (Set(records.byContainer.keys), Set(plain.map(\.user.id)))
        let found = try? await OwnThread.run("servers") { [members] in
            try File.names(in: "/proc").compactMap { Int32($0) }.sorted().compactMap { pid -> Server? in
                let program = String(((try? File.readText("/proc/\(pid)/comm")) ?? "").dropLast())
                guard ContainerSpec.isServerProcess(program) || members.contains(pid),
                    let cgroups = try? File.readText("/proc/\(pid)/cgroup"),
                    var server = Server(program: program, cgroups: cgroups, tasks: own, plain: ids)
                else { return nil }
                let ours = plain.first { server.containers.contains($0.user.id) }
                let container =
                    ours.map { ("container \($0.user.name)", $0.spec.labels[Self.projectLabel] != nil) }
                    ?? server.containers.last.flatMap(Self.dockerContainer)
                (server.name, server.isOfCompose) = container ?? ("process \(program) (pid \(pid))", false)
                server.workingFolder = FileIdentity(cached: "/proc/\(pid)/cwd")
                server.writtenFiles = FileIdentity.written(by: pid, among: 0..<WorkerLimits.serverDescriptors)
                return server
            }
        }
        return found ?? []
    }

    /// Finds the first server that has the task's data, as its container sees it. Blocks if that is on a share that hangs.
    package func server(of task: ClusterTask, among servers: [Server]) async -> Server? {
        guard !servers.isEmpty, let pid = container(of: task.id)?.pid else { return nil }
        let ofImage = (try? await images.inspect(imageID(of: task.id)).config.environment) ?? []
        return try? await OwnThread.run("servers") {
            let folders = try task.spec.container.dataFolders(imageEnvironment: ofImage).map {
                SharedDescriptor(try AnchoredFolder(path: "/proc/\(pid)/root").openPath($0))
            }
            defer { withExtendedLifetime(folders) {} }
            var (paths, data, status) = (folders.map { "\($0.descriptor.path)/." }[...], Set<FileIdentity>(), stat())
            for _ in 0..<WorkerLimits.databaseEntries {
                guard let path = paths.popFirst(), lstat(path, &status) == 0 else { continue }
                data.insert(FileIdentity(device: UInt64(status.st_dev), inode: UInt64(status.st_ino)))
                guard status.st_mode & S_IFMT == S_IFDIR, paths.count < WorkerLimits.databaseEntries else { continue }
                paths += ((try? File.names(in: path)) ?? []).map { "\(path)/\($0)" }
            }
            return servers.first { $0.serves(data) }
        }
    }

    /// Reads a container's name and project from Docker's data folder, which an open file of its daemon shows.
    private static func dockerContainer(_ id: String) -> (name: String, isOfCompose: Bool)? {
        let (pid, known) = (Int32((try? File.readText("/run/docker.pid")) ?? "") ?? 0, "/volumes/metadata.db")
        var buffer = [UInt8](repeating: 0, count: Int(PATH_MAX))
        let files = (0..<WorkerLimits.serverDescriptors).map { number in
            let count = readlink("/proc/\(pid)/fd/\(number)", &buffer, buffer.count)
            return String(decoding: buffer.prefix(max(count, 0)), as: UTF8.self)
        }
        let folder = files.first { $0.hasSuffix(known) }?.dropLast(known.count) ?? "/var/lib/docker"
        guard let text = try? File.readText("\(folder)/containers/\(id)/config.v2.json"),
            let stored = try? DockerJSON.decode(JSONValue.self, from: text.utf8),
            case .string(let name)? = stored["Name"]
        else { return nil }
        return ("Docker's container \(name.dropFirst())", stored["Config"]?["Labels"]?[projectLabel] != nil)
    }
}
