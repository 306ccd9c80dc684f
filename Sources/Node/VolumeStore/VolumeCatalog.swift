package import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// The volumes to report to the managers: named ones, and those of service slots. The file `NAME/used` records the last
/// use: its content is the task's name, and its mtime the time.
package final class VolumeCatalog: Sendable {
    private struct Known {
        var volumes: [String: NodeVolume] = [:]
        /// The slot and creation time of each anonymous volume.
        var slots: [String: (slot: VolumeSlot, created: Timestamp)] = [:]
        /// The volumes that are being handed over to another node.
        var locked: Set<String> = []
        /// When each old copy expires.
        var expiries: [String: Timestamp] = [:]
        /// A cache, built from `volumes` on demand.
        var list: [NodeVolume]?
    }

    private let folder: String
    private let known = Mutex(Known())

    init(folder: String) {
        self.folder = folder
    }

    /// Sorted by name.
    package var list: [NodeVolume] {
        known.withLock { known in
            if let list = known.list { return list }
            let list = Array(known.volumes.values).bounded
            known.list = list
            return list
        }
    }

    /// Unsorted, and without the limit of ``list``.
    var all: [NodeVolume] { known.withLock { Array($0.volumes.values) } }

    package subscript(name: String) -> NodeVolume? { known.withLock { $0.volumes[name] } }

    /// The last task that used a volume, as recorded on the disk; empty if none did.
    static func user(of name: String, in folder: String) -> String {
        (try? File.readText("\(folder)/\(name)/used", maximumBytes: VolumeLimits.recordBytes)) ?? ""
    }

    /// A slot's volumes, newest first. There are several if tasks overlapped or never ran.
    func volumes(of slot: VolumeSlot) -> [String] {
        known.withLock { known in known.slots.filter { $0.value.slot == slot } }
            .sorted { ($0.value.created, $0.key) > ($1.value.created, $1.key) }.map(\.key)
    }

    /// The service whose slot has the volume.
    func service(of name: String) -> ServiceID? { known.withLock { $0.slots[name]?.slot.service } }

    func slot(of name: String) -> VolumeSlot? { known.withLock { $0.slots[name]?.slot } }

    /// The sorted names of all volumes that belong to slots.
    var ofSlots: [String] { known.withLock { $0.slots.keys.sorted() } }

    /// Nil unless the volume is a copy of another node's.
    package func copy(of name: String) -> VolumeCopy? { known.withLock { $0.volumes[name]?.copy } }

    /// The names of the copies, by transfer.
    package var copies: [TransferID: [String]] {
        let all = known.withLock {
            $0.volumes.values.compactMap { volume in volume.copy.map { ($0.transfer, [volume.name]) } }
        }
        return Dictionary(all, uniquingKeysWith: +)
    }

    /// The names of the old copies, the first to expire first.
    var oldCopies: [String] {
        known.withLock { $0.expiries }.sorted { ($0.value, $0.key) < ($1.value, $1.key) }.map(\.key)
    }

    /// Nil unless the volume is an old copy.
    func expiry(of name: String) -> Timestamp? { known.withLock { $0.expiries[name] } }

    package var lockedNames: [String] { known.withLock { $0.locked.sorted() } }
    package func isLocked(_ name: String) -> Bool { known.withLock { $0.locked.contains(name) } }

    func setLocked(_ isLocked: Bool, _ name: String) {
        known.withLock { if isLocked { $0.locked.insert(name) } else { $0.locked.remove(name) } }
    }

    package func change(_ name: String, _ body: (inout NodeVolume) -> Void) {
        known.withLock { known in
            guard var volume = known.volumes[name] else { return }
            body(&volume)
            (known.volumes[name], known.list) = (volume, nil)
        }
    }

    /// Records the last user of a volume that arrives from elsewhere, for ``add(_:copy:)`` to read.
    package func note(user: String, of name: String) {
        try? File.replace(file(name), with: Array(user.utf8), isDurable: false)
    }

    /// Adds a volume as it is on the disk.
    func add(_ volume: Volume, copy: VolumeCopy? = nil) {
        let user = VolumeCatalog.user(of: volume.name, in: folder)
        // Volumes from earlier releases have no such file: use the directory's time.
        let time = File.changeTime(of: file(volume.name)) ?? File.changeTime(of: "\(folder)/\(volume.name)")
        set(volume, usedAt: time ?? .zero, usedBy: user, copy: copy)
    }

    /// Records that the volume was created, or that a container starts or stops using it.
    ///
    /// - Parameter task: the task's name; nil if no task is the user, which leaves the recorded name unchanged.
    func use(_ volume: Volume, by task: String?, now: Timestamp) {
        let last = known.withLock { $0.volumes[volume.name] }
        let user = task.map { String($0[..<($0.lastIndex(of: ".") ?? $0.endIndex)]) } ?? last?.usedBy ?? ""
        // Rate-limit updates for a container in a restart loop.
        if let last, last.usedBy == user, last.isMounted == !volume.definition.isFolder,
            last.usedAt <= now, last.usedAt + VolumeLimits.useInterval > now
        {
            return
        }
        if volume.isReported { try? File.replace(file(volume.name), with: Array(user.utf8), isDurable: false) }
        set(volume, usedAt: now, usedBy: user)
    }

    /// Sets the time of a volume's last use.
    func backdate(_ name: String, to time: Timestamp) {
        let stamp = timespec(tv_sec: Int(time.nanoseconds / 1_000_000_000), tv_nsec: 0)
        _ = utimensat(AT_FDCWD, file(name), [stamp, stamp], 0)
        change(name) { $0.usedAt = time }
    }

    /// Records whether a service's tasks mount a named volume at their image's data path.
    package func note(_ isOwnData: Bool, in name: String, of service: ServiceID) {
        known.withLock { known in
            guard known.slots[name] == nil, let volume = known.volumes[name] else { return }
            let owner = isOwnData ? service : volume.service == service ? nil : volume.service
            if volume.service == owner { return }
            known.volumes[name]?.service = owner
            known.list = nil
        }
    }

    func remove(_ name: String) {
        known.withLock { known in
            known.slots[name] = nil
            known.expiries[name] = nil
            known.locked.remove(name)
            if known.volumes.removeValue(forKey: name) != nil { known.list = nil }
        }
    }

    private func set(_ volume: Volume, usedAt: Timestamp, usedBy: String, copy: VolumeCopy? = nil) {
        guard volume.isReported || copy != nil else { return }
        known.withLock { known in
            var entry = known.volumes[volume.name] ?? NodeVolume(name: volume.name, usedAt: usedAt)
            (entry.usedAt, entry.usedBy, entry.isMounted) = (usedAt, usedBy, !volume.definition.isFolder)
            entry.service = volume.slot?.service ?? entry.service
            entry.stack = volume.definition.labels[ClusterTask.stackLabel] ?? ""
            entry.copy = copy ?? entry.copy
            if let slot = volume.slot { known.slots[volume.name] = (slot, volume.created ?? .zero) }
            known.expiries[volume.name] = volume.expiresAt
            known.volumes[volume.name] = entry
            known.list = nil
        }
    }

    private func file(_ name: String) -> String { "\(folder)/\(name)/used" }
}

extension File {
    static func changeTime(of path: String) -> Timestamp? {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        return Timestamp(nanoseconds: Int64(status.st_mtim.tv_sec) * 1_000_000_000)
    }
}

extension Volume {
    fileprivate var isReported: Bool { definition.labels[VolumeName.anonymousLabel] == nil || slot != nil }
}
