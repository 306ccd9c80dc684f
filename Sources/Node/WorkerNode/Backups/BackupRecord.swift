import DockerSchema
import LinuxSystem
import Primitives

/// A volume's last successful backups. The file is next to `_data`, so it disappears with the data that it describes.
struct BackupRecord: Codable, Sendable {
    var version = 1
    /// Nanoseconds since 1970: the moment that the last backup shows, and the start of the last scheduled one.
    var saved: Int64?
    var scheduled: Int64?
    /// The name of the last scheduled backup's repository.
    var repository: String?

    private static func path(_ volume: String, _ folders: VolumeFolders) -> String {
        "\(folders.path)/\(volume)/backup.json"
    }

    /// An unreadable record, or a newer version's, counts as none, which only causes an early backup.
    static func read(of volume: String, in folders: VolumeFolders) -> BackupRecord {
        guard let bytes = try? File.read(path(volume, folders), maximumBytes: BackupLimits.recordBytes),
            let record = try? DockerJSON.decode(BackupRecord.self, from: bytes), record.version == 1
        else { return BackupRecord() }
        return record
    }

    func write(of volume: String, in folders: VolumeFolders) throws {
        let path = BackupRecord.path(volume, folders)
        do {
            try File.replace(path, with: try DockerJSON.encode(self))
        } catch { throw Failure(.internal, "the backup is made, but cannot be noted in \(path): \(error)") }
    }
}
