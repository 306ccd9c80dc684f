import Archives
import CArchive
import CLinux
import Dockerfile
import Glibc
import ImageStore
import LinuxSystem
import NIOCore
import Primitives

/// A tar archive of selected files, produced chunk by chunk.
struct SelectionArchive: ArchiveMaking {
    struct Rules: Sendable {
        /// The owner of all files; nil keeps their owners.
        var owner: (user: UInt32, group: UInt32)?
        var mode: ModeChange?
        /// For digests: the modification time says nothing about the content.
        var leavesOutTimes = false
        /// The new name of a single file.
        var name: [UInt8]?
        /// Prepended to each name.
        var prefix: [UInt8] = []
        /// Write further names of a file as hard links to the first. Safe only without duplicate names or conflicts at
        /// the destination.
        var keepsHardLinks = false
    }

    private struct Content {
        let file: SharedDescriptor
        let path: [UInt8]
        var bytesLeft: Int64
        let padding: Int
    }

    private let view: TreeView
    private let rules: Rules
    private var files: ArraySlice<FileSelection.File>
    private var content: Content?
    /// The first name of each file with several hard links.
    private var linked: [Inode: [UInt8]] = [:]
    /// Bytes written before the first file.
    private var first: [UInt8]
    private var isAtEnd = false

    init(_ selection: FileSelection, _ rules: Rules, after first: [UInt8] = []) {
        view = selection.view
        files = selection.files[...]
        self.rules = rules
        self.first = first
    }

    /// Nil at the end.
    mutating func next() throws(FileProblem) -> ByteBuffer? {
        guard !isAtEnd else { return nil }
        var piece = ByteBuffer()
        piece.reserveCapacity(ContainerFileLimits.pieceBytes + TarEntry.blockBytes)
        piece.writeBytes(first)
        first = []
        while piece.readableBytes < ContainerFileLimits.pieceBytes {
            if let open = content {
                do throws(Errno) {
                    content = try SelectionArchive.copy(open, to: &piece)
                } catch { throw FileProblem(path: open.path, error: error) }
            } else if let file = files.popFirst() {
                do throws(Errno) {
                    try add(file, to: &piece)
                } catch { throw FileProblem(path: file.path, error: error) }
            } else {
                piece.writeBytes(TarEntry.end)
                isAtEnd = true
                break
            }
        }
        return piece
    }

    private mutating func add(_ file: FileSelection.File, to piece: inout ByteBuffer) throws(Errno) {
        let name = rules.prefix + (rules.name ?? file.name)
        switch file.kind {
        case .file:
            if rules.keepsHardLinks, let inode = file.inode {
                if let earlier = linked[inode] {
                    piece.writeBytes(TarHeader.blocks(of: entry(file, name, .hardLink(target: earlier))))
                    return
                }
                linked[inode] = name
            }
            let opened = try view.root.open(nullTerminated(file.path), O_RDONLY | O_NONBLOCK)
            var entry = entry(file, name, .file)
            entry.size = file.sizeBytes
            entry.xattrs = try FileAttributes.read(opened, capabilitiesOnly: false)
            piece.writeBytes(TarHeader.blocks(of: entry))
            if file.sizeBytes > 0 {
                content = Content(
                    file: SharedDescriptor(opened), path: file.path, bytesLeft: file.sizeBytes,
                    padding: TarEntry.padding(file.sizeBytes))
            }
        case .folder:
            let opened = try view.root.open(nullTerminated(file.path), O_RDONLY | O_DIRECTORY)
            var entry = entry(file, name + [UInt8(ascii: "/")], .directory)
            entry.xattrs = try FileAttributes.read(opened, capabilitiesOnly: false)
            piece.writeBytes(TarHeader.blocks(of: entry))
        case .link(let target): piece.writeBytes(TarHeader.blocks(of: entry(file, name, .symbolicLink(target: target))))
        case .pipe: piece.writeBytes(TarHeader.blocks(of: entry(file, name, .fifo)))
        case .device(let isBlock, let major, let minor):
            let kind = LayerEntry.Kind.device(isBlock ? S_IFBLK : S_IFCHR, major: major, minor: minor)
            piece.writeBytes(TarHeader.blocks(of: entry(file, name, kind)))
        }
    }

    private func entry(_ file: FileSelection.File, _ name: [UInt8], _ kind: LayerEntry.Kind) -> LayerEntry {
        var mode = file.mode
        switch kind {
        case .symbolicLink: break
        case .directory: mode = rules.mode?.applied(to: mode, isFolder: true) ?? mode
        default: mode = rules.mode?.applied(to: mode, isFolder: false) ?? mode
        }
        return LayerEntry(
            path: name, kind: kind, mode: mode, owner: rules.owner?.user ?? file.user,
            group: rules.owner?.group ?? file.group,
            modified: timespec(tv_sec: rules.leavesOutTimes ? 0 : file.modifiedSeconds, tv_nsec: 0))
    }

    /// Appends the next chunk of a file. Returns the remainder, or nil if the file is complete.
    private static func copy(_ content: Content, to piece: inout ByteBuffer) throws(Errno) -> Content? {
        var content = content
        let wanted = Int(min(content.bytesLeft, Int64(ContainerFileLimits.pieceBytes)))
        let count = try piece.append(upTo: wanted, from: content.file)
        // The source cannot shrink: it is a layer, or this build's private context.
        guard count > 0 else { throw .inputOutput }
        content.bytesLeft -= Int64(count)
        if content.bytesLeft > 0 { return content }
        piece.writeRepeatingByte(0, count: content.padding)
        return nil
    }
}
