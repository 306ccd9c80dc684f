import Glibc
import Primitives

/// Writes an EROFS image sequentially: file content as it arrives, inodes in between, and directories at the end.
///
/// Not thread-safe.
final class ErofsWriter {
    /// Allocates inode offsets in a region of the image. No inode crosses a block boundary, unless it is larger than a
    /// block.
    private struct Places {
        var end = 0

        mutating func take(_ bytes: Int) -> Int {
            var place = (end + Erofs.slotBytes - 1) / Erofs.slotBytes * Erofs.slotBytes
            if place % Erofs.blockBytes + bytes > Erofs.blockBytes { place = blocks(place) * Erofs.blockBytes }
            end = place + bytes
            return place
        }
    }

    /// A buffer of contiguous bytes, written at `offset` with one call.
    private struct Stretch {
        var offset = 0
        var bytes: [UInt8] = []
        var end: Int { offset + bytes.count }

        mutating func fill(upTo end: Int) { bytes.append(contentsOf: repeatElement(0, count: end - self.end)) }
    }

    private let file: OpenFile
    private let path: String
    private var space = DiskSpace()
    /// The next free block. Block 0 holds the superblock and the root inode.
    private var nextBlock: UInt32 = 1
    private var content = Stretch()
    private var inodes = Stretch()
    private var inodePlaces = Places()
    private var inodeCount = 0

    init(_ file: OpenFile, path: String) {
        self.file = file
        self.path = path
    }

    // MARK: Files

    /// - Parameter body: supplies the content in order, omitting holes.
    /// - Returns: the inode number.
    func addFile(
        _ attributes: Erofs.Attributes, size: Int,
        _ body: ((UnsafeRawBufferPointer, Int64) throws -> Void) throws -> Void
    ) throws -> UInt64 {
        var restBytes = size % Erofs.blockBytes
        // Do not inline more than half a block, which could leave as much of another block unused.
        if restBytes > Erofs.blockBytes / 2 || attributes.bytes > Erofs.blockBytes / 2 { restBytes = 0 }
        let first = try takeBlocks(blocks(size - restBytes))
        let start = Int(first) * Erofs.blockBytes
        var rest = [UInt8](repeating: 0, count: restBytes)
        var position = 0
        try body { bytes, offset in
            // A sparse map is untrusted. Leave irregular ones to the directory unpacker.
            guard offset >= position, offset <= size, bytes.count <= size - Int(offset) else {
                throw LayerImager.Unsuitable()
            }
            position = Int(offset) + bytes.count
            let inBlocks = min(bytes.count, max(0, size - restBytes - Int(offset)))
            if inBlocks > 0 { try write(UnsafeRawBufferPointer(rebasing: bytes[..<inBlocks]), at: start + Int(offset)) }
            guard inBlocks < bytes.count else { return }
            let place = Int(offset) + inBlocks - (size - restBytes)
            rest.replaceSubrange(place..<(place + bytes.count - inBlocks), with: bytes[inBlocks...])
        }
        return try add(
            Erofs.inode(attributes, restBytes > 0 ? .withRest(first: first) : .blocks(first: first), size: size), rest)
    }

    func addLink(_ attributes: Erofs.Attributes, target: [UInt8]) throws -> UInt64 {
        try addFile(attributes, size: target.count) { write in try target.withUnsafeBytes { try write($0, 0) } }
    }

    func addDevice(_ attributes: Erofs.Attributes, _ number: UInt32) throws -> UInt64 {
        try add(Erofs.inode(attributes, .device(number), size: 0), [])
    }

    /// Sets the link count of an inode, which is one by default.
    func setLinks(_ count: Int, of inode: UInt64) throws {
        try writeInodes()
        try withUnsafeBytes(of: UInt32(count).littleEndian) { bytes in
            try file.write(bytes, at: Int64(inode) * Int64(Erofs.slotBytes) + Int64(Erofs.linksOffset), path: path)
        }
    }

    private func takeBlocks(_ count: Int) throws -> UInt32 {
        let first = nextBlock
        guard let count = UInt32(exactly: count), case let (sum, overflow) = first.addingReportingOverflow(count),
            !overflow
        else { throw LayerImager.Unsuitable() }
        nextBlock = sum
        return first
    }

    // MARK: Inodes

    private func add(_ inode: [UInt8], _ rest: [UInt8]) throws -> UInt64 {
        let bytes = inode.count + rest.count
        var places = inodePlaces
        var place = places.take(bytes)
        if inodes.bytes.isEmpty || places.end > ImageStoreLimits.inodeBatchBytes {
            try writeInodes()
            let blocks = max(blocks(ImageStoreLimits.inodeBatchBytes), blocks(bytes))
            inodes.offset = Int(try takeBlocks(blocks)) * Erofs.blockBytes
            places = Places()
            place = places.take(bytes)
        }
        inodePlaces = places
        inodes.fill(upTo: inodes.offset + place)
        inodes.bytes += inode
        inodes.bytes += rest
        inodeCount += 1
        return UInt64((inodes.offset + place) / Erofs.slotBytes)
    }

    private func writeInodes() throws {
        try flush(&inodes)
        inodePlaces = Places()
    }

    // MARK: Bytes

    /// Coalesces small adjacent writes.
    private func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws {
        let gap = offset - content.end
        if !(0..<Erofs.blockBytes).contains(gap) || bytes.count >= ImageStoreLimits.largePieceBytes
            || content.bytes.count + gap + bytes.count > ImageStoreLimits.fileChunkBytes
        {
            try flush(&content)
            content.offset = offset
        }
        if bytes.count >= ImageStoreLimits.largePieceBytes {
            try space.take(bytes.count, for: file, path: path)
            try file.write(bytes, at: Int64(offset), path: path)
            content.offset = offset + bytes.count
            return
        }
        content.fill(upTo: offset)
        content.bytes.append(contentsOf: bytes)
    }

    private func flush(_ stretch: inout Stretch) throws {
        guard !stretch.bytes.isEmpty else { return }
        try space.take(stretch.bytes.count, for: file, path: path)
        try stretch.bytes.withUnsafeBytes { try file.write($0, at: Int64(stretch.offset), path: path) }
        stretch.offset = stretch.end
        stretch.bytes.removeAll(keepingCapacity: true)
    }
}

private func blocks(_ bytes: Int) -> Int { (bytes + Erofs.blockBytes - 1) / Erofs.blockBytes }

// MARK: Directories

extension ErofsWriter {
    /// A directory with its entries.
    struct Folder {
        enum Entry {
            /// An index into the list of directories.
            case folder(Int)
            case inode(UInt64, Erofs.FileType)
        }

        var attributes: Erofs.Attributes
        var parent: Int
        var entries: [(name: [UInt8], entry: Entry)] = []
    }

    /// The layout of a directory. All layouts must be known before the first is written, because entries refer to other
    /// directories by offset.
    private struct Plan {
        /// The range of entries in each block.
        private(set) var parts: [Range<Int>] = []
        private(set) var size: Int
        /// Whether the last part is inline after the inode.
        let hasRest: Bool
        /// The inode's byte offset in the image.
        var place = Erofs.rootOffset
        var firstBlock: UInt32 = 0

        var blocks: Int { hasRest ? parts.count - 1 : parts.count }
        var restBytes: Int { hasRest ? size % Erofs.blockBytes : 0 }

        /// - Parameter room: the space available for the inode and its inline data.
        init(_ folder: Folder, room: Int) {
            var (start, bytes) = (0, 0)
            for (index, entry) in folder.entries.enumerated() {
                let more = Erofs.entryBytes + entry.name.count
                if bytes + more > Erofs.blockBytes {
                    parts.append(start..<index)
                    (start, bytes) = (index, 0)
                }
                bytes += more
            }
            size = parts.count * Erofs.blockBytes + bytes
            hasRest = bytes < Erofs.blockBytes && folder.attributes.bytes + bytes <= room
            parts.append(start..<folder.entries.count)
        }
    }

    /// Writes the directories and the superblock. The first of `folders` is the root.
    ///
    /// - Parameter id: 16 bytes that are unique to this image.
    func finish(_ folders: [Folder], id: [UInt8]) throws {
        try writeInodes()
        var folders = folders
        for position in folders.indices {
            folders[position].entries += [
                (Array(".".utf8), .folder(position)), (Array("..".utf8), .folder(folders[position].parent)),
            ]
            folders[position].entries.sort { $0.name.lexicographicallyPrecedes($1.name) }
        }
        inodes.offset = Int(nextBlock) * Erofs.blockBytes
        let plans = try plan(folders)
        for (folder, plan) in zip(folders, plans).dropFirst() {
            let inode = try write(folder, plan, plans)
            if inodes.bytes.count > ImageStoreLimits.fileChunkBytes { try flush(&inodes) }
            inodes.fill(upTo: plan.place)
            inodes.bytes += inode
        }
        let root = try write(folders[0], plans[0], plans)
        try flush(&inodes)
        try flush(&content)
        try writeBeginning(root, id: id, inodes: inodeCount + folders.count)
    }

    private func plan(_ folders: [Folder]) throws -> [Plan] {
        var places = Places()
        let start = Int(nextBlock) * Erofs.blockBytes
        var plans = [Plan(folders[0], room: Erofs.blockBytes - Erofs.rootOffset)]
        guard folders[0].attributes.bytes <= Erofs.blockBytes - Erofs.rootOffset else { throw LayerImager.Unsuitable() }
        for folder in folders.dropFirst() {
            var plan = Plan(folder, room: Erofs.blockBytes)
            plan.place = start + places.take(folder.attributes.bytes + plan.restBytes)
            plans.append(plan)
        }
        _ = try takeBlocks(blocks(places.end))
        for position in plans.indices { plans[position].firstBlock = try takeBlocks(plans[position].blocks) }
        return plans
    }

    /// Writes a directory's blocks, and returns its inode with the inline data.
    private func write(_ folder: Folder, _ plan: Plan, _ plans: [Plan]) throws -> [UInt8] {
        var links = 0
        let parts = plan.parts.map { part in
            Erofs.entries(
                folder.entries[part].map { name, entry in
                    switch entry {
                    case .inode(let number, let type): return (name, number, type)
                    case .folder(let position):
                        // Each entry that is a directory adds a link: `.` and `..` account for this directory's own two
                        // names, and each subdirectory links back once.
                        links += 1
                        return (name, UInt64(plans[position].place / Erofs.slotBytes), .folder)
                    }
                })
        }
        for (index, part) in parts.prefix(plan.blocks).enumerated() {
            try part.withUnsafeBytes { bytes in
                try write(bytes, at: (Int(plan.firstBlock) + index) * Erofs.blockBytes)
            }
        }
        let place: Erofs.Content =
            plan.hasRest ? .withRest(first: plan.firstBlock) : .blocks(first: plan.firstBlock)
        return Erofs.inode(folder.attributes, place, size: plan.size, links: links)
            + (plan.hasRest ? parts[parts.count - 1] : [])
    }

    private func writeBeginning(_ root: [UInt8], id: [UInt8], inodes: Int) throws {
        var beginning = Stretch()
        beginning.fill(upTo: Erofs.superblockOffset)
        beginning.bytes += Erofs.superblock(inodes: inodes, blocks: nextBlock, id: id)
        beginning.fill(upTo: Erofs.rootOffset)
        beginning.bytes += root
        try flush(&beginning)
        guard ftruncate(file.descriptor, off_t(nextBlock) * off_t(Erofs.blockBytes)) == 0 else {
            throw FileError("truncate", path)
        }
    }
}
