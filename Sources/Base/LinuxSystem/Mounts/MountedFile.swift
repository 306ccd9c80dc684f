import Glibc

/// A file's location in its file system, as mountinfo shows it for bind mounts. It is independent of mount points and
/// namespaces.
public struct MountedFile: Hashable, Sendable {
    public var device: String
    public var root: String

    /// - Parameter path: as the calling thread sees it.
    public init(_ path: String) throws(Errno) {
        guard let resolved = realpath(path, nil) else { throw Errno.current }
        defer { free(resolved) }
        let mounts = try MountInfo.ofProcess("thread-self")
        guard let found = MountedFile(path: String(cString: resolved), in: mounts) else { throw .noSuchFile }
        self = found
    }

    /// - Parameters:
    ///   - path: a path without symlinks.
    ///   - mounts: the mounts of the path's namespace.
    init?(path: String, in mounts: [MountInfo]) {
        func covers(_ mount: MountInfo) -> Bool {
            mount.mountPoint == "/" || path == mount.mountPoint || path.hasPrefix(mount.mountPoint + "/")
        }
        let length = mounts.filter(covers).map(\.mountPoint.utf8.count).max()
        let mount = mounts.first { covers($0) && $0.mountPoint.utf8.count == length && $0.isUppermost(in: mounts) }
        guard let mount else { return nil }
        device = mount.device
        let rest = path.dropFirst(mount.mountPoint == "/" ? 0 : mount.mountPoint.count)
        root = mount.root == "/" ? String(rest) : mount.root + rest
    }

    /// The topmost mounts in a namespace whose source is a file that was deleted from this location.
    public func staleMounts(in mounts: [MountInfo]) -> [MountInfo] {
        mounts.filter { mount in
            mount.device == device && mount.root == root + MountedFile.removed && mount.isUppermost(in: mounts)
        }
    }

    /// The suffix that the kernel appends to a deleted file's name (d_path).
    private static let removed = "//deleted"
}

extension MountInfo {
    /// Whether no other mount is stacked on this one. The order of `mounts` does not show that, so parent ids are used.
    func isUppermost(in mounts: [MountInfo]) -> Bool {
        !mounts.contains { $0.parent == id && $0.mountPoint == mountPoint && $0.id != id }
    }
}
