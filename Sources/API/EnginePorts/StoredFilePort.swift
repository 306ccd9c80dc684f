public import ClusterModel
public import DockerSchema

/// A manager's permission for one request to open a volume or a bound folder.
public struct FileGrant: Codable, Hashable, Sendable {
    /// A volume's name, or the absolute path of a bound folder.
    public var name: String
    /// The names of the subpath that no path may leave.
    public var root: [String] = []
    /// A confined task mounts it, so no name in a bind's path may be a symlink.
    public var isConfined: Bool = false
    /// Whether the mounts below a bound folder belong to it.
    public var isRecursive: Bool = true

    public init(name: String) { self.name = name }

    public var isBind: Bool { name.utf8.first == UInt8(ascii: "/") }
}

public enum StoreChange: Hashable, Sendable {
    case makeFolder, remove
    case rename(to: [String])
}

/// The files of this node's volumes and bound folders, and those of backups. Every method throws ``Failure``.
///
/// A path is the list of its names: below the grant's root, or below the top of a backup.
public protocol StoredFilePort: Sendable {
    func list(_ path: [String], in grant: FileGrant, after: String?, limit: Int) async throws -> Docker.FileList
    /// A file's content, or a folder as a tar archive. With `asArchive`, a file is archived too.
    func read(_ path: [String], in grant: FileGrant, asArchive: Bool) async throws -> (Docker.FileEntry, ArchiveBody)
    /// Throws what the upload would throw before it reads its body.
    func checkUpload(to path: [String], in grant: FileGrant, _ options: FileUploadOptions) async throws
    func write(
        _ body: UploadBody, to path: [String], in grant: FileGrant, _ options: FileUploadOptions
    ) async throws -> Docker.FileUploaded
    func change(_ path: [String], in grant: FileGrant, _ change: StoreChange) async throws

    /// The backups of all volumes and folders, oldest first.
    func backups(in repository: BackupRepository) async throws -> [StoredBackup]
    func list(
        _ path: [String], in backup: StoredBackup, of repository: BackupRepository, after: String?, limit: Int
    ) async throws -> Docker.FileList
    func read(
        _ path: [String], in backup: StoredBackup, of repository: BackupRepository, asArchive: Bool
    ) async throws -> (Docker.FileEntry, ArchiveBody)
}
