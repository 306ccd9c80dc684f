import CLinux
import Glibc
import ImageStore
import LinuxSystem
import Primitives

/// Extracts an archive into a directory of a container.
///
/// Paths are resolved as inside the container, including symlinks. Files other than mount points are replaced
/// atomically: a concurrent reader sees either the old or the new one.
struct ArchiveUnpacking {
    struct Options: Sendable {
        /// Refuse to replace a directory with a non-directory, or the reverse.
        var keepsFolders = false
        /// Merge a directory into an existing symlink to a directory, as `cp -r` does: images have symlinks such as
        /// /bin.
        var followsLinks = false
        /// The owner of all files; nil keeps the archive's owners.
        var owner: (user: UInt32, group: UInt32)?
        /// The directory is empty and has no readers, so files are created directly under their final names.
        var isNew = false
        /// Entries at these paths are refused.
        var covered = CoveredPaths()
        /// Refuse devices and pipes, and drop everything with which a program would gain privileges.
        var isPlain: Bool = false
    }

    private let view: TreeView
    /// The destination directory, with a trailing slash.
    private let target: [UInt8]
    private let options: Options
    /// Caches the last directory written to: archives list their entries directory by directory.
    private var latest: (path: [UInt8], folder: SharedDescriptor)?
    /// Caches the path of an open directory, without symlinks and with a trailing slash.
    private var resolved: (folder: SharedDescriptor, path: String)?
    /// Applied at the end, because writing into a directory changes its times.
    private var folderTimes = FolderTimes(bytesMax: ContainerFileLimits.folderTimesBytes)
    /// The archive ends with the file that was written last.
    private var isAtEnd = false
    /// The temporary name of an entry until it is complete.
    private let temporary = nullTerminated(".swarm-copy-\(UInt64.random(in: 0 ... .max))".utf8)

    /// - Parameter folder: a path without symlinks.
    init(into folder: String, of view: TreeView, _ options: Options) {
        self.view = view
        target = Array((folder == "/" ? "/" : folder + "/").utf8)
        self.options = options
    }

    mutating func unpack(_ archive: DecompressedBytes) throws {
        let tar = try LayerReader(archive)
        while !isAtEnd, var entry = try tar.next() {
            do {
                if let owner = options.owner { (entry.owner, entry.group) = (owner.user, owner.group) }
                // A client's own ids may be beyond the range, and are no reason to fail.
                if let ids = view.ids { entry.translateIDs { (try? ids.outer($0)) ?? ids.root } }
                entry.fitOwnerToNode()
                if options.isPlain { try ArchiveUnpacking.makePlain(&entry) }
                if !entry.isRefusedDevice { try add(entry, from: tar) }
            } catch let error as Errno { throw FileProblem(path: target + entry.path, error: error) }
        }
        for (path, time) in folderTimes.sorted {
            // A later entry may have replaced the directory.
            guard let folder = try? folder(path.split(separator: slash)[...]) else { continue }
            _ = futimens(folder.descriptor.number, [time, time])
        }
    }

    private static func makePlain(_ entry: inout LayerEntry) throws(Failure) {
        entry.xattrs = []
        switch entry.kind {
        case .device, .fifo:
            let path = String(decoding: entry.path, as: UTF8.self)
            throw Failure(.invalidArgument, "\(path) in the archive is a device or a pipe: leave it out")
        case .directory: break
        default: entry.mode &= 0o777
        }
    }

    private mutating func add(_ entry: LayerEntry, from tar: LayerReader) throws {
        let names = try ArchiveUnpacking.names(of: entry.path)
        // The destination directory itself stays unchanged.
        guard let last = names.last else { return }
        let folder = try folder(names.dropLast())
        let name = nullTerminated(last)
        var isFolder = false
        if case .directory = entry.kind { isFolder = true }
        try checkVisible(entry, at: names, in: folder)
        if isFolder, options.followsLinks, try leadsToFolder(name, in: folder, at: names) { return }
        if !options.isNew || isFolder { try makeWay(for: entry, folder, name) }
        switch entry.kind {
        case .directory:
            try addFolder(entry, folder, name)
            try folderTimes.set(entry.modified, of: Array(names.joined(separator: [slash])))
        case .file:
            var isLast = false
            try putInPlace(folder, name) { isLast = try addFile(entry, from: tar, in: folder, as: $0) }
            isAtEnd = isLast
        case .symbolicLink(let link):
            try putInPlace(folder, name) { name in
                try checked(symlinkat(nullTerminated(link), folder.descriptor.number, name))
                try setOwnerAndTime(entry, in: folder, name)
            }
        case .hardLink(let other): try addHardLink(to: other, folder, name)
        case .fifo: try addNode(entry, S_IFIFO, device: 0, folder, name)
        case .device(let type, let major, let minor):
            try addNode(entry, type, device: clinux_makedev(major, minor), folder, name)
        case .unknown:
            throw Failure(
                .invalidArgument, "\(String(decoding: entry.path, as: UTF8.self)): a member of an unknown type")
        }
    }

    // MARK: Paths

    private mutating func checkVisible(
        _ entry: LayerEntry, at names: [ArraySlice<UInt8>], in folder: SharedDescriptor
    ) throws {
        guard !options.covered.mounts.isEmpty, let name = names.last else { return }
        if resolved?.folder !== folder {
            let bytes = target + names.dropLast().joined(separator: [slash])
            let path = try view.resolve(ContainerPath(String(decoding: bytes, as: UTF8.self)))
            resolved = (folder, path == "/" ? path : path + "/")
        }
        let path = (resolved?.path ?? "") + String(decoding: name, as: UTF8.self)
        // The archive of a root file system has the mount points, and placeholders for devices.
        if target == [slash] {
            if case .directory = entry.kind { return }
            if entry.size == 0, path.hasPrefix("/dev/") { return }
        }
        if case .directory = entry.kind, options.covered.mounts.contains(where: { $0.path == path }) { return }
        try options.covered.check(path)
    }

    /// Splits a path. `..` is resolved lexically and must not escape the destination.
    private static func names(of path: [UInt8]) throws(Failure) -> [ArraySlice<UInt8>] {
        var names: [ArraySlice<UInt8>] = []
        for part in path.split(separator: slash) where !part.elementsEqual(".".utf8) {
            guard part.elementsEqual("..".utf8) else {
                names.append(part)
                continue
            }
            guard names.popLast() != nil else {
                throw Failure(
                    .invalidArgument,
                    "\(String(decoding: path, as: UTF8.self)): a path in the archive leads out of the folder")
            }
        }
        return names
    }

    /// Opens the directory at these components below the target, creating missing ones as tar does.
    private mutating func folder(_ names: ArraySlice<ArraySlice<UInt8>>) throws(Errno) -> SharedDescriptor {
        let path = target + names.joined(separator: [slash])
        if let latest, latest.path == path { return latest.folder }
        let folder: SharedDescriptor
        do throws(Errno) {
            folder = try open(path)
        } catch {
            guard error == .noSuchFile, let last = names.last else { throw error }
            let parent = try self.folder(names.dropLast())
            let name = nullTerminated(last)
            try checked(mkdirat(parent.descriptor.number, name, 0o755))
            folder = try open(path)
        }
        latest = (path, folder)
        return folder
    }

    private func leadsToFolder(
        _ name: [CChar], in folder: SharedDescriptor, at names: [ArraySlice<UInt8>]
    ) throws(Errno) -> Bool {
        guard let status = try folder.descriptor.status(of: name), status.st_mode & S_IFMT == S_IFLNK else {
            return false
        }
        return (try? open(target + names.joined(separator: [slash]))) != nil
    }

    private func open(_ path: [UInt8]) throws(Errno) -> SharedDescriptor {
        SharedDescriptor(try view.root.open(nullTerminated(path), O_RDONLY | O_DIRECTORY))
    }

    /// Removes the existing entry if exactly one of the two is a directory. Otherwise directories are merged and files
    /// replaced.
    private mutating func makeWay(for entry: LayerEntry, _ folder: SharedDescriptor, _ name: [CChar]) throws {
        guard let existing = try folder.descriptor.status(of: name) else { return }
        let isFolder = existing.st_mode & S_IFMT == S_IFDIR
        var wantsFolder = false
        if case .directory = entry.kind { wantsFolder = true }
        guard isFolder != wantsFolder else {
            // The cached directory's path may go through this symlink.
            if existing.st_mode & S_IFMT == S_IFLNK { latest = nil }
            return
        }
        guard !options.keepsFolders else {
            let path = String(decoding: target + entry.path, as: UTF8.self)
            throw Failure(
                .invalidArgument,
                isFolder
                    ? "cannot overwrite directory \"\(path)\" with non-directory"
                    : "cannot overwrite non-directory \"\(path)\" with directory")
        }
        latest = nil
        try File.removeTree(name, in: folder.descriptor)
    }

    // MARK: Entries

    private func addFolder(_ entry: LayerEntry, _ parent: SharedDescriptor, _ name: [CChar]) throws(Errno) {
        if mkdirat(parent.descriptor.number, name, 0o700) == -1, Errno.current != .exists { throw Errno.current }
        try setAttributes(entry, of: try parent.descriptor.open(name, O_RDONLY | O_DIRECTORY))
    }

    /// Creates an entry under the temporary name and renames it when complete.
    ///
    /// - Parameter make: creates the entry under the name passed to it.
    private func putInPlace(_ folder: SharedDescriptor, _ name: [CChar], _ make: ([CChar]) throws -> Void) throws {
        let number = folder.descriptor.number
        if options.isNew {
            do { return try make(name) } catch let error as Errno where error == .exists {
                // The archive has the name twice.
                try File.removeTree(name, in: folder.descriptor)
                return try make(name)
            }
        }
        // If both names are hard links to the same file, rename(2) leaves both in place.
        defer { unlinkat(number, temporary, 0) }
        try make(temporary)
        guard renameat(number, temporary, number, name) == -1 else { return }
        let error = Errno.current
        // The target is a mount point, like /etc/hosts: overwrite its content instead.
        guard error == .busy, let there = try folder.descriptor.status(of: name), there.st_mode & S_IFMT == S_IFREG
        else {
            throw error
        }
        let source = try folder.descriptor.open(temporary, O_RDONLY | O_NONBLOCK)
        let mounted = try folder.descriptor.open(name, O_WRONLY | O_TRUNC)
        while case let piece = try source.read(upTo: ContainerFileLimits.pieceBytes), !piece.isEmpty {
            try mounted.write(all: piece)
        }
    }

    /// - Returns: whether the archive ends right after the file's last byte, without block padding. This happens when
    ///   `docker build -f -` adds the Dockerfile to a context.
    private func addFile(
        _ entry: LayerEntry, from tar: LayerReader, in folder: SharedDescriptor, as name: [CChar]
    ) throws -> Bool {
        let file = try folder.descriptor.open(name, O_WRONLY | O_CREAT | O_EXCL, mode: 0o600)
        var end: Int64 = 0
        var isLast = false
        do {
            try tar.content { bytes, offset in
                // The gap is a hole in a sparse file.
                if offset != end { try checked(lseek(file.number, off_t(offset), SEEK_SET)) }
                try file.write(buffer: bytes)
                end = offset + Int64(bytes.count)
            }
        } catch let problem as ArchiveProblem where end > 0 && end == entry.size && problem.isOfLastBlock {
            isLast = true
        }
        if end < entry.size { try checked(ftruncate(file.number, off_t(entry.size))) }
        try setAttributes(entry, of: file)
        try checked(futimens(file.number, [entry.modified, entry.modified]))
        try file.close()
        return isLast
    }

    private mutating func addHardLink(to other: [UInt8], _ folder: SharedDescriptor, _ name: [CChar]) throws {
        let names = try ArchiveUnpacking.names(of: other)
        guard let last = names.last else { throw Errno.invalidArgument }
        let source = try self.folder(names.dropLast())
        try putInPlace(folder, name) { name in
            let target = nullTerminated(last)
            try checked(linkat(source.descriptor.number, target, folder.descriptor.number, name, 0))
        }
    }

    private func addNode(
        _ entry: LayerEntry, _ type: mode_t, device: UInt64, _ folder: SharedDescriptor, _ name: [CChar]
    ) throws {
        try putInPlace(folder, name) { name in
            try checked(mknodat(folder.descriptor.number, name, type | entry.mode, dev_t(device)))
            try setOwnerAndTime(entry, in: folder, name)
        }
    }

    // MARK: Attributes

    /// Owner first: changing it clears set-user-id bits and file capabilities.
    private func setAttributes(_ entry: LayerEntry, of file: borrowing OwnedDescriptor) throws(Errno) {
        try checked(fchown(file.number, entry.owner, entry.group))
        try checked(fchmod(file.number, entry.mode))
        for (name, value) in entry.xattrs {
            let text = String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
            guard PortableAttributes.contains(text) else { continue }
            let result = value.withUnsafeBytes { fsetxattr(file.number, name, $0.baseAddress, $0.count, 0) }
            // Missing xattr support, or no room for a large one, is no reason to fail. A full disk fails the next
            // write.
            let harmless: [Errno] = [.notSupported, .operationNotPermitted, .noSpace, Errno(E2BIG)]
            if result == -1, !harmless.contains(Errno.current) { throw Errno.current }
        }
    }

    /// For entries that cannot be opened: symlinks, FIFOs and devices.
    private func setOwnerAndTime(_ entry: LayerEntry, in folder: SharedDescriptor, _ name: [CChar]) throws(Errno) {
        let number = folder.descriptor.number
        try checked(fchownat(number, name, entry.owner, entry.group, AT_SYMLINK_NOFOLLOW))
        try checked(utimensat(number, name, [entry.modified, entry.modified], AT_SYMLINK_NOFOLLOW))
    }
}

extension ArchiveProblem {
    /// Matches libarchive's message for a tar archive that ends within a block.
    fileprivate var isOfLastBlock: Bool { description.hasPrefix("Truncated input file") }
}

private let slash = UInt8(ascii: "/")
