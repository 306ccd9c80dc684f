import CArchive
import Glibc

/// The subset of the EROFS on-disk format that layers need: one device, no compression (Linux,
/// Documentation/filesystems/erofs.rst).
///
/// Blocks are 4 KiB, and numbers are little-endian. An inode's number is its offset in the image, in 32-byte slots. The
/// tail of a file that does not fill a block can be stored inline after its inode, in the same block.
enum Erofs {
    static let blockBytes = 4_096
    static let slotBytes = 32
    static let inodeBytes = 64
    static let superblockOffset = 1_024
    /// The root inode directly follows the superblock, whose field for its number has only 16 bits.
    static let rootOffset = superblockOffset + 128
    static let linksOffset = 44

    /// The file type in a directory entry.
    enum FileType: UInt8 {
        case file = 1
        case folder = 2
        case characterDevice = 3
        case blockDevice = 4
        case pipe = 5
        case link = 7
    }

    /// The metadata of an inode.
    struct Attributes {
        /// Includes the file type.
        var mode: mode_t
        var owner: uid_t = 0
        var group: gid_t = 0
        var modified = timespec()
        /// Encoded by ``xattrs(_:)``.
        var xattrs: [UInt8] = []

        var bytes: Int { Erofs.inodeBytes + xattrs.count }
    }

    /// The location of a file's content.
    enum Content {
        /// All content, if any, is in blocks.
        case blocks(first: UInt32)
        /// The tail, which does not fill a block, is inline after the inode.
        case withRest(first: UInt32)
        case device(UInt32)
    }

    static func inode(_ attributes: Attributes, _ content: Content, size: Int, links: Int = 1) -> [UInt8] {
        let isExtended: UInt16 = 1
        let (layout, place): (UInt16, UInt32) =
            switch content {
            case .blocks(let first): (0, first)
            case .withRest(let first): (2, first)
            case .device(let number): (0, number)
            }
        var bytes = LittleEndianBytes(capacity: attributes.bytes)
        bytes.add(isExtended | layout << 1)
        // The size of the xattrs in 4-byte units, with the whole header counting as one.
        bytes.add(UInt16(attributes.xattrs.isEmpty ? 0 : (attributes.xattrs.count - xattrHeaderBytes) / 4 + 1))
        bytes.add(UInt16(truncatingIfNeeded: attributes.mode))
        bytes.add(UInt16(0))
        bytes.add(UInt64(size))
        bytes.add(place)
        // The 32-bit inode number, which is not used.
        bytes.add(UInt32(0))
        bytes.add(attributes.owner)
        bytes.add(attributes.group)
        bytes.add(Int64(attributes.modified.tv_sec))
        bytes.add(UInt32(truncatingIfNeeded: attributes.modified.tv_nsec))
        bytes.add(UInt32(links))
        bytes.add(zeros: 16)
        return bytes.bytes + attributes.xattrs
    }

    /// Packs a device number into 32 bits as the kernel does; nil if it is out of Linux's range.
    static func device(major: UInt32, minor: UInt32) -> UInt32? {
        major < 1 << 12 && minor < 1 << 20 ? minor & 0xff | major << 8 | (minor & ~0xff) << 12 : nil
    }

    // MARK: Extended attributes

    private static let xattrHeaderBytes = 12
    private static let prefixes: [(text: String, number: UInt8)] = [("user.", 1), ("trusted.", 4), ("security.", 6)]

    /// Nil if the format cannot represent one of the attributes.
    static func xattrs(_ xattrs: some Collection<(name: String, value: [UInt8])>) -> [UInt8]? {
        guard !xattrs.isEmpty else { return [] }
        var bytes = LittleEndianBytes(capacity: 64)
        bytes.add(zeros: xattrHeaderBytes)
        for (name, value) in xattrs {
            guard let prefix = prefixes.first(where: { name.hasPrefix($0.text) }) else { return nil }
            let rest = name.utf8.dropFirst(prefix.text.utf8.count)
            guard let length = UInt8(exactly: rest.count), let size = UInt16(exactly: value.count) else { return nil }
            bytes.add(length)
            bytes.add(prefix.number)
            bytes.add(size)
            bytes.bytes += rest
            bytes.bytes += value
            bytes.add(zeros: -bytes.bytes.count & 3)
        }
        return (bytes.bytes.count - xattrHeaderBytes) / 4 < UInt16.max ? bytes.bytes : nil
    }

    // MARK: Directories

    /// Size of a directory entry without its name.
    static let entryBytes = 12

    /// Encodes one directory block or tail: the entries sorted by name, then the names.
    static func entries(_ entries: some Collection<(name: [UInt8], inode: UInt64, type: FileType)>) -> [UInt8] {
        var bytes = LittleEndianBytes(capacity: blockBytes)
        var nameOffset = entries.count * entryBytes
        for entry in entries {
            bytes.add(entry.inode)
            bytes.add(UInt16(nameOffset))
            bytes.add(entry.type.rawValue)
            bytes.add(UInt8(0))
            nameOffset += entry.name.count
        }
        for entry in entries { bytes.bytes += entry.name }
        return bytes.bytes
    }

    // MARK: Superblock

    /// - Parameter id: the file system's UUID, which overlayfs needs to tell images apart.
    static func superblock(inodes: Int, blocks: UInt32, id: [UInt8]) -> [UInt8] {
        var bytes = LittleEndianBytes(capacity: 128)
        bytes.add(UInt32(0xe0f5_e1e2))
        // No checksum, and no feature that a kernel must support. The flag marks inode times as modification times.
        bytes.add(UInt32(0))
        bytes.add(UInt32(2))
        bytes.add(UInt8(blockBytes.trailingZeroBitCount))
        bytes.add(UInt8(0))
        bytes.add(UInt16(rootOffset / slotBytes))
        bytes.add(UInt64(inodes))
        // Build time.
        bytes.add(zeros: 12)
        bytes.add(blocks)
        // Inode numbers count from block 0, and there are no shared xattrs.
        bytes.add(zeros: 8)
        bytes.bytes += id.prefix(16)
        bytes.add(zeros: 128 - bytes.bytes.count)
        return bytes.bytes
    }
}

/// A buffer to which little-endian numbers are appended.
private struct LittleEndianBytes {
    var bytes: [UInt8] = []

    init(capacity: Int) { bytes.reserveCapacity(capacity) }

    mutating func add(_ number: some FixedWidthInteger) {
        withUnsafeBytes(of: number.littleEndian) { bytes.append(contentsOf: $0) }
    }

    mutating func add(zeros count: Int) { bytes.append(contentsOf: repeatElement(0, count: count)) }
}
