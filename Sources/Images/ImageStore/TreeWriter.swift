import CArchive
import Glibc
import LinuxSystem
import Primitives

/// Writes files under one open directory, and never outside it.
///
/// Each component is opened relative to its parent's descriptor with O_NOFOLLOW, so no path can escape, even if entries
/// are swapped concurrently. Symlinks are resolved manually, with this directory as the root. The directories of the
/// last path stay open, because archives are ordered depth first.
struct TreeWriter {
    /// An open directory and its path, with symlinks resolved.
    private struct Place {
        var path: [[UInt8]]
        var folder: OpenFile
    }

    private let top: Place
    private var open: [(name: [UInt8], place: Place)] = []
    /// Directories that were created only as parents of other entries.
    private(set) var implied = ImpliedFolders(bytesMax: ImageStoreLimits.maximumFolderTimesBytes)

    var root: OpenFile { top.folder }

    init(root: OpenFile) {
        top = Place(path: [], folder: root)
    }

    /// Splits a path from an archive. Drops leading slashes and `.`, and rejects `..`.
    static func components(of path: [UInt8]) throws -> [[UInt8]] {
        guard path.count <= ImageStoreLimits.maximumPathBytes else {
            throw Failure(
                .invalidArgument, "a path in the archive is longer than \(ImageStoreLimits.maximumPathBytes) bytes")
        }
        let parts = path.split(separator: UInt8(ascii: "/")).map(Array.init).filter { $0 != Array(".".utf8) }
        guard !parts.contains(Array("..".utf8)) else {
            throw Failure(
                .invalidArgument, "\(name(path)): a path in the archive has a \"..\", which could leave its folder")
        }
        guard parts.count <= ImageStoreLimits.maximumPathDepthComponents else {
            throw Failure(
                .invalidArgument,
                "a path in the archive has over \(ImageStoreLimits.maximumPathDepthComponents) components")
        }
        return parts
    }

    /// Opens the directory at this path. If `creating`, missing directories are created with mode 0755, as in tar.
    mutating func folder(_ components: ArraySlice<[UInt8]>, creating: Bool = true) throws -> OpenFile {
        try place(components, creating: creating).folder
    }

    /// Records that the archive has an explicit entry for this directory.
    mutating func name(folder components: ArraySlice<[UInt8]>) throws {
        implied.remove(try place(components, creating: false).path)
    }

    private mutating func place(_ components: ArraySlice<[UInt8]>, creating: Bool) throws -> Place {
        var common = 0
        for (wanted, have) in zip(components, open) {
            guard wanted == have.name else { break }
            common += 1
        }
        open.removeSubrange(common...)
        var hops = 0
        for component in components.dropFirst(common) {
            let next = try step(open.last?.place ?? top, component, creating: creating, &hops)
            open.append((component, next))
        }
        return open.last?.place ?? top
    }

    /// Descends by one component.
    private mutating func step(
        _ place: Place, _ component: [UInt8], creating: Bool, _ hops: inout Int
    ) throws -> Place {
        let (parent, name, path) = (place.folder, nullTerminated(component), place.path + [component])
        // Through symlinks a path can reach a depth greater than its number of components, and removal must recurse
        // that deep.
        guard path.count <= ImageStoreLimits.maximumPathDepthComponents else {
            throw Failure(
                .invalidArgument, "\(Self.name(component)): a folder with more than \(path.count - 1) above it")
        }
        if let folder = try Self.openFolder(in: parent, name) { return Place(path: path, folder: folder) }
        if let target = Self.linkTarget(parent, name) {
            hops += 1
            guard hops <= ImageStoreLimits.maximumPathLinkHops else {
                throw Failure(.invalidArgument, "\(Self.name(path)): too many symbolic links on the way")
            }
            return try follow(target, from: place, creating: creating, &hops)
        }
        if creating, Self.status(parent, name) == nil || Self.isWhiteout(parent, name) {
            try makeFolder(in: parent, name)
            if let folder = try Self.openFolder(in: parent, name) {
                try implied.insert(path)
                return Place(path: path, folder: folder)
            }
        }
        throw Failure(.invalidArgument, "\(Self.name(path)): \(text(name)) on its way is no folder in this layer")
    }

    private mutating func follow(
        _ target: [UInt8], from place: Place, creating: Bool, _ hops: inout Int
    ) throws -> Place {
        var place = target.first == UInt8(ascii: "/") ? top : place
        for part in target.split(separator: UInt8(ascii: "/")).map(Array.init) where part != Array(".".utf8) {
            place =
                part == Array("..".utf8) ? try parent(of: place) : try step(place, part, creating: creating, &hops)
        }
        return place
    }

    /// Opens the parent directory. The root is its own parent.
    private func parent(of place: Place) throws -> Place {
        let path = Array(place.path.dropLast())
        var folder = top.folder
        for name in path { folder = try OpenFile(in: folder, nullTerminated(name), O_RDONLY | O_DIRECTORY) }
        return Place(path: path, folder: folder)
    }

    /// Nil if the entry is missing or not a directory. A symlink gives ELOOP or ENOTDIR, depending on the kernel.
    private static func openFolder(in parent: OpenFile, _ name: [CChar]) throws(FileError) -> OpenFile? {
        let descriptor = openat(parent.descriptor, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW)
        if descriptor >= 0 { return OpenFile(owning: descriptor) }
        guard [ENOENT, ELOOP, ENOTDIR].contains(errno) else { throw FileError("open", text(name)) }
        return nil
    }

    /// Creates the directory unless it exists, replacing any other entry of that name.
    ///
    /// If it replaces a whiteout of the same layer, it becomes opaque, so that the content of lower layers stays
    /// hidden.
    func makeFolder(in parent: OpenFile, _ name: [CChar]) throws {
        if try Self.makeNewFolder(in: parent, name) { return }
        let replacesWhiteout = Self.isWhiteout(parent, name)
        if !replacesWhiteout, let status = Self.status(parent, name), status.st_mode & S_IFMT == S_IFDIR { return }
        guard unlinkat(parent.descriptor, name, 0) == 0 else { throw FileError("remove", text(name)) }
        guard try Self.makeNewFolder(in: parent, name) else { throw FileError("mkdir", text(name), EEXIST) }
        if replacesWhiteout { try Self.makeOpaque(OpenFile(in: parent, name, O_RDONLY | O_DIRECTORY)) }
    }

    /// Returns false if the name exists. Sets the mode again, because mkdir applies the umask.
    private static func makeNewFolder(in parent: OpenFile, _ name: [CChar]) throws(FileError) -> Bool {
        guard mkdirat(parent.descriptor, name, 0o755) == 0 else {
            if errno == EEXIST { return false }
            throw FileError("mkdir", text(name))
        }
        guard fchmodat(parent.descriptor, name, 0o755, 0) == 0 else { throw FileError("chmod", text(name)) }
        return true
    }

    static func status(_ parent: OpenFile, _ name: [CChar]) -> stat? {
        var status = stat()
        return fstatat(parent.descriptor, name, &status, AT_SYMLINK_NOFOLLOW) == 0 ? status : nil
    }

    /// The target of a symlink; nil for any other entry.
    static func linkTarget(_ parent: OpenFile, _ name: [CChar]) -> [UInt8]? {
        var buffer = [CChar](repeating: 0, count: ImageStoreLimits.maximumPathBytes)
        let count = readlinkat(parent.descriptor, name, &buffer, buffer.count)
        return count < 0 ? nil : buffer.prefix(count).map { UInt8(bitPattern: $0) }
    }

    /// An overlayfs whiteout is a character device 0/0 (kernel, Documentation/filesystems/overlayfs.rst).
    static func isWhiteout(_ parent: OpenFile, _ name: [CChar]) -> Bool {
        status(parent, name).map { $0.st_mode & S_IFMT == S_IFCHR && $0.st_rdev == 0 } ?? false
    }

    /// Marks a directory as opaque for overlayfs, which hides its content in lower layers.
    static func makeOpaque(_ folder: OpenFile) throws(FileError) {
        guard fsetxattr(folder.descriptor, MountTree.opaqueAttribute, "y", 1, 0) == 0 else {
            throw FileError("set \(MountTree.opaqueAttribute) on", "a folder of the layer")
        }
    }

    static func isOpaque(_ folder: OpenFile) -> Bool {
        var value: UInt8 = 0
        return fgetxattr(folder.descriptor, MountTree.opaqueAttribute, &value, 1) == 1 && value == UInt8(ascii: "y")
    }

    static func name(_ path: [UInt8]) -> String { String(decoding: path, as: UTF8.self) }

    private static func name(_ path: [[UInt8]]) -> String { name(Array(path.joined(separator: [UInt8(ascii: "/")]))) }
}
