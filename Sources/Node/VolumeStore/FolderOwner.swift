import Glibc
import LinuxSystem

/// The owner of a new volume that stands for a relative folder. Like a created folder, the volume belongs to the user
/// of the first container that may write to it.
struct FolderOwner {
    let user: UInt32
    let group: UInt32

    /// Nil for root, which leaves the owners of the image as they are.
    init?(user: UInt32, group: UInt32) {
        guard user != 0 else { return nil }
        self.user = user
        self.group = group
    }

    /// The present owner of an open directory; nil for root.
    static func of(_ folder: Int32) throws(Errno) -> FolderOwner? {
        var status = stat()
        guard fstat(folder, &status) == 0 else { throw Errno.current }
        return FolderOwner(user: status.st_uid, group: status.st_gid)
    }

    /// Changes the owner of all entries below an open directory. It follows no link, because a running container may
    /// have the volume too.
    func takeContent(of folder: Int32, depth: Int = 0) throws(Errno) {
        guard depth < VolumeLimits.ownedDepth else { throw .nameTooLong }
        for name in try TreeCopy.names(in: folder) {
            guard fchownat(folder, name, user, group, AT_SYMLINK_NOFOLLOW) == 0 else { throw Errno.current }
            let inner = openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
            guard inner >= 0 else { continue }
            defer { close(inner) }
            try takeContent(of: inner, depth: depth + 1)
        }
    }
}
