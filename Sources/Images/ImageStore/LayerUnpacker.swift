import CArchive
import Glibc
import Primitives

/// Unpacks one tar stream into a directory, converting whiteouts to the overlayfs format.
struct LayerUnpacker {
    /// How the archive's entries are interpreted.
    enum Mode {
        /// A layer, with whiteouts, owners and devices.
        case layer
        /// A bundle of files (`docker save`): only regular files, directories and links, all owned by this process.
        case files
    }

    struct Totals {
        var entries = 0
        /// Total size of files and symlinks.
        var bytes: Int64 = 0
    }

    private let mode: Mode
    private var tree: TreeWriter
    private(set) var totals = Totals()
    /// Applied at the end, because creating files changes the times of their directories.
    private var folderTimes = FolderTimes(bytesMax: ImageStoreLimits.maximumFolderTimesBytes)
    private var space = DiskSpace()

    private init(mode: Mode, root: OpenFile) {
        self.mode = mode
        tree = TreeWriter(root: root)
    }

    /// Unpacks all of `file` into `folder`; blocks. Returns the digest of the uncompressed archive.
    @discardableResult
    static func unpack(
        _ file: OpenFile, into folder: OpenFile, mode: Mode
    ) throws -> (diffID: ContentDigest, compression: Compression, totals: Totals, implied: ImpliedFolders) {
        try unpack(DecompressedBytes(file), into: folder, mode: mode)
    }

    @discardableResult
    static func unpack(
        _ source: DecompressedBytes, into folder: OpenFile, mode: Mode
    ) throws -> (diffID: ContentDigest, compression: Compression, totals: Totals, implied: ImpliedFolders) {
        var unpacker = LayerUnpacker(mode: mode, root: folder)
        do {
            let tar = try LayerReader(source)
            while var entry = try tar.next() {
                entry.fitOwnerToNode()
                try unpacker.add(entry, from: tar)
            }
        }
        try unpacker.setFolderTimes()
        let (diffID, compression) = try source.finish()
        return (diffID, compression, unpacker.totals, unpacker.tree.implied)
    }

    private mutating func add(_ entry: LayerEntry, from tar: LayerReader) throws {
        totals.entries += 1
        guard totals.entries <= ImageStoreLimits.maximumLayerEntries else {
            throw Failure(
                .resourceExhausted, "the archive has more than \(ImageStoreLimits.maximumLayerEntries) members")
        }
        // Every entry takes at least one block.
        try space.take(ImageStoreLimits.smallestFileBytes, for: tree.root, path: TreeWriter.name(entry.path))
        let path = try TreeWriter.components(of: entry.path)
        guard let last = path.last else {
            if mode == .layer, case .directory = entry.kind { try addFolder(entry, path) }
            return
        }
        if mode == .layer, let whiteout = try Whiteout(last) {
            return try add(whiteout, in: tree.folder(path.dropLast()))
        }
        do {
            try addMember(entry, path, last, from: tar)
        } catch let error as FileError {
            throw Failure(.internal, "cannot unpack \(TreeWriter.name(entry.path))", cause: error)
        }
    }

    private mutating func addMember(_ entry: LayerEntry, _ path: [[UInt8]], _ last: [UInt8], from tar: LayerReader)
        throws
    {
        let name = nullTerminated(last)
        switch entry.kind {
        case .directory:
            try tree.makeFolder(in: tree.folder(path.dropLast()), name)
            try addFolder(entry, path)
        case .file:
            try addFile(entry, in: tree.folder(path.dropLast()), name, from: tar)
        case .symbolicLink(let target):
            let parent = try clear(path, name)
            guard symlinkat(nullTerminated(target), parent.descriptor, name) == 0 else {
                throw FileError("symlink", text(name))
            }
            totals.bytes += Int64(target.count)
            try setOwnerAndTime(entry, in: parent, name)
        case .hardLink(let target):
            try addHardLink(entry, target, path, name)
        case .fifo:
            guard mode == .layer else { return }
            try addNode(entry, type: S_IFIFO, device: 0, in: clear(path, name), name)
        case .device(let type, let major, let minor):
            guard mode == .layer, !entry.isRefusedDevice else { return }
            try addNode(entry, type: type, device: image_makedev(major, minor), in: clear(path, name), name)
        case .unknown:
            throw Failure(.invalidArgument, "\(TreeWriter.name(entry.path)): a member of an unknown type")
        }
    }

    /// Removes any existing entry at `path`, and returns its parent directory.
    private mutating func clear(_ path: [[UInt8]], _ name: [CChar]) throws -> OpenFile {
        let parent = try tree.folder(path.dropLast())
        try Files.removeTree(name, in: parent)
        return parent
    }

    private mutating func addFolder(_ entry: LayerEntry, _ path: [[UInt8]]) throws {
        let folder = try tree.folder(path[...])
        guard mode == .layer else { return }
        try tree.name(folder: path[...])
        try setAttributes(entry, of: folder)
        try folderTimes.set(entry.modified, of: Array(path.joined(separator: [47])))
    }

    private mutating func addFile(
        _ entry: LayerEntry, in parent: OpenFile, _ name: [CChar], from tar: LayerReader
    ) throws {
        guard (0...ImageStoreLimits.maximumLayerBytes).contains(entry.size) else {
            throw Failure(.resourceExhausted, "\(TreeWriter.name(entry.path)): a file of \(entry.size) bytes")
        }
        totals.bytes = totals.bytes.saturatingAdd(entry.size)
        let file = try newFile(in: parent, name, mode: mode == .layer ? entry.mode & 0o777 : 0o600)
        var end: Int64 = 0
        try tar.content { bytes, offset in
            // libarchive checks offsets against the declared size, but a sparse map is untrusted, so check again.
            let (sum, overflow) = offset.addingReportingOverflow(Int64(bytes.count))
            guard offset >= 0, !overflow, sum <= entry.size else {
                throw Failure(.invalidArgument, "\(TreeWriter.name(entry.path)): its content exceeds its size")
            }
            try space.take(bytes.count, for: file, path: text(name))
            try file.write(bytes, at: offset, path: text(name))
            end = max(end, sum)
        }
        if end < entry.size, ftruncate(file.descriptor, off_t(entry.size)) != 0 {
            throw FileError("truncate", text(name))
        }
        guard mode == .layer else { return }
        try setAttributes(entry, of: file)
        let times = [entry.modified, entry.modified]
        guard futimens(file.descriptor, times) == 0 else { throw FileError("set times of", text(name)) }
    }

    /// Replaces any existing entry. Tries to create the file first, because most archives have no duplicates.
    private func newFile(in parent: OpenFile, _ name: [CChar], mode: mode_t) throws(FileError) -> OpenFile {
        let flags = O_WRONLY | O_CREAT | O_EXCL
        do throws(FileError) { return try OpenFile(in: parent, name, flags, mode: mode) } catch {
            guard error.number == EEXIST else { throw error }
            try Files.removeTree(name, in: parent)
            return try OpenFile(in: parent, name, flags, mode: mode)
        }
    }

    private mutating func addHardLink(_ entry: LayerEntry, _ target: [UInt8], _ path: [[UInt8]], _ name: [CChar]) throws
    {
        let targetPath = try TreeWriter.components(of: target)
        guard let targetLast = targetPath.last, targetPath != path else { return }
        let source = try tree.folder(targetPath.dropLast(), creating: false)
        let parent = try clear(path, name)
        // Without AT_SYMLINK_FOLLOW, a hard link to a symlink refers to the symlink itself.
        guard linkat(source.descriptor, nullTerminated(targetLast), parent.descriptor, name, 0) == 0 else {
            throw FileError("link to \(TreeWriter.name(target)) from", TreeWriter.name(entry.path))
        }
    }

    private func addNode(_ entry: LayerEntry, type: mode_t, device: dev_t, in parent: OpenFile, _ name: [CChar]) throws
    {
        guard mknodat(parent.descriptor, name, type | 0o600, device) == 0 else { throw FileError("mknod", text(name)) }
        try setOwnerAndTime(entry, in: parent, name)
        // This process has just created the node in a private directory, so it cannot have been replaced by a symlink.
        guard fchmodat(parent.descriptor, name, entry.mode, 0) == 0 else { throw FileError("chmod", text(name)) }
    }

    private func add(_ whiteout: Whiteout, in parent: OpenFile) throws {
        let hidden: [UInt8]
        switch whiteout {
        case .folder: return try TreeWriter.makeOpaque(parent)
        case .other: return
        case .name(let name): hidden = name
        }
        let name = nullTerminated(hidden)
        // A whiteout affects only lower layers. This layer's own entry stays, and becomes opaque if it is a directory.
        if let status = TreeWriter.status(parent, name) {
            if status.st_mode & S_IFMT == S_IFDIR {
                try TreeWriter.makeOpaque(OpenFile(in: parent, name, O_RDONLY | O_DIRECTORY))
            }
            return
        }
        guard mknodat(parent.descriptor, name, S_IFCHR, 0) == 0 else { throw FileError("make whiteout", text(name)) }
    }

    /// Sets owner, mode and xattrs. Compares owner and mode first, which is cheaper because most files are created with
    /// the right ones.
    private func setAttributes(_ entry: LayerEntry, of file: OpenFile) throws {
        var path: String { TreeWriter.name(entry.path) }
        var status = stat()
        guard fstat(file.descriptor, &status) == 0 else { throw FileError("stat", path) }
        let isOwned = status.st_uid == entry.owner && status.st_gid == entry.group
        // Owner first: changing it clears set-user-id bits and file capabilities.
        guard isOwned || fchown(file.descriptor, entry.owner, entry.group) == 0 else { throw FileError("chown", path) }
        guard isOwned && status.st_mode & 0o7777 == entry.mode || fchmod(file.descriptor, entry.mode) == 0 else {
            throw FileError("chmod", path)
        }
        for (name, value) in entry.xattrs where Self.isAllowed(text(name)) {
            let status = value.withUnsafeBytes { fsetxattr(file.descriptor, name, $0.baseAddress, $0.count, 0) }
            // Like Docker, accept the image even if the file system does not support xattrs.
            guard status == 0 || errno == EOPNOTSUPP || errno == EPERM else {
                throw FileError("set \(text(name)) on", path)
            }
        }
    }

    /// Whether an archive may set this xattr. The list omits `trusted.overlay.*` and `user.overlay.*`, with which an
    /// archive could redirect overlayfs to other directories, and `security.selinux`, which belongs to the host.
    static func isAllowed(_ xattr: String) -> Bool {
        xattr == "security.capability" || xattr == "system.posix_acl_access" || xattr == "system.posix_acl_default"
            || (xattr.hasPrefix("user.") && !xattr.hasPrefix("user.overlay."))
    }

    private func setOwnerAndTime(_ entry: LayerEntry, in parent: OpenFile, _ name: [CChar]) throws {
        guard mode == .layer else { return }
        guard fchownat(parent.descriptor, name, entry.owner, entry.group, AT_SYMLINK_NOFOLLOW) == 0 else {
            throw FileError("chown", text(name))
        }
        try setTime(entry.modified, in: parent, name)
    }

    private func setTime(_ modified: timespec, in parent: OpenFile, _ name: [CChar]) throws {
        let times = [modified, modified]
        guard utimensat(parent.descriptor, name, times, AT_SYMLINK_NOFOLLOW) == 0 else {
            throw FileError("set times of", text(name))
        }
    }

    private mutating func setFolderTimes() throws {
        for (joined, modified) in folderTimes.sorted {
            let path = joined.split(separator: 47).map(Array.init)
            // A later entry may have replaced the directory.
            guard let folder = try? tree.folder(path[...], creating: false) else { continue }
            let times = [modified, modified]
            guard futimens(folder.descriptor, times) == 0 else {
                throw FileError("set times of", TreeWriter.name(joined))
            }
        }
    }
}
