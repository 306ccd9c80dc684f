import ClusterModel
import LinuxSystem
import Primitives
import Synchronization
import TreeSync
import VolumeStore

/// Detects the first write of each task to each of its binds, after which the managers keep the task with that folder.
///
/// A container has a mount of its own for a bind, and the kernel reports the writes through it. That costs the same for
/// a folder of any size, and nothing after the first write. For a time without such a watch, a limited number of files
/// is examined instead.
final class BindWrites: Sendable {
    /// How soon the watch's thread ends after the node has left its cluster.
    private static let idleMilliseconds: Int32 = 600_000
    /// The entries of a folder that are examined for a time without a watch.
    private static let examinedEntriesMax: Int = 10_000

    private struct Bind: Sendable {
        let target: String
        let source: String
        /// The IDs of its mount and of those below it, except for network file systems.
        let mounts: Set<Int>
        var isWatched: Bool = false
        var isWritten: Bool = false
    }

    private struct Writer: Sendable {
        var binds: [Bind]
        let since: Timestamp
        let news: (stream: AsyncStream<[String]>, continuation: AsyncStream<[String]>.Continuation)

        var writtenTargets: [String] { binds.filter(\.isWritten).map(\.target) }

        mutating func noteWrites(where isWritten: (Bind) -> Bool) {
            for index in binds.indices where !binds[index].isWritten && isWritten(binds[index]) {
                binds[index].isWritten = true
                news.continuation.yield(writtenTargets)
            }
        }
    }

    /// Its lock also serializes the reading of the kernel's queue, so that a task's end misses no write.
    private let writers: Mutex<[TaskID: Writer]> = Mutex([:])
    private let watch: Mutex<WriteWatch?> = Mutex(nil)

    /// Watches the binds of a container. Blocks on the disk.
    ///
    /// - Parameter startedAt: nil if its program has yet to start.
    func begin(_ task: TaskID, pid: Int32, mounts: [Mount], startedAt: Timestamp?) throws {
        let root = "/proc/\(pid)/root"
        let table = try MountInfo.ofProcess("\(pid)")
        let ids: [Int?] = mounts.map { try? OpenFile(AnchoredFolder(path: root).openPath($0.target)).mountID }
        let tops = table.filter { ids.contains($0.id) }
        var binds: [Bind] = []
        var points: [[String]] = []
        for (mount, id) in zip(mounts, ids) {
            guard !mount.readOnly, let source = mount.dataPath else { continue }
            // The container sees the file system inside a disk image, and not the one that holds the image.
            if mount.boundPath == nil, Self.isOnShare(source) { continue }
            let own = table.filter { entry in
                let above = tops.filter { entry.mountPoint.pathNames.starts(with: $0.mountPoint.pathNames) }
                let nearest = above.max { $0.mountPoint.count < $1.mountPoint.count }
                return nearest != nil && nearest?.id == id && !BindProbe.shares.contains(entry.fileSystem)
            }
            guard own.contains(where: { $0.id == id }) else { continue }
            binds.append(Bind(target: mount.target.plainPath, source: source, mounts: Set(own.map(\.id))))
            points.append(own.map(\.mountPoint))
        }
        if binds.isEmpty { return }
        // The kernel refuses the watch in a user namespace.
        let watch = try? startedWatch()
        writers.withLock { writers in
            for index in binds.indices {
                binds[index].isWatched = points[index].allSatisfy { point in
                    (try? watch?.add(mountOf: AnchoredFolder(path: root).openPath(point))) != nil
                }
            }
            writers[task] = Writer(binds: binds, since: startedAt ?? Clock.wallTime, news: AsyncStream.makeStream())
        }
        if startedAt != nil { try SystemThread.start(name: "binds") { [self] in examine(task) { _ in true } } }
    }

    /// Yields the written targets whenever there is one more; nil if the task has no such bind.
    func news(of task: TaskID) -> AsyncStream<[String]>? { writers.withLock { $0[task]?.news.stream } }

    /// The written targets of a container that has exited. Blocks on the disk.
    func finalTargets(of task: TaskID) -> [String] {
        takeWrites()
        examine(task) { !$0.isWatched }
        return writers.withLock { $0[task]?.writtenTargets ?? [] }
    }

    func forget(_ task: TaskID) { writers.withLock { $0.removeValue(forKey: task) }?.news.continuation.finish() }

    private func startedWatch() throws -> WriteWatch {
        try watch.withLock { watch in
            if let watch { return watch }
            let created = try WriteWatch()
            try SystemThread.start(name: "writes") { [weak self] in
                while self != nil {
                    if created.awaitWrite(milliseconds: Self.idleMilliseconds) { self?.takeWrites() }
                }
            }
            watch = created
            return created
        }
    }

    private func takeWrites() {
        guard let watch = watch.withLock({ $0 }) else { return }
        writers.withLock { writers in
            let mounts = watch.takeWrittenMounts()
            for task in Array(writers.keys) { writers[task]?.noteWrites { !$0.mounts.isDisjoint(with: mounts) } }
        }
    }

    /// Looks for files that have changed since the task's start, whoever has changed them.
    private func examine(_ task: TaskID, where isChosen: (Bind) -> Bool) {
        guard let writer = writers.withLock({ $0[task] }) else { return }
        let changed = writer.binds.filter {
            !$0.isWritten && isChosen($0) && Self.hasChanged($0.source, after: writer.since)
        }
        writers.withLock { writers in
            writers[task]?.noteWrites { bind in changed.contains { $0.target == bind.target } }
        }
    }

    private static func isOnShare(_ path: String) -> Bool {
        guard let id = try? OpenFile.at(path, followsLinks: true).mountID, let table = try? MountInfo.ofProcess("self")
        else { return false }
        return table.contains { $0.id == id && BindProbe.shares.contains($0.fileSystem) }
    }

    private static func hasChanged(_ path: String, after start: Timestamp) -> Bool {
        var isChanged = VolumeWrites.changeTime(of: path) ?? .zero > start
        var left = examinedEntriesMax
        _ = TreeTimes.allEntries(below: path) { _, time in
            isChanged = isChanged || time > start
            left -= 1
            return !isChanged && left > 0
        }
        return isChanged
    }
}
