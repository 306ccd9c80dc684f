import CLinux
import ClusterModel
import Glibc
import LinuxSystem
public import Primitives
import Restic
import VolumeStore

/// Puts the backup of a created bind at its path. The folder appears by one rename, so no task sees a part of it.
public struct FolderRestore: Sendable {
    private let path: String
    private let parent: String
    private let name: String
    private let isConfined: Bool

    /// The labels for a path in which no link is followed.
    public static let confinedLabels = [BackupFolder.confinedLabel: ""]

    static var asideSuffix: String { ".before-" + Clock.wallTime.rfc3339.prefix(19).filter(\.isNumber) }

    /// Whether a restore of the bind, or of its stack, has given that path to the former files.
    static func isAside(_ other: String, of path: String) -> Bool {
        guard other.hasPrefix(path + ".before-") else { return false }
        let stamp = other.dropFirst(path.count + ".before-".count).prefix { $0.isNumber || $0 == "T" }
        return stamp.count(where: \.isNumber) == "20261225140320".count
    }

    /// - Parameter labels: the snapshot's.
    public init(_ path: String, labels: [String: String]) throws(Failure) {
        guard path == path.plainPath, let last = path.pathNames.last else {
            throw Failure(.invalidArgument, "\(path.debugDescription) is not the absolute path of a folder")
        }
        (self.path, name) = (path, String(last))
        parent = "/" + path.pathNames.dropLast().joined(separator: "/")
        isConfined = labels[BackupFolder.confinedLabel] != nil
    }

    /// The free space in the file system that gets the folder.
    public func usableBytes() throws -> UInt64 {
        var names = parent.pathNames
        while !names.isEmpty, !File.exists("/" + names.joined(separator: "/")) { names.removeLast() }
        return try DiskRoom(at: "/" + names.joined(separator: "/")).usableBytes
    }

    func checkReplaceable() throws {
        if File.exists(path), !BackupFolder.sharesFileSystem(path, parent) {
            throw Failure(
                .failedPrecondition,
                "cannot restore \(path), which is a mount point or leads to another disk: a restore renames the folder. Mount "
                    + "that disk at \(parent) or above instead, or get the files with \(Remedy.restoreVolumeAs(path, "\(path)/restored"))"
                    + " and move them up. --without leaves the folder out of other restores")
        }
    }

    /// Gives a folder or file next to the path its name. It also completes an interrupted swap.
    func swap(for source: String, keepingAs aside: String) throws {
        if isConfined { try ConfinedBind.prepare(parent, creates: false) }
        do throws(Errno) {
            var status = stat()
            let isFile = lstat(source, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
            if isConfined, !isFile { _ = try File.open(source, O_RDONLY | O_DIRECTORY | O_NOFOLLOW) }
            if !File.exists(aside) {
                // A deleted folder or file leaves an empty one aside, which shows that the swap has begun.
                if isFile, !File.exists(path) {
                    try File.open(path, O_WRONLY | O_CREAT | O_EXCL, mode: status.st_mode & 0o777)
                        .changeOwner(user: status.st_uid, group: status.st_gid)
                }
                if !File.exists(path) { try File.createFolders(path) }
                guard rename(path, aside) == 0 else { throw Errno.current }
            }
            guard rename(source, path) == 0 else { throw Errno.current }
            try File.synchronizeFolder(of: path)
        } catch { throw Failure(.failedPrecondition, "cannot put \(source) in place of \(path): \(error)") }
    }

    func discard(_ download: String) throws {
        if isConfined { try ConfinedBind.prepare(parent, creates: false) }
        try File.removeTree(download)
    }

    /// Creates an empty folder next to the path, in place of that of an interrupted restore.
    public func makeStaging() throws -> String {
        try checkReplaceable()
        if isConfined { try ConfinedBind.prepare(parent, creates: true) }
        let staging = "\(parent)/.\(name).restoring"
        do throws(Errno) {
            try File.createFolders(parent)
            if File.exists(staging) { try File.removeTree(staging) }
            try File.createFolders(staging, mode: 0o700)
        } catch { throw Failure(.failedPrecondition, "cannot create \(staging): \(error)") }
        return staging
    }

    /// Moves the download in `staging` to the path.
    ///
    /// - Returns: the new path of the files that were there; nil if there were none.
    public func install(_ staging: String) throws -> String? {
        let download = "\(staging)/\(Restic.dataFolder)"
        let aside = path + Self.asideSuffix
        do throws(Errno) {
            // A link in its place would let containers mount any directory of the node.
            let folder = try File.open(download, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
            guard clinux_syncfs(folder.number) == 0 else { throw Errno.current }
            _ = consume folder
            // The rename replaces an empty folder.
            let isTaken = rename(download, path) != 0
            if isTaken {
                guard [ENOTEMPTY, EEXIST, ENOTDIR].contains(errno), rename(path, aside) == 0,
                    rename(download, path) == 0
                else { throw Errno.current }
            }
            try File.removeTree(staging)
            try File.synchronizeFolder(of: path)
            return isTaken ? aside : nil
        } catch { throw Failure(.failedPrecondition, "cannot put the backup at \(path): \(error)") }
    }
}
