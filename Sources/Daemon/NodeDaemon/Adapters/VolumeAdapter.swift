import ClusterModel
import ContainerFiles
import EngineCore
import EnginePorts
import LinuxSystem
import VolumeStore
import WorkerNode

/// The API's view of the node's volumes.
struct VolumeAdapter: VolumePort {
    let volumes: NodeVolumes

    func list() async throws -> (volumes: [VolumeRecord], warnings: [String]) {
        let found = try await volumes.list()
        let reported = volumes.reported
        return (found.volumes.map { record($0, reported.named($0.name)) }, found.warnings)
    }

    func inspect(_ name: String) async throws -> VolumeRecord {
        record(try await volumes.find(name), volumes.reported.named(name))
    }

    func create(_ name: String, _ definition: VolumeDefinition) async throws -> VolumeRecord {
        record(try await volumes.create(name, definition))
    }

    func remove(_ name: String, force: Bool) async throws { try await volumes.remove(name, force: force) }

    func size(of volume: VolumeRecord) async throws -> Int64 {
        // A large directory takes minutes, so do not block a shared thread.
        try await OwnThread.run("volume-size") { try TreeSize.bytes(below: volume.mountpoint) }
    }

    func drivers() async -> [String] { volumes.drivers }

    private func record(_ volume: Volume, _ reported: NodeVolume? = nil) -> VolumeRecord {
        var record = VolumeRecord(
            name: volume.name, definition: volume.definition, mountpoint: volume.mountpoint, created: volume.created,
            scope: volume.scope.rawValue, status: volume.status, users: volumes.holders(of: volume.name),
            isAwaited: volumes.isAwaited(volume), wasUsedByTask: reported?.usedBy.isEmpty == false)
        if volumes.hasMovedAway(volume.name) { record.markAsMoved() }
        if let copy = reported?.copy { record.mark(as: copy) }
        return record
    }
}
