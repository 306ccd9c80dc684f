import AgentCore
import ClusterModel
import Primitives

/// The volumes on a worker's data disk. They survive every crash.
struct SimulatedVolumes {
    struct Folder {
        var volume: NodeVolume
        var content: WriteHistory
        /// Stands for the creation time, which copies keep, and which a restore or a choice renews.
        var creation: Int
        var isLocked = false
        /// See ``SlotVolumes/isOutlived(_:use:)``.
        var isOutlived = false
        /// Whether its image has filled it.
        var isFilled = false
        /// The content at the last refresh of a daemon's run.
        var seal: (run: UInt64, content: WriteHistory)?
        var refreshes: UInt64 = 0
        /// The identity on the disk, while the node reports the volume as older than its copy.
        var outdatedIdentity: VolumeIdentity?
        /// For the checkers: the disk has gone back to this folder.
        var isFromSnapshot = false

        var identity: VolumeIdentity? { volume.data?.identity }
        var isAnonymous: Bool { volume.data?.target.isEmpty == false }
        /// Whether it is neither a copy nor kept aside.
        var isOriginal: Bool { volume.copy == nil && volume.data?.asideOf.isEmpty != false }
        /// Whether the data shows one moment.
        var isComplete: Bool { volume.copy.map { $0.stage >= .consistent } ?? true }
    }

    /// The volumes that a task has claimed, in the order of its mounts.
    struct Claim {
        let task: ClusterTask
        let volumes: [(name: String, mount: DataMount)]

        var names: [String] { volumes.map(\.name) }
    }

    /// Volumes, copies and aside volumes, by name.
    var folders: [String: Folder] = [:]
    /// The aside volumes that expire. No run lasts that long, so only a full disk ends one.
    var oldCopies: [String: Folder] = [:]
    /// The tombstones of `volume rm`.
    var removed: [VolumeIdentity] = []
    var claims: [TaskID: Claim] = [:]
    private var asideCount = 0

    var sorted: [Folder] { folders.sorted { $0.key < $1.key }.map(\.value) }

    /// Nodes report an anonymous volume only once it is written, and only a slot's latest one as the slot's.
    func described(use: (String) -> SlotVolumes.Use) -> [NodeVolume] {
        let all = folders.values.filter {
            !$0.isAnonymous || $0.volume.copy != nil || $0.volume.data?.isWritten == true
        }
        return (all + oldCopies.values).map { folder in
            var volume = folder.volume
            volume.copy?.refreshes = folder.refreshes
            let isFormer =
                folder.isAnonymous && volume.copy == nil && ofSlot(like: volume, use: use).current != volume.name
            if isFormer { volume.usedBy = "" }
            return volume
        }.bounded
    }

    func ofSlot(_ user: String, of service: ServiceID?, at target: String?, use: (String) -> SlotVolumes.Use)
        -> SlotVolumes
    {
        let own = sorted.filter {
            $0.volume.data?.target == target && $0.volume.service == service && $0.volume.usedBy == user
        }
        return SlotVolumes(
            newestFirst: own.sorted { $0.creation > $1.creation }.map { folder in
                let unwritten: SlotVolumes.Content = folder.isFilled ? .ofImage : .empty
                return .init(
                    name: folder.volume.name, content: folder.volume.data?.isWritten == true ? .written : unwritten,
                    isOutlived: folder.isOutlived)
            }, use: use)
    }

    func ofSlot(like volume: NodeVolume, use: (String) -> SlotVolumes.Use) -> SlotVolumes {
        ofSlot(volume.usedBy, of: volume.service, at: volume.data?.target, use: use)
    }

    /// - Parameter expiry: makes it an old copy.
    mutating func keepAside(_ name: String, until expiry: Timestamp? = nil) {
        guard let folder = folders.removeValue(forKey: name) else { return }
        asideCount += 1
        var kept = NodeVolume(
            name: "\(name)-aside-\(asideCount)", usedAt: folder.volume.usedAt, data: folder.volume.data)
        kept.data?.target = ""
        kept.data?.asideOf = name
        if let identity = folder.outdatedIdentity { kept.data?.identity = identity }
        kept.data?.expiresAt = expiry
        let aside = Folder(volume: kept, content: folder.content, creation: folder.creation)
        if expiry == nil { folders[kept.name] = aside } else { oldCopies[kept.name] = aside }
    }
}
