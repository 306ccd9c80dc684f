import ClusterModel
import ContainerFiles
import EngineAPI
import LinuxSystem
import Primitives
import WorkerNode

/// The API's view of the node's volumes.
struct VolumeAdapter: VolumePort {
    let volumes: NodeVolumes

    func list() async throws -> (volumes: [VolumeRecord], warnings: [String]) {
        let found = try await volumes.list()
        let ofTasks = Set(volumes.reported.filter { !$0.usedBy.isEmpty }.map(\.name))
        let records = found.volumes.map { volume in
            var record = record(volume)
            record.wasUsedByTask = ofTasks.contains(volume.name)
            return record
        }
        return (records, found.warnings)
    }

    func inspect(_ name: String) async throws -> VolumeRecord { record(try await volumes.find(name)) }

    func create(_ name: String, _ definition: VolumeDefinition) async throws -> VolumeRecord {
        record(try await volumes.create(name, definition))
    }

    func remove(_ name: String, force: Bool) async throws { try await volumes.remove(name, force: force) }

    func size(of volume: VolumeRecord) async throws -> Int64 {
        // A large directory takes minutes, so do not block a shared thread.
        try await OwnThread.run("volume-size") { try TreeSize.bytes(below: volume.mountpoint) }
    }

    func drivers() async -> [String] { volumes.drivers }

    private func record(_ volume: Volume) -> VolumeRecord {
        VolumeRecord(
            name: volume.name, definition: volume.definition, mountpoint: volume.mountpoint, created: volume.created,
            scope: volume.scope.rawValue, status: volume.status, users: volumes.holders(of: volume.name),
            isAwaited: volumes.isAwaited(volume))
    }
}
