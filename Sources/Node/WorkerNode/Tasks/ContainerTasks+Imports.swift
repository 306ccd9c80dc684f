import ClusterModel
import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// Measures how far a known database server has come with its first import.
extension ContainerTasks {
    /// The node's paths of a database server's data mounts, if none of them has a file yet.
    func newDatabaseFolders(of spec: ContainerSpec, in configuration: ContainerConfiguration) async -> [String] {
        guard spec.runsDatabaseServer else { return [] }
        let folders: [String] = configuration.mounts.compactMap { mount -> String? in
            guard !mount.isReadOnly, spec.hasDatabaseFiles(at: mount.target) else { return nil }
            return switch mount.kind {
            case .bind(let source, _, _): source
            case .part(let folder, let path): "\(folder)/\(path)"
            case .tmpfs, .image: nil
            }
        }
        if folders.isEmpty { return [] }
        return await hasFiles(in: folders) ? [] : folders
    }

    /// Empty folders and hidden files do not count: an entry point creates such before it checks its variables.
    func hasFiles(in folders: [String]) async -> Bool {
        let found: Bool? = try? await OwnThread.run("imports") {
            var paths: ArraySlice<String> = folders.map { "\($0)/." }[...]
            var status = stat()
            for _ in 0..<WorkerLimits.databaseEntries {
                guard let path = paths.popFirst() else { return false }
                guard lstat(path, &status) == 0 else { continue }
                guard status.st_mode & S_IFMT == S_IFDIR else { return true }
                paths += ((try? File.names(in: path)) ?? []).filter { !$0.hasPrefix(".") }.map { "\(path)/\($0)" }
            }
            return true
        }
        return found ?? true
    }

    /// Whether the entry point has replaced itself with the server. The server of an import is another process.
    func hasBecomeServer(_ task: ClusterTask) -> Bool {
        guard let pid = container(of: task.id)?.pid else { return false }
        var program: String = "\(pid)"
        if task.spec.container.initProcess {
            let children: String = (try? File.readText("/proc/\(pid)/task/\(pid)/children")) ?? ""
            program = String(children.prefix { $0 != " " })
        }
        return ContainerSpec.isServerProcess(String(((try? File.readText("/proc/\(program)/comm")) ?? "").dropLast()))
    }
}
