import Archives
import CArchive
import CLinux
import Glibc
import ImageStore
import LinuxSystem
import NIOCore
import Primitives

/// A tar archive of a tree, produced chunk by chunk. Between chunks it holds open directories, but no thread.
///
/// The container may change its files meanwhile. Deleted files are omitted, and so are bytes appended after a
/// file's header was written. The archive fails if a file can no longer supply the bytes that its header announces.
struct TreeArchive: ArchiveMaking {
    enum Form: Sendable {
        /// Files for a user's machine. File capabilities are the only extended attributes kept, because every machine
        /// supports them.
        case files
        /// A whole root file system.
        case root
        /// A program's changes in the overlayfs upper directory, in image layer format (OCI image spec, layer.md).
        case layer
        /// Like `layer`, for a tree in which no program ran.
        case copies

        var isOfChanges: Bool { self == .layer || self == .copies }
    }

    private struct Level {
        let folder: SharedDescriptor
        var names: ArraySlice<[UInt8]>
        /// Prepended to the names in the archive.
        let prefix: [UInt8]
        /// The directory's path in the container, with a trailing slash.
        let place: [UInt8]
    }

    struct Content {
        let file: SharedDescriptor
        let path: [UInt8]
        var bytesLeft: Int64
        let padding: Int
        var check = RewriteCheck()
    }

    private let form: Form
    /// Retained until the end, because releasing it drops the mounts.
    private let view: TreeView
    private var levels: [Level] = []
    private var content: Content?
    private var first: [UInt8] = []
    /// The first name of each hard-linked file, and how many more links may follow.
    private var linked: [Inode: (path: [UInt8], left: UInt64)] = [:]
    private var isAtEnd = false

    private init(_ form: Form, _ view: TreeView) {
        self.form = form
        self.view = view
    }

    /// Archives a path; entry names start with its last component.
    init(of path: ContainerPath, in view: TreeView) throws(FileProblem) {
        self.init(.files, view)
        do throws(Errno) {
            if try view.find(path).status().st_mode & S_IFMT == S_IFDIR {
                let folder = try view.root.open(path.text, O_RDONLY | O_DIRECTORY)
                let name = path.base == "/" ? [] : Array(path.base.utf8)
                first = header(of: try entry(name + slash, .directory, try folder.status(), of: folder))
                let place = path.names.isEmpty ? slash : Array(path.text.utf8) + slash
                let names = try folder.names()
                levels = [
                    Level(folder: SharedDescriptor(folder), names: names[...], prefix: name + slash, place: place)
                ]
            } else {
                let parent = "/" + path.names.dropLast().joined(separator: "/")
                let folder = SharedDescriptor(try view.root.open(parent, O_RDONLY | O_DIRECTORY))
                levels = [Level(folder: folder, names: [Array(path.base.utf8)], prefix: [], place: [])]
            }
        } catch { throw FileProblem(path: Array(path.text.utf8), error: error) }
    }

    /// Archives an open directory of the view under another name.
    init(of place: borrowing OwnedDescriptor, named name: String, in view: TreeView) throws(Errno) {
        self.init(.files, view)
        let folder = SharedDescriptor(try place.open(nullTerminated(".".utf8), O_RDONLY | O_DIRECTORY))
        let prefix: [UInt8] = Array(name.utf8) + slash
        first = header(of: try entry(prefix, .directory, try folder.descriptor.status(), of: folder.descriptor))
        levels = [Level(folder: folder, names: try folder.descriptor.names()[...], prefix: prefix, place: prefix)]
    }

    /// Archives the whole view, excluding the root directory itself.
    init(contentOf view: TreeView, _ form: Form) throws(FileProblem) {
        self.init(form, view)
        do throws(Errno) {
            let folder = try view.root.open("/", O_RDONLY | O_DIRECTORY)
            let names = try folder.names()
            levels = [Level(folder: SharedDescriptor(folder), names: names[...], prefix: [], place: slash)]
        } catch { throw FileProblem(path: slash, error: error) }
    }

    /// Nil at the end.
    mutating func next() throws -> ByteBuffer? {
        guard !isAtEnd else { return nil }
        var piece = ByteBuffer()
        piece.reserveCapacity(ContainerFileLimits.pieceBytes + TarEntry.blockBytes)
        piece.writeBytes(first)
        first = []
        while piece.readableBytes < ContainerFileLimits.pieceBytes {
            if let content {
                self.content = try TreeArchive.copy(content, to: &piece)
            } else if let level = levels.last {
                guard let name = level.names.first else {
                    levels.removeLast()
                    continue
                }
                levels[levels.count - 1].names.removeFirst()
                do throws(Errno) {
                    try add(name, of: level, to: &piece)
                } catch { throw FileProblem(path: level.place + name, error: error) }
            } else {
                piece.writeBytes(TarEntry.end)
                isAtEnd = true
                break
            }
        }
        return piece
    }

    // MARK: Entries

    private mutating func add(_ name: [UInt8], of level: Level, to piece: inout ByteBuffer) throws(Errno) {
        let folder = level.folder
        let terminated = nullTerminated(name)
        guard let status = try folder.descriptor.status(of: terminated) else { return }
        let path = level.prefix + name
        if form == .layer, RuntimeMountPoints.contains(level.place + name), try isEmpty(status, terminated, folder) {
            return
        }
        if status.st_mode & S_IFMT != S_IFDIR, let earlier = otherName(of: status, path) {
            piece.writeBytes(header(of: LayerEntry(path: path, .hardLink(target: earlier), status)))
            return
        }
        switch status.st_mode & S_IFMT {
        case S_IFDIR: try addFolder(terminated, path, level, to: &piece)
        case S_IFREG: try addFile(terminated, path, folder, to: &piece)
        case S_IFLNK:
            let target = try folder.descriptor.link(terminated)
            piece.writeBytes(header(of: LayerEntry(path: path, .symbolicLink(target: target), status)))
        case S_IFIFO: piece.writeBytes(header(of: LayerEntry(path: path, .fifo, status)))
        case S_IFCHR where form.isOfChanges && status.st_rdev == 0:
            let hidden = level.prefix + Array(".wh.".utf8) + name
            piece.writeBytes(header(of: LayerEntry(path: hidden, .file, status)))
        case S_IFCHR, S_IFBLK:
            let device = LayerEntry.Kind.device(
                status.st_mode & S_IFMT, major: clinux_major(UInt64(status.st_rdev)),
                minor: clinux_minor(UInt64(status.st_rdev)))
            piece.writeBytes(header(of: LayerEntry(path: path, device, status)))
        default: break  // Sockets cannot be archived.
        }
    }

    private mutating func addFolder(
        _ name: [CChar], _ path: [UInt8], _ level: Level, to piece: inout ByteBuffer
    ) throws(Errno) {
        guard levels.count < ContainerFileLimits.depthFolders else { throw .nameTooLong }
        guard let folder = try open(name, in: level.folder, O_RDONLY | O_DIRECTORY) else { return }
        let status = try folder.descriptor.status()
        piece.writeBytes(
            header(of: try entry(path + slash, .directory, status, of: folder.descriptor)))
        if form.isOfChanges, try FileAttributes.isOpaque(folder.descriptor) {
            let mark = path + Array("/.wh..wh..opq".utf8)
            piece.writeBytes(header(of: LayerEntry(path: mark, .file, status)))
        }
        let names = try folder.descriptor.names()
        let place = level.place + Array(path.dropFirst(level.prefix.count)) + slash
        levels.append(Level(folder: folder, names: names[...], prefix: path + slash, place: place))
    }

    private mutating func addFile(
        _ name: [CChar], _ path: [UInt8], _ folder: SharedDescriptor, to piece: inout ByteBuffer
    ) throws(Errno) {
        // O_NONBLOCK: the file may have been replaced by a FIFO, whose open blocks until it has a writer.
        guard let file = try open(name, in: folder, O_RDONLY | O_NONBLOCK) else { return }
        let status = try file.descriptor.status()
        guard status.st_mode & S_IFMT == S_IFREG else { return }
        var entry = try entry(path, .file, status, of: file.descriptor)
        entry.size = Int64(status.st_size)
        guard entry.size > ContainerFileLimits.pieceBytes else {
            // A small file is read before its header is written, so that programs may rewrite it at any time.
            var bytes = ByteBuffer()
            try TreeArchive.read(Int(entry.size), of: file, to: &bytes)
            entry.size = Int64(bytes.readableBytes)
            piece.writeBytes(header(of: entry))
            piece.writeBuffer(&bytes)
            piece.writeRepeatingByte(0, count: TarEntry.padding(entry.size))
            return
        }
        piece.writeBytes(header(of: entry))
        content = Content(
            file: file, path: path, bytesLeft: entry.size, padding: TarEntry.padding(entry.size))
    }

    /// Nil if the entry was removed or replaced in the meantime.
    private func open(_ name: [CChar], in folder: SharedDescriptor, _ flags: Int32) throws(Errno) -> SharedDescriptor? {
        do throws(Errno) {
            return SharedDescriptor(try folder.descriptor.open(name, flags))
        } catch {
            // EACCES shows a change only if a device has taken the name. Otherwise a file server refuses root.
            if error == .accessDenied, let status = try folder.descriptor.status(of: name),
                [S_IFREG, S_IFDIR].contains(status.st_mode & S_IFMT)
            {
                throw error
            }
            let hasChanged: [Errno] = [.noSuchFile, .tooManyLinks, .notDirectory, .accessDenied, Errno(ENXIO)]
            if hasChanged.contains(error) { return nil }
            throw error
        }
    }

    private func header(of entry: LayerEntry) -> [UInt8] {
        var entry = entry
        if let ids = view.ids { entry.translateIDs(ids.inner) }
        return TarHeader.blocks(of: entry)
    }

    private func entry(
        _ path: [UInt8], _ kind: LayerEntry.Kind, _ status: stat, of file: borrowing OwnedDescriptor
    ) throws(Errno) -> LayerEntry {
        var entry = LayerEntry(path: path, kind, status)
        entry.xattrs = try FileAttributes.read(file, capabilitiesOnly: form == .files)
        return entry
    }

    /// The name under which the archive already contains this inode, if any.
    private mutating func otherName(of status: stat, _ path: [UInt8]) -> [UInt8]? {
        guard status.st_nlink > 1, status.st_rdev == 0, status.st_mode & S_IFMT != S_IFCHR else { return nil }
        let inode = Inode(status)
        guard let known = linked[inode] else {
            linked[inode] = (path, UInt64(status.st_nlink) - 1)
            return nil
        }
        linked[inode] = known.left > 1 ? (known.path, known.left - 1) : nil
        return known.path
    }

    private func isEmpty(_ status: stat, _ name: [CChar], _ folder: SharedDescriptor) throws(Errno) -> Bool {
        switch status.st_mode & S_IFMT {
        case S_IFREG: status.st_size == 0
        case S_IFDIR: try open(name, in: folder, O_RDONLY | O_DIRECTORY)?.descriptor.names().isEmpty ?? false
        default: false
        }
    }

    // MARK: Content

    /// Appends the file's next bytes, and fewer than `count` only at its end.
    private static func read(_ count: Int, of file: SharedDescriptor, to piece: inout ByteBuffer) throws(Errno) {
        var missing = count
        while missing > 0 {
            let found = try piece.append(upTo: missing, from: file)
            if found == 0 { return }
            missing -= found
        }
    }

    /// Appends the next chunk of a file. Returns the remainder, or nil if the file is complete.
    static func copy(_ content: Content, to piece: inout ByteBuffer) throws -> Content? {
        var content = content
        let (file, before) = (content.file, piece.readableBytes)
        do {
            try read(Int(min(content.bytesLeft, Int64(ContainerFileLimits.pieceBytes))), of: file, to: &piece)
            let chunk = piece.readableBytesView.dropFirst(before)
            guard try content.check.accepts(chunk, read: { try file.descriptor.read(upTo: $0, at: $1) }) else {
                let name = String(decoding: content.path, as: UTF8.self)
                throw Failure(.conflict, "\(name) became shorter or was rewritten while it was read: try again")
            }
        } catch let error as Errno { throw FileProblem(path: content.path, error: error) }
        content.bytesLeft -= Int64(piece.readableBytes - before)
        if content.bytesLeft > 0 { return content }
        piece.writeRepeatingByte(0, count: content.padding)
        return nil
    }
}

private let slash = [UInt8(ascii: "/")]

extension LayerEntry {
    /// Times in whole seconds, as Docker writes them.
    fileprivate init(path: [UInt8], _ kind: Kind, _ status: stat) {
        self.init(
            path: path, kind: kind, mode: status.st_mode & 0o7777, owner: status.st_uid, group: status.st_gid,
            modified: timespec(tv_sec: status.st_mtim.tv_sec, tv_nsec: 0))
    }
}

extension ByteBuffer {
    /// Appends what one read of the file gives, and returns its length: 0 at the end of the file.
    mutating func append(upTo count: Int, from file: SharedDescriptor) throws(Errno) -> Int {
        var failure: Errno?
        let found = writeWithUnsafeMutableBytes(minimumWritableBytes: count) { bytes in
            do throws(Errno) {
                return try file.descriptor.read(into: UnsafeMutableRawBufferPointer(rebasing: bytes.prefix(count)))
            } catch {
                failure = error
                return 0
            }
        }
        if let failure { throw failure }
        return found
    }
}
