import ClusterModel
import Glibc
import LinuxSystem
import Logging
import Primitives
import Synchronization
import TreeSync
import VolumeStore

/// Answers the managers' ``BindSurvey``. Each source has a thread, because a disk may hang or have millions of files. A
/// reading that outlasts its question goes on, and answers the next one.
final class BindProbe: Sendable {
    private static let timeout = Duration.seconds(3)
    private static let pollInterval = Duration.milliseconds(5)
    private static let namedMountPoints = 32
    private static let projectLabel = "com.docker.compose.project.working_dir"
    static let shares: Set = [
        "9p", "afs", "ceph", "cifs", "fuse.ceph-fuse", "fuse.glusterfs", "fuse.juicefs", "fuse.rclone", "fuse.s3fs",
        "fuse.sshfs", "lustre", "nfs", "nfs4", "smb3",
    ]

    private final class Reading: Sendable {
        let found = Mutex<BoundSource?>(nil)
        let isDone = Atomic(false)
    }

    private let tasks: ContainerTasks
    private let stateFolder: String
    private let readings = Mutex<[BoundSource: Reading]>([:])

    init(_ tasks: ContainerTasks, stateFolder: String) { (self.tasks, self.stateFolder) = (tasks, stateFolder) }

    func answer(_ question: BindSurvey) async throws -> BindSurvey {
        var answer = BindSurvey()
        answer.containers = await tasks.plainMounts().compactMap(surveyed).sorted { $0.name < $1.name }
        if question.sources.isEmpty { return answer }
        let mounts = try MountInfo.ofProcess("self")
        let own = try question.sources.map { try reading(of: $0, mounts: mounts) }
        let deadline = Clock.now + Self.timeout
        while Clock.now < deadline, !own.allSatisfy({ $0.isDone.load(ordering: .acquiring) }) {
            try await Clock.sleep(for: Self.pollInterval)
        }
        readings.withLock { all in all = all.filter { !$0.value.isDone.load(ordering: .acquiring) } }
        answer.sources = own.compactMap { reading in reading.found.withLock { $0 } }
        return answer
    }

    /// Nil for a container that is removed at its end, and leaves no files.
    private func surveyed(_ plain: PlainMounts) -> SurveyedContainer? {
        var container = SurveyedContainer()
        (container.name, container.project) = (plain.user.name, plain.spec.labels[Self.projectLabel] ?? "")
        for mount in plain.spec.mounts {
            guard let path = mount.boundPath?.plainPath else { continue }
            if mount.readOnly { container.readOnly.append(path) } else { container.written.append(path) }
            if !mount.readOnly, plain.spec.hasDatabaseFiles(at: mount.target) { container.databases.append(path) }
        }
        container.isRemovedAtEnd = plain.isRemovedAtEnd
        if plain.isRemovedAtEnd { return container.written.isEmpty ? nil : container }
        // Compose passes an anonymous volume on by its name, so only the catalog tells.
        let claims = tasks.volumes.claims[plain.user.id]?.claims ?? []
        container.written += claims.filter { $0.mount == nil && tasks.volumes.catalog[$0.volume] == nil }.map(\.volume)
        return container
    }

    private func reading(of question: BoundSource, mounts: [MountInfo]) throws -> Reading {
        try readings.withLock { all in
            if let running = all[question] { return running }
            let reading = Reading()
            try SystemThread.start(name: "binds") { [self] in
                do {
                    try examine(question, mounts: mounts) { source in reading.found.withLock { $0 = source } }
                } catch { tasks.log.debug("cannot examine \(question.name) for the recovery kit: \(error)") }
                reading.isDone.store(true, ordering: .releasing)
            }
            all[question] = reading
            return reading
        }
    }

    /// Reports the kind before it measures a folder.
    private func examine(_ question: BoundSource, mounts: [MountInfo], report: (BoundSource) -> Void) throws {
        var source = question
        let isVolume = !source.name.hasPrefix("/")
        let path = isVolume ? tasks.volumes.folders.data(source.name) : source.name
        if isVolume {
            source.kind = try File.exists(path) && !File.names(in: path).isEmpty ? .folder : .missing
        } else {
            let shares = mounts.filter { Self.shares.contains($0.fileSystem) }.map(\.mountPoint)
            source.kind = try kind(of: path, shares: shares)
        }
        guard source.kind == .folder || source.kind == .file else { return report(source) }
        source.anchorDepth = Self.anchorDepth(of: path)
        let real = resolved(path)
        source.mountPoints = Set(mounts.map(\.mountPoint).filter { $0.hasPrefix(real + "/") }).sorted()
            .prefix(Self.namedMountPoints).map { source.name + $0.dropFirst(real.count) }
        report(source)
        guard source.bytes == nil, source.kind == .file || source.limitBytes > 0 else { return }
        var bytes: UInt64 = 0
        try question.walk(at: path) { entry in
            bytes += min(entry.storedBytes, KitScope.automaticBytes + 1)
            return bytes <= question.limitBytes
        }
        source.bytes = source.kind == .file ? bytes : min(bytes, source.limitBytes + 1)
        report(source)
    }

    private func resolved(_ name: String) -> String {
        guard let real = realpath(name, nil) else { return name }
        defer { free(real) }
        return String(cString: real)
    }

    private func kind(of path: String, shares: [String]) throws -> BoundSource.Kind {
        func isInside(_ inner: String, _ outer: String) -> Bool { inner.pathNames.starts(with: outer.pathNames) }
        // A machine whose root is a share has its volumes there too.
        if shares.contains(where: { $0 != "/" && isInside(path, $0) }) { return .share }
        var status = stat()
        guard stat(path, &status) == 0 else {
            if errno == ENOENT || errno == ENOTDIR { return .missing }
            throw Errno.current
        }
        let (real, own) = (resolved(path), resolved(stateFolder))
        if shares.contains(where: { $0 != "/" && isInside(real, $0) }) { return .share }
        // A manager's folder has the kit's key.
        if isInside(real, own) || isInside(own, real)
            || ["/dev", "/proc", "/sys"].contains(where: { isInside(real, $0) })
        {
            return .special
        }
        return status.st_mode & S_IFMT == S_IFDIR ? .folder : status.st_mode & S_IFMT == S_IFREG ? .file : .special
    }

    private static func anchorDepth(of path: String) -> UInt32 {
        var (prefix, depth, last) = ("", 0, stat())
        for (index, name) in path.pathNames.enumerated() {
            prefix += "/" + name
            var status = stat()
            guard lstat(prefix, &status) == 0 else { break }
            let type = status.st_mode & S_IFMT
            if type == S_IFLNK || type == S_IFDIR && status.st_dev != last.st_dev { depth = index + 1 }
            _ = stat(prefix, &last)
        }
        return UInt32(depth)
    }
}
