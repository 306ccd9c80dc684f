import ClusterModel
import DockerSchema
import ImageStore
import LinuxSystem
import NodeExchange
import Primitives

/// A volume's last successful backups. The file is next to `_data`, so it disappears with the data that it describes.
/// The kit has records of its own.
package struct BackupRecord: Codable, Sendable {
    package var version = 1
    /// Nanoseconds since 1970: the moment that the last backup shows, and the start of the last scheduled one.
    package var saved: Int64?
    package var scheduled: Int64?
    /// The ``BackupOrder/destination`` of the last scheduled backup.
    package var repository: String?

    private static func path(_ volume: String, _ isOfKit: Bool, _ folders: VolumeFolders) -> String {
        if volume.hasPrefix("/") {
            return "\(folders.path)/.kit-\(ContentDigest(hashing: Array(volume.utf8)).hex).json"
        }
        return "\(folders.path)/\(volume)/\(isOfKit ? "kit" : "backup").json"
    }

    /// An unreadable record, or a newer version's, counts as none, which only causes an early backup.
    package static func read(of volume: String, isOfKit: Bool = false, in folders: VolumeFolders) -> BackupRecord {
        guard let bytes = try? File.read(path(volume, isOfKit, folders), maximumBytes: VolumeLimits.backupRecordBytes),
            let record = try? DockerJSON.decode(BackupRecord.self, from: bytes), record.version == 1
        else { return BackupRecord() }
        return record
    }

    /// Makes a backup due. After a swap, the newest backup shows other data, which a recovery would bring back.
    package static func resetSchedule(of volume: String, in folders: VolumeFolders) throws {
        for isOfKit in [true, false] {
            var record = read(of: volume, isOfKit: isOfKit, in: folders)
            if exchange(&record.scheduled, with: nil) != nil {
                try record.write(of: volume, isOfKit: isOfKit, in: folders)
            }
        }
    }

    package func write(of volume: String, isOfKit: Bool = false, in folders: VolumeFolders) throws {
        let path = BackupRecord.path(volume, isOfKit, folders)
        do {
            try File.replace(path, with: try DockerJSON.encode(self))
        } catch { throw Failure(.internal, "the time of the last backup cannot be noted in \(path): \(error)") }
    }
}

extension BackupOrder {
    /// The schedule begins anew when this changes.
    package var destination: String { isOfKit ? "\(kit) \(repository.name)" : repository.name }
}
