import AgentCore
import ClusterModel
import ContainerRuntime
import DockerSchema
import Glibc
import ImageStore
import LinuxSystem
import Primitives

/// Searches the machine's processes for other servers of the tasks' databases. A search that fails finds none.
extension ContainerTasks {
    func outsideServers() async -> [OutsideServer<FileIdentity>] {
        let plain = await plainMounts()
        var members: Set<Int32> = []
        for other in plain where other.spec.runsDatabaseServer {
            members.formUnion((try? await plainContainer(other.user.id)?.processes()) ?? [])
        }
        let (own, ids) = (Set(records.byContainer.keys), Set(plain.map(\.user.id)))
        let found = try? await OwnThread.run("servers") { [members] in
            try File.names(in: "/proc").compactMap { Int32($0) }.sorted().compactMap {
                pid -> OutsideServer<FileIdentity>? in
                let program = String(((try? File.readText("/proc/\(pid)/comm")) ?? "").dropLast())
                guard ContainerSpec.isServerProcess(program) || members.contains(pid),
                    let cgroups = try? File.readText("/proc/\(pid)/cgroup"),
                    var server = OutsideServer<FileIdentity>(program: program, cgroups: cgroups, tasks: own, plain: ids)
                else { return nil }
                let name = plain.first { server.containers.contains($0.user.id) }.map { "container \($0.user.name)" }
                server.name =
                    name ?? server.containers.last.flatMap(Self.dockerName) ?? "process \(program) (pid \(pid))"
                server.workingFolder = FileIdentity(cached: "/proc/\(pid)/cwd")
                server.writtenFiles = FileIdentity.written(by: pid, among: 0..<WorkerLimits.serverDescriptors)
                return server
            }
        }
        return found ?? []
    }

    /// Names the first server that has the task's data, as its container sees it. Blocks if that is on a share that hangs.
    func server(of task: ClusterTask, among servers: [OutsideServer<FileIdentity>]) async -> String? {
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
            return servers.first { $0.serves(data) }?.name
        }
    }

    private static func dockerName(of id: String) -> String? {
        struct Stored: Decodable {
            var name: String

            private enum CodingKeys: String, CodingKey { case name = "Name" }
        }
        let text = (try? File.readText("/var/lib/docker/containers/\(id)/config.v2.json")) ?? ""
        return (try? DockerJSON.decode(Stored.self, from: text.utf8)).map {
            "Docker's container \($0.name.dropFirst())"
        }
    }
}
