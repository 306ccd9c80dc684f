import AgentCore
public import ClusterModel
import ContainerFiles
import ContainerRuntime
import Glibc
import LinuxSystem
import Logging
import Primitives
import VolumeStore

/// Finds and frees what fills the disk. Nothing is measured while the disk has room.
extension ContainerTasks {
    /// The room that the containers' disk lacks for a new one; nil if it has enough.
    var missingRoom: DiskAmount? {
        guard let room = try? DiskRoom(at: runtime.folder) else { return nil }
        let missing = DiskAmount.missing(free: room.free, total: room.total)
        return missing.isZero ? nil : missing
    }

    /// Like ``missingRoom``, but nil while root can still write: the figures leave out its reserved blocks, and a
    /// preparation that has failed then had another reason. The root of a user namespace cannot use those blocks.
    func missingRoom(for task: ClusterTask) async -> DiskAmount? {
        guard let missing = missingRoom else { return nil }
        let hasUserNamespace: Bool =
            task.spec.container.userNamespace != .host && task.spec.userNamespaceObstacle == nil
        if missing.inodes > 0 || hasUserNamespace { return missing }
        let code = try? await OwnThread.run("disk-room") { [path = runtime.folder + ".room"] () -> Int32 in
            let file = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
            guard file >= 0 else { return errno }
            defer { close(file) }
            unlink(path)
            return posix_fallocate(file, 0, off_t(WorkerLimits.roomProbeBytes))
        }
        return code == ENOSPC || code == EDQUOT ? missing : nil
    }

    /// The writable layers and logs of tasks.
    func ownFiles(where isWanted: @Sendable (TaskRecord) -> Bool) async -> [TaskID: DiskAmount] {
        var found: [TaskID: DiskAmount] = [:]
        for other in records.all where isWanted(other) {
            let path = folder(of: other.task.id)
            found[other.task.id] = try? await OwnThread.run("task-size") { try Self.allocation(of: path) }
        }
        return found
    }

    /// On a full disk, removes the containers of the slot's ended tasks if that makes room, and waits for the deletion.
    func makeRoom(for id: TaskID) async {
        guard let missing = missingRoom, let task = records[id]?.task else { return }
        let ended = await ownFiles { other in
            other.task.serviceID == task.serviceID && other.task.slot == task.slot
                && (other.phase == .ended || other.phase == .removing)
        }
        for (former, files) in ended where files.exceeds(missing) {
            do {
                try await removeContainer(of: former)
                log.info("the container of ended task \(former) was removed: the disk is full")
            } catch { log.warning("cannot remove the container of ended task \(former) from the full disk: \(error)") }
        }
        // The collector may have begun a deletion too.
        let (ids, deadline) = (ended.keys.map(Self.containerID), Clock.now + WorkerLimits.discardTimeout)
        while ids.contains(where: runtime.isDeleting), Clock.now < deadline {
            do { try await Clock.sleep(for: WorkerLimits.diskPoll) } catch { return }
        }
    }

    /// - Returns: false if the disk stays full, or the preparation is cancelled.
    func awaitRoom() async -> Bool {
        let deadline = Clock.now + WorkerLimits.roomTimeout
        while missingRoom != nil {
            guard Clock.now < deadline, (try? await Clock.sleep(for: WorkerLimits.diskPoll)) != nil else {
                return false
            }
        }
        return true
    }

    /// Measures the running tasks' own files, the volumes and the data that is kept aside, on the file system of a folder.
    public func diskUsers(besides place: String) async -> [DiskUser] {
        let found = try? await OwnThread.run("disk-users") { [self] () -> [DiskUser] in
            let device = FileIdentity(path: place)?.device
            func isHere(_ path: String) -> Bool { FileIdentity(cached: path)?.device == device }
            var users: [DiskUser] = []
            func add(_ path: String, task: TaskID? = nil, name: String, isLive: Bool = false) {
                guard isHere(path), let size = try? Self.allocation(of: path) else { return }
                users.append(DiskUser(task: task, name: name, bytes: size.bytes, inodes: size.inodes, isLive: isLive))
            }
            var (binds, written) = (Set<String>(), Set<String>())
            for record in records.all {
                if record.isRunning { add(folder(of: record.task.id), task: record.task.id, name: record.task.name) }
                for mount in asOnThisNode(record.task).spec.container.mounts {
                    guard case .bind(let path, _, _) = mount.source else { continue }
                    binds.insert(path.plainPath)
                    if !mount.readOnly { written.insert(path.plainPath) }
                }
            }
            for name in (try? volumes.folders.names()) ?? [] {
                guard let labels = (try? volumes.folders.find(name))?.definition.labels else { continue }
                add(volumes.folders.data(name), name: name, isLive: labels[VolumeFolders.asideLabel] == nil)
            }
            for path in binds.sorted() {
                let parent = path.pathNames.dropLast().map { "/\($0)" }.joined()
                // Users are advised to delete these paths, so no link may lead there, and no task may use or write them.
                guard isHere(parent + "/"), Self.hasNoLinks(parent + "/"), let names = try? File.names(in: parent + "/")
                else { continue }
                for other in names.map({ "\(parent)/\($0)" }) where FolderRestore.isAside(other, of: path) {
                    let isBound =
                        binds.contains { $0.pathNames.starts(with: other.pathNames) }
                        || written.contains { other.pathNames.starts(with: $0.pathNames) }
                    if !isBound { add(other, name: other) }
                }
            }
            return users
        }
        return found ?? []
    }

    private static func hasNoLinks(_ path: String) -> Bool {
        guard let resolved = realpath(path, nil) else { return false }
        defer { free(resolved) }
        return String(cString: resolved).pathNames == path.pathNames
    }

    /// The blocks and inodes of a file or a tree. A missing one has none.
    private static func allocation(of path: String) throws -> DiskAmount {
        var status = stat()
        guard lstat(path, &status) == 0 else { return DiskAmount() }
        var total = DiskAmount()
        func count(_ status: stat) {
            total.bytes += UInt64(clamping: status.st_blocks) * 512
            total.inodes += 1
        }
        count(status)
        if status.st_mode & S_IFMT == S_IFDIR { try TreeSize.visit(below: path, count) }
        return total
    }
}
