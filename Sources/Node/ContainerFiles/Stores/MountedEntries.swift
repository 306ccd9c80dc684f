import Glibc
import LinuxSystem
import Primitives

/// The files and folders below a root that running containers mount on their own, by a subpath or a second bind.
///
/// A mount keeps its inode. After a rename, the container would write to a file that no longer has the name.
struct MountedEntries {
    private var mounted: Set<FileIdentity> = []
    /// The mounted entries and the folders above them.
    private var pinned: Set<FileIdentity> = []

    /// - Parameter sources: the node's paths that running containers mount.
    init(_ sources: [String], below root: StoreRoot, in view: TreeView) throws(Errno) {
        let top: [Substring] = root.folder.pathNames + root.subpath.map { $0[...] }
        for source in Set(sources) where source.pathNames.starts(with: top) {
            let names: [Substring] = Array(source.pathNames.dropFirst(top.count))
            for index in names.indices {
                let path: String = names[...index].joined(separator: "/")
                guard let identity = try Self.identity(of: path, in: view) else { break }
                pinned.insert(identity)
                if index == names.count - 1 { mounted.insert(identity) }
            }
        }
    }

    /// Whether the entry is a file that must be rewritten in place.
    func hasFile(_ status: stat?) -> Bool {
        guard let status else { return false }
        return status.st_mode & S_IFMT == S_IFREG && mounted.contains(Self.identity(status))
    }

    /// Throws if the entry must keep its name.
    func checkMovable(_ place: StorePlace, title: String) throws {
        guard let status = try place.status(), pinned.contains(Self.identity(status)) else { return }
        let subject: String = mounted.contains(Self.identity(status)) ? title : "a part of \(title)"
        throw Failure(.conflict, "a running container mounts \(subject) on its own: stop its stack first")
    }

    /// Nil if the path is missing. After any other error, the entry may exist and be mounted.
    private static func identity(of path: String, in view: TreeView) throws(Errno) -> FileIdentity? {
        do throws(Errno) {
            return try FileIdentity(try view.root.openPath(path))
        } catch {
            if error == .noSuchFile || error == .notDirectory { return nil }
            throw error
        }
    }

    private static func identity(_ status: stat) -> FileIdentity {
        FileIdentity(device: UInt64(status.st_dev), inode: UInt64(status.st_ino))
    }
}
