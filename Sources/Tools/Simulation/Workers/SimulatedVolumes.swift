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
        /// The content at the last refresh of a daemon's run.
        var seal: (run: UInt64, content: WriteHistory)?
        var refreshes: UInt64 = 0
        /// The identity on the disk, while the node reports the volume as older than its copy.
        var outdatedIdentity: VolumeIdentity?
        /// For the checkers: the disk has gone back to this folder.
        var isFromSnapshot = false

        var identity: VolumeIdentity? { volume.data?.identity }
        var isAnonymous: Bool { volume.data?.target.isEmpty == false }
        /// Whether the data shows one moment.
        var isComplete: Bool { volume.copy.map { $0.stage >= .consistent } ?? true }
    }

    /// Volumes, copies and aside volumes, by name.
    var folders: [String: Folder] = [:]
    /// The tombstones of `volume rm`.
    var removed: [VolumeIdentity] = []
    /// The volume that each task has claimed.
    var claims: [TaskID: (name: String, task: ClusterTask)] = [:]
    private var asideCount = 0

    var sorted: [Folder] { folders.sorted { $0.key < $1.key }.map(\.value) }

    /// Nodes report an anonymous volume only once it is written, and only a slot's latest one as the slot's.
    var described: [NodeVolume] {
        let all = folders.values.filter {
            !$0.isAnonymous || $0.volume.copy != nil || $0.volume.data?.isWritten == true
        }
        return all.map { folder in
            var volume = folder.volume
            volume.copy?.refreshes = folder.refreshes
            let isFormer =
                folder.isAnonymous && volume.copy == nil
                && all.contains {
                    $0.isAnonymous && $0.volume.service == volume.service && $0.creation > folder.creation
                }
            if isFormer { volume.usedBy = "" }
            return volume
        }.bounded
    }

    mutating func keepAside(_ name: String) {
        guard let folder = folders.removeValue(forKey: name) else { return }
        asideCount += 1
        var kept = NodeVolume(
            name: "\(name)-aside-\(asideCount)", usedAt: folder.volume.usedAt, data: folder.volume.data)
        kept.data?.target = ""
        kept.data?.asideOf = name
        if let identity = folder.outdatedIdentity { kept.data?.identity = identity }
        folders[kept.name] = Folder(volume: kept, content: folder.content, creation: folder.creation)
    }
}

/// The labels by which operators and checkers recognize a database. The product does not read them.
extension TaskSpec {
    static let databaseLabel = "simulation.database"
    /// Marks the database's server, of which only one may run. Other services may work on its volume next to it.
    static let serverLabel = "simulation.server"
    /// Marks a program that writes until it is killed.
    static let stubbornLabel = "simulation.stubborn"

    /// Nil for an anonymous volume. Simulated tasks have at most one mount.
    var volumeName: String? { container.mounts.first?.folderName }
    var database: String? { container.labels[Self.databaseLabel] ?? volumeName }
    var isServer: Bool { container.labels[Self.serverLabel] != nil }
}
