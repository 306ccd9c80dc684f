import ClusterModel
import Glibc
import LinuxSystem
import Logging
import NodeExchange
import Primitives
import VolumeStore

extension ContainerTasks {
    /// The files that the task's binds lead to at present; nil for a missing one.
    func boundSources(of task: ClusterTask) async throws -> [FileIdentity?] {
        let paths = task.spec.container.mounts.compactMap(\.boundPath)
        if paths.isEmpty { return [] }
        return try await OwnThread.run("folders") {
            paths.map { path in
                var status = stat()
                guard stat(path, &status) == 0 else { return nil }
                return FileIdentity(device: UInt64(status.st_dev), inode: UInt64(status.st_ino))
            }
        }
    }

    /// Creates the folders that the managers have ordered, unless the task is bound to fail for another path.
    ///
    /// - Parameter layers: the image's, topmost first.
    func createFolders(of task: ClusterTask, layers: [String], imageUser: String) async throws {
        if task.createdFolders.isEmpty { return }
        let spec = task.spec
        let missing: [(path: String, target: String)] = try await OwnThread.run("folders") { [sockets] in
            for device in spec.container.host.devices { _ = try HostDevices.found(device) }
            var missing: [(path: String, target: String)] = []
            for mount in spec.container.mounts {
                guard case .bind(let path, _, false) = mount.source, !DockerFolder.isOne(path),
                    !File.exists(sockets.source(ofBind: path, isConfined: spec.isConfined))
                else { continue }
                guard task.createdFolders.contains(where: { $0.pathNames.starts(with: path.pathNames) }) else {
                    throw TaskFailure(missing: path, TaskFailure.bindRemedy(expectsFile: mount.expectsFile))
                }
                // The machine may have been restarted since it answered the managers.
                if FolderProbe.state(of: path, try FolderProbe.Disks()).isUnmounted {
                    throw TaskFailure(missing: path, "its disk in /etc/fstab is not mounted: mount it")
                }
                missing.append((path, mount.target))
            }
            return missing
        }
        let files = try await volumes.content.files(among: missing.map(\.target), in: layers)
        if let file = missing.first(where: { files.contains($0.target) }) {
            throw TaskFailure(missing: file.path, "\(file.target) is a file in the image: put that file on a node")
        }
        try await OwnThread.run("folders") {
            for (path, _) in missing { try Self.createFolder(path, isConfined: spec.isConfined) }
        }
        let user = spec.container.user.isEmpty ? imageUser : spec.container.user
        let written = missing.map(\.path).filter { path in
            spec.container.mounts.contains { $0.boundPath == path && !$0.readOnly }
        }
        if user.isEmpty || written.isEmpty { return }
        do {
            let owner = try await volumes.content.owner(named: user, in: layers)
            try await OwnThread.run("folders") {
                for path in written { try Self.give(path, to: owner, isConfined: spec.isConfined) }
            }
        } catch {
            // A share may refuse the change and still let the user write. An unknown user fails the start.
            log.warning("task \(task.name): cannot give its new folders to user \(user): \(error)")
        }
    }

    private static func give(_ path: String, to owner: (user: UInt32, group: UInt32), isConfined: Bool) throws {
        let folder =
            isConfined
            ? try AnchoredFolder(path: "/").openPathWithoutLinks(path)
            : try File.open(path.plainPath, File.pathOnly | O_NOFOLLOW)
        try AnchoredFolder(folder).open(".", O_RDONLY | O_DIRECTORY).changeOwner(user: owner.user, group: owner.group)
    }

    private static func createFolder(_ path: String, isConfined: Bool) throws {
        if isConfined { return try ConfinedBind.prepare(path, creates: true) }
        do {
            try File.createFolders(path)
            // A folder that a power cut takes back would not be created again.
            try File.synchronizeFolder(of: path)
        } catch { throw TaskFailure(missing: path, "cannot create it: \(error)") }
    }
}

extension TaskFailure {
    static func bindRemedy(expectsFile: Bool) -> String {
        "put it on a node that may run the task" + (expectsFile ? "" : ", with mkdir if it is a new folder")
    }

    fileprivate init(missing path: String, _ remedy: String) {
        self.init(Failure(.failedPrecondition, "bind source path does not exist: \(path): \(remedy)"), .bindMissing)
    }
}
