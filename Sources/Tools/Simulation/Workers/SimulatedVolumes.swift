import ClusterModel
import Primitives

/// One write of a container to its volume.
struct VolumeWrite: Hashable {
    let task: TaskID
    let time: Timestamp
}

/// The volumes on a worker's disk. They survive every crash.
struct SimulatedVolumes {
    struct Folder {
        var volume: NodeVolume
        /// Oldest first.
        var writes: [VolumeWrite] = []
        var isLocked = false

        /// Whether the data shows one moment.
        var isComplete: Bool { volume.copy.map { $0.stage >= .consistent } ?? true }
    }

    var folders: [String: Folder] = [:]
    /// Data that is kept under other names.
    private(set) var aside: [Folder] = []
    /// The volume that each task has claimed.
    var claims: [TaskID: String] = [:]

    var described: [NodeVolume] { folders.values.map(\.volume).bounded }

    mutating func keepAside(_ name: String) {
        if let folder = folders.removeValue(forKey: name) { aside.append(folder) }
    }

    /// Whether a complete folder, under whatever name, has all these writes.
    func contains(_ writes: [VolumeWrite]) -> Bool {
        (aside + folders.values).contains { $0.isComplete && $0.writes.starts(with: writes) }
    }
}
