import ClusterModel
import Glibc
import LinuxSystem
import Logging
import Primitives
import Synchronization
import VolumeStore

/// Finds the bound files that have been edited since their task started, so that a deployment can replace the task.
///
/// A hash from the task's start shows that a file has changed, but not who has changed it: a program's own state and a
/// file that another service generates are no edits. The kernel tells them apart, because it reports the path and the
/// mount of each write. A container writes through a mount of its own, so a write under the machine's own path is an
/// edit. Writes are not seen while swarmd is down.
///
/// All methods except ``knows(_:)`` block on the disk. A container is named by its folder.
final class BoundFiles: Sendable {
    /// Delay before queued writes are read, in which the kernel merges those of a busy file.
    private static let batchSeconds: UInt32 = 1
    /// How soon the watch's thread ends after the node has left its cluster.
    private static let idleMilliseconds: Int32 = 600_000
    /// Limit of the writes that are kept because a rename may still bring their file to a bound path.
    private static let pendingWritesMax: Int = 256

    private let log: Logger
    private let records = Mutex<[String: BoundFileRecord]>([:])
    /// Created for the first bound file.
    private let watch = Mutex<WriteWatch?>(nil)
    /// Its lock also serializes the changes of marks and of stored records.
    private let pendingWrites = Mutex<[WriteWatch.Write]>([])

    init(log: Logger) { self.log = log }

    func knows(_ folder: String) -> Bool { records.withLock { $0[folder] != nil } }

    // MARK: Lifecycle

    /// Hashes the files as a created container sees them, before its program starts.
    func begin(_ folder: String, pid: Int32, spec: TaskSpec, sockets: APISockets) throws {
        var record = BoundFileRecord()
        let root = try AnchoredFolder(path: "/proc/\(pid)/root")
        var samePaths: Set<String> = []
        for mount in spec.container.mounts {
            guard let path = mount.boundPath, !BoundFileRecord.isSystemPath(path) else { continue }
            if !mount.readOnly, path.plainPath == mount.target.plainPath { samePaths.insert(path.plainPath) }
            let source = sockets.source(ofBind: path, isConfined: spec.isConfined)
            let followsLinks = ConfinedBind.followsLinks(in: path, isReadOnly: mount.readOnly, of: spec)
            guard let file = try? OpenFile.at(source, followsLinks: followsLinks), file.isHashable,
                let realPath = file.path, !BoundFileRecord.isSystemPath(realPath),
                let hash = (try? OpenFile(root.openPath(mount.target)))?.hash()
            else { continue }
            var entry = BoundFileRecord.Entry(
                target: mount.target, source: source, followsLinks: followsLinks, hash: hash)
            // The writers of a share may be on other machines.
            let fileSystem = try MountInfo.ofProcess("self").first { [id = file.mountID] in $0.id == id }?.fileSystem
            if FolderProbe.localFileSystems.contains(fileSystem ?? "") { entry.watchedPath = realPath }
            record.entries.append(entry)
        }
        if !samePaths.isEmpty {
            let mounts = try MountInfo.ofProcess("\(pid)")
            record.samePathMounts = Set(mounts.filter { samePaths.contains($0.mountPoint) }.map(\.id))
        }
        if record.entries.isEmpty, record.samePathMounts.isEmpty { return }
        try record.write(in: folder)
        follow(record, in: folder)
    }

    /// Watches the files of a container that has outlived an earlier swarmd.
    func resume(_ folder: String) {
        if let record = BoundFileRecord.read(in: folder) { follow(record, in: folder) }
    }

    /// Forgets a container that has exited.
    func end(_ folder: String) {
        attributeWrites()
        pendingWrites.withLock { _ in
            let ended = records.withLock { $0.removeValue(forKey: folder) }
            let others = records.withLock { Set($0.values.flatMap(\.entries).compactMap(\.watchedPath)) }
            for path in ended?.entries.compactMap(\.watchedPath) ?? [] {
                watch.withLock { $0 }?.remove(path, keeping: others)
            }
        }
    }

    private func follow(_ record: BoundFileRecord, in folder: String) {
        pendingWrites.withLock { _ in
            var record = record
            for (index, entry) in record.entries.enumerated() {
                guard let path = entry.watchedPath else { continue }
                do {
                    try startedWatch().add(path)
                } catch {
                    log.warning("cannot watch who writes to \(path): \(error)")
                    record.entries[index].watchedPath = nil
                }
            }
            records.withLock { [record] in $0[folder] = record }
        }
        // Discard the earlier writes, which are part of the hashes.
        attributeWrites()
    }

    private func startedWatch() throws -> WriteWatch {
        if let existing = watch.withLock({ $0 }) { return existing }
        let created = try WriteWatch()
        try SystemThread.start(name: "writes") { [weak self] in
            while self != nil {
                guard created.awaitWrite(milliseconds: Self.idleMilliseconds) else { continue }
                sleep(Self.batchSeconds)
                self?.attributeWrites()
            }
        }
        watch.withLock { $0 = created }
        return created
    }

    // MARK: Writers

    /// Reads the queued writes, and notes the files whose content a container has changed.
    private func attributeWrites() {
        guard let watch = watch.withLock({ $0 }) else { return }
        pendingWrites.withLock { pending in
            let writes = Dictionary(grouping: pending + watch.takeWrites(), by: \.file)
            if writes.isEmpty { return }
            let known = records.withLock { $0 }
            let samePathMounts = Set(known.values.flatMap(\.samePathMounts))
            var unmatched = writes
            for (folder, record) in known {
                for (index, entry) in record.entries.enumerated() {
                    guard let path = entry.watchedPath, let file = try? OpenFile.at(path, followsLinks: false),
                        let key = try? file.key(), let own = writes[key]
                    else { continue }
                    unmatched[key] = nil
                    let ownFolder = OpenFile.folder(of: path)
                    let isByContainer = own.contains { $0.folder != ownFolder || samePathMounts.contains($0.mountID) }
                    // Many programs open their settings for writing, or store them as they were.
                    guard isByContainer, entry.writtenFile != key, file.hash() != entry.hash else { continue }
                    noteWritten(key, at: index, in: folder)
                }
            }
            let earlier = Set(pending)
            let fresh = Set(unmatched.values.joined()).subtracting(earlier)
            pending = (pending.filter { unmatched[$0.file] != nil } + fresh).suffix(Self.pendingWritesMax)
        }
    }

    private func noteWritten(_ key: String, at index: Int, in folder: String) {
        let record = records.withLock { records in
            records[folder]?.entries[index].writtenFile = key
            return records[folder]
        }
        do { try record?.write(in: folder) } catch { log.warning("cannot update the hashes in \(folder): \(error)") }
    }

    // MARK: Edits

    /// For the target of each hashed file, whether its source has been edited.
    ///
    /// - Parameter mayBeWritten: decides for a changed file that is not watched.
    func edits(in folder: String, mayBeWritten: (BoundFileRecord.Entry) -> Bool) -> [String: Bool] {
        let entries = records.withLock { $0[folder]?.entries } ?? []
        // The contents are read first, so that the writes that made them are in the queue.
        let present = entries.map { entry -> (hash: String?, key: String?) in
            let file = try? OpenFile.at(entry.source, followsLinks: entry.followsLinks)
            return (file?.hash(), try? file?.key())
        }
        attributeWrites()
        var edits: [String: Bool] = [:]
        for (entry, file) in zip(records.withLock { $0[folder]?.entries } ?? [], present) {
            // A missing file would only fail the next task.
            guard let hash = file.hash else { continue }
            let isWritten = entry.watchedPath == nil ? mayBeWritten(entry) : entry.writtenFile == file.key
            edits[entry.target] = hash != entry.hash && !isWritten
        }
        return edits
    }
}
