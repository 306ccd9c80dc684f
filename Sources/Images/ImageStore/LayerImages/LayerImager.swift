import Glibc
import Primitives

/// Converts a layer's tar stream directly into an EROFS image, without creating its files. The content equals what
/// ``LayerUnpacker`` unpacks.
struct LayerImager {
    /// The layer must be unpacked into a directory: an image cannot represent it, or would depend on the layers below.
    struct Unsuitable: Error {}

    private let writer: ErofsWriter
    private var tree = LayerTree()
    /// Link counts of the inodes that were hard link targets.
    private var linked: [UInt64: Int] = [:]
    /// Total size of files and symlinks.
    private var bytes: Int64 = 0

    private init(_ writer: ErofsWriter) {
        self.writer = writer
    }

    /// Blocks. Returns the digest of the uncompressed archive, and the total size of its files and symlinks.
    static func write(
        _ source: DecompressedBytes, to file: OpenFile, path: String
    ) throws -> (diffID: ContentDigest, bytes: Int64) {
        var imager = LayerImager(ErofsWriter(file, path: path))
        do {
            let tar = try LayerReader(source)
            while let entry = try tar.next() { try imager.add(entry, from: tar) }
        }
        let diffID = try source.finish().diffID
        try imager.finish(diffID)
        return (diffID, imager.bytes)
    }

    private mutating func add(_ entry: LayerEntry, from tar: LayerReader) throws {
        let path = try TreeWriter.components(of: entry.path)
        // Id -1 is invalid: the kernel would not allow such a file to be modified.
        guard entry.owner != .max, entry.group != .max else { throw Unsuitable() }
        guard let name = path.last else {
            if case .directory = entry.kind { try describe(0, as: entry) }
            return
        }
        let folder = try tree.folder(path.dropLast())
        switch try Whiteout(name) {
        case .folder: return tree.makeOpaque(folder)
        case .name(let hidden): return try tree.hide(hidden, in: folder)
        case .other: return
        case nil: break
        }
        switch entry.kind {
        case .directory: try describe(tree.makeFolder(in: folder, name), as: entry)
        case .file: try addFile(entry, in: folder, name, from: tar)
        case .symbolicLink(let target):
            guard (1..<ImageStoreLimits.maximumPathBytes).contains(target.count) else { throw Unsuitable() }
            let inode = try writer.addLink(attributes(of: entry, type: S_IFLNK, mode: 0o777), target: target)
            try tree.put(.link(inode, target: target), in: folder, name)
            bytes += Int64(target.count)
        case .hardLink(let target): try addHardLink(target, path, in: folder, name)
        case .fifo: try addDevice(entry, .pipe, type: S_IFIFO, 0, in: folder, name)
        case .device(let type, let major, let minor):
            guard let number = Erofs.device(major: major, minor: minor) else { throw Unsuitable() }
            // Some archives contain whiteouts in overlayfs format.
            if type == S_IFCHR, number == 0 { return try tree.put(.whiteout, in: folder, name) }
            try addDevice(
                entry, type == S_IFBLK ? .blockDevice : .characterDevice, type: type, number, in: folder, name)
        case .unknown:
            throw Failure(.invalidArgument, "\(TreeWriter.name(entry.path)): a member of an unknown type")
        }
    }

    private func attributes(
        of entry: LayerEntry, type: mode_t, mode: mode_t? = nil, xattrs: [UInt8] = []
    ) -> Erofs.Attributes {
        Erofs.Attributes(
            mode: type | (mode ?? entry.mode), owner: entry.owner, group: entry.group, modified: entry.modified,
            xattrs: xattrs)
    }

    /// The entry's allowed xattrs. One that the kernel validates when it is set, such as an ACL, makes the layer
    /// unsuitable: only unpacking into a directory runs that validation.
    private static func xattrs(of entry: LayerEntry) throws(Unsuitable) -> [(name: String, value: [UInt8])] {
        var result: [(name: String, value: [UInt8])] = []
        for (name, value) in entry.xattrs {
            let name = text(name)
            guard LayerUnpacker.isAllowed(name) else { continue }
            guard name.hasPrefix("user.") || Capabilities.isKnown(name, value) else { throw Unsuitable() }
            // The last value for a name wins.
            result.removeAll { $0.name == name }
            result.append((name, value))
        }
        return result
    }

    private enum Capabilities {
        /// Whether these are file capabilities in the usual format: version 2, 20 bytes (linux/capability.h).
        static func isKnown(_ name: String, _ value: [UInt8]) -> Bool {
            name == "security.capability" && value.count == 20 && value[3] == 2 && value[1] == 0 && value[2] == 0
                && value[0] <= 1
        }
    }

    private mutating func describe(_ folder: Int, as entry: LayerEntry) throws(Unsuitable) {
        try tree.describe(folder, attributes(of: entry, type: S_IFDIR), try Self.xattrs(of: entry))
    }

    private mutating func addFile(_ entry: LayerEntry, in folder: Int, _ name: [UInt8], from tar: LayerReader) throws {
        guard (0...ImageStoreLimits.maximumLayerBytes).contains(entry.size) else {
            throw Failure(.resourceExhausted, "\(TreeWriter.name(entry.path)): a file of \(entry.size) bytes")
        }
        guard let xattrs = Erofs.xattrs(try Self.xattrs(of: entry)) else { throw Unsuitable() }
        let attributes = attributes(of: entry, type: S_IFREG, xattrs: xattrs)
        let inode = try writer.addFile(attributes, size: Int(entry.size)) { write in try tar.content(write) }
        try tree.put(.file(inode, .file), in: folder, name)
        bytes = bytes.saturatingAdd(entry.size)
    }

    private mutating func addDevice(
        _ entry: LayerEntry, _ kind: Erofs.FileType, type: mode_t, _ number: UInt32, in folder: Int, _ name: [UInt8]
    ) throws {
        try tree.put(
            .file(writer.addDevice(attributes(of: entry, type: type), number), kind), in: folder, name)
    }

    private mutating func addHardLink(_ target: [UInt8], _ path: [[UInt8]], in folder: Int, _ name: [UInt8]) throws {
        let targetPath = try TreeWriter.components(of: target)
        guard let last = targetPath.last, targetPath != path else { return }
        let source = try tree.folder(targetPath.dropLast())
        guard let node = tree[source, last], source != folder || last != name else { throw Unsuitable() }
        switch node {
        case .file(let inode, _), .link(let inode, _): linked[inode] = 0
        case .folder, .whiteout: throw Unsuitable()
        }
        try tree.put(node, in: folder, name)
        // The entry that was just replaced may have contained the link target.
        guard tree[source, last] != nil else { throw Unsuitable() }
    }

    // MARK: Finishing

    private mutating func finish(_ diffID: ContentDigest) throws {
        // Replaced directories are unreachable. Renumber the remaining ones, parents first.
        var order = [0]
        var positions = [0: 0]
        var next = 0
        while next < order.count {
            let inner = tree.folders[order[next]].nodes.values.compactMap { node -> Int? in
                if case .folder(let inner) = node { inner } else { nil }
            }
            // Keep the archive's order, so that the same archive gives the same image.
            for inner in inner.sorted() {
                positions[inner] = order.count
                order.append(inner)
            }
            next += 1
        }
        var whiteouts = 0
        let hidden = try writer.addDevice(Erofs.Attributes(mode: S_IFCHR), 0)
        let folders = try order.map { number in
            let folder = tree.folders[number]
            var written = ErofsWriter.Folder(attributes: folder.attributes, parent: positions[folder.parent] ?? 0)
            var xattrs = folder.xattrs
            if folder.isOpaque { xattrs["trusted.overlay.opaque"] = Array("y".utf8) }
            let sorted = xattrs.sorted { $0.key < $1.key }.map { (name: $0.key, value: $0.value) }
            guard let encoded = Erofs.xattrs(sorted) else { throw Unsuitable() }
            written.attributes.xattrs = encoded
            written.entries = folder.nodes.map { name, node in
                switch node {
                case .folder(let inner): return (name, .folder(positions[inner] ?? 0))
                case .file(let inode, let type):
                    linked[inode]? += 1
                    return (name, .inode(inode, type))
                case .link(let inode, _):
                    linked[inode]? += 1
                    return (name, .inode(inode, .link))
                case .whiteout:
                    whiteouts += 1
                    return (name, .inode(hidden, .characterDevice))
                }
            }
            return written
        }
        linked[hidden] = whiteouts
        for (inode, names) in linked.sorted(by: { $0.key < $1.key }) where names > 1 {
            try writer.setLinks(names, of: inode)
        }
        let id = stride(from: 0, to: 32, by: 2).compactMap { UInt8(diffID.hex.dropFirst($0).prefix(2), radix: 16) }
        try writer.finish(folders, id: id)
    }
}
