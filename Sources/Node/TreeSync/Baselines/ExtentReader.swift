import CLinux
import Glibc
import LinuxSystem

/// Lists a file's extents, on the file systems that never overwrite a block which two files share.
enum ExtentReader {
    case xfs, btrfs

    private static let bufferBytes = 256 << 10

    /// From Linux 6.1 on, FIEMAP_FLAG_SYNC waits until Btrfs has recorded all written extents in its tree.
    private static let canSyncBtrfs: Bool = {
        var name = utsname()
        uname(&name)
        let release = withUnsafeBytes(of: name.release) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
        return !release.split { !$0.isNumber }.prefix(2).compactMap { Int($0) }.lexicographicallyPrecedes([6, 1])
    }()

    init?(for file: OpenEntry) {
        switch clinux_file_system_type(file.number) {
        case 0x5846_5342: self = .xfs
        case 0x9123_683e where Self.canSyncBtrfs: self = .btrfs
        default: return nil
        }
    }

    /// Writes the file's dirty pages back first, because only that gives changed data its new place.
    func extents(of file: OpenEntry) throws -> [Extent] {
        let buffer = UnsafeMutableRawPointer.allocate(byteCount: Self.bufferBytes, alignment: 8)
        defer { buffer.deallocate() }
        var list = ExtentList()
        switch self {
        case .xfs: while try Fiemap(buffer: buffer).read(file, into: &list) {}
        case .btrfs:
            try Fiemap(buffer: buffer).call(file, from: 0, length: 1, capacity: 0)
            while try TreeSearch(buffer: buffer).read(file, into: &list) {}
        }
        return list.extents
    }

    private struct ExtentList {
        var extents: [Extent] = []
        /// The offset up to which the file is listed.
        var end: Int64 = 0
        var records = 0

        /// Records overlap if the file is written between two calls.
        mutating func add(at offset: UInt64, length: UInt64, hasData: Bool, place: Extent.Place?) throws(Errno) {
            records += 1
            guard records <= TreeSyncLimits.extentsMax else { throw .fileTooLarge }
            let (start, next) = (max(end, Int64(clamping: offset)), Int64(clamping: offset &+ length))
            guard start < next else { return }
            if hasData { extents.append(Extent(range: start..<next, place: place)) }
            end = next
        }
    }

    /// FS_IOC_FIEMAP, with the layouts of `fiemap` and `fiemap_extent` in linux/fiemap.h.
    private struct Fiemap {
        static let request: UInt = 0xc020_660b
        static let headerBytes = 32, recordBytes = 56
        static let sync: UInt32 = 1
        static let last: UInt32 = 1, unwritten: UInt32 = 0x800, shared: UInt32 = 0x2000

        let buffer: UnsafeMutableRawPointer

        func call(_ file: OpenEntry, from start: Int64, length: Int64, capacity: Int) throws(Errno) {
            memset(buffer, 0, Self.headerBytes)
            buffer.put(start, at: 0)
            buffer.put(length, at: 8)
            buffer.put(start == 0 ? Self.sync : 0, at: 16)
            buffer.put(UInt32(capacity), at: 24)
            try checked(ioctl(file.number, Self.request, buffer))
        }

        /// - Returns: whether more extents may follow.
        func read(_ file: OpenEntry, into list: inout ExtentList) throws(Errno) -> Bool {
            let capacity = (ExtentReader.bufferBytes - Self.headerBytes) / Self.recordBytes
            try call(file, from: list.end, length: .max - list.end, capacity: capacity)
            let count = Int(buffer.get(UInt32.self, at: 20))
            for position in 0..<count {
                let record = buffer + Self.headerBytes + position * Self.recordBytes
                let (offset, address) = (record.get(UInt64.self, at: 0), record.get(UInt64.self, at: 8))
                let flags = record.get(UInt32.self, at: 40) & ~Self.last
                try list.add(
                    at: offset, length: record.get(UInt64.self, at: 16), hasData: flags != Self.unwritten,
                    place: flags == Self.shared ? Extent.Place(base: 0, shift: address &- offset) : nil)
            }
            return count > 0
        }
    }

    /// BTRFS_IOC_TREE_SEARCH_V2 for the `btrfs_file_extent_item`s of an inode; needs CAP_SYS_ADMIN. Unlike FIEMAP, it
    /// tells the offset within compressed data, and takes no time to find out which extents are shared.
    private struct TreeSearch {
        static let request: UInt = 0xc070_9411
        static let argumentBytes = 112, headerBytes = 32, itemBytes = 53
        static let extentDataKey: UInt32 = 108
        static let regular: UInt8 = 1, reserved: UInt8 = 2

        let buffer: UnsafeMutableRawPointer

        /// - Returns: whether more extents may follow.
        func read(_ file: OpenEntry, into list: inout ExtentList) throws(Errno) -> Bool {
            memset(buffer, 0, Self.argumentBytes)
            // The minimum and maximum of the inode, the offset, the transaction and the key's type.
            for field in [8, 16] { buffer.put(UInt64(file.status.st_ino), at: field) }
            buffer.put(list.end, at: 24)
            for field in [32, 48] { buffer.put(UInt64.max, at: field) }
            for field in [56, 60] { buffer.put(Self.extentDataKey, at: field) }
            buffer.put(UInt32.max, at: 64)
            buffer.put(UInt64(ExtentReader.bufferBytes - Self.argumentBytes), at: 104)
            try checked(ioctl(file.number, Self.request, buffer))
            let count = buffer.get(UInt32.self, at: 64)
            var header = buffer + Self.argumentBytes
            for _ in 0..<count {
                let item = header + Self.headerBytes
                let (offset, size) = (header.get(UInt64.self, at: 16), Int(header.get(UInt32.self, at: 28)))
                let type = item.get(UInt8.self, at: 20)
                func field(_ at: Int) -> UInt64 { UInt64(littleEndian: item.get(UInt64.self, at: at)) }
                if size == Self.itemBytes, type == Self.regular || type == Self.reserved {
                    let (address, skipped, length) = (field(21), field(37), field(45))
                    try list.add(
                        at: offset, length: length, hasData: type == Self.regular && address != 0,
                        place: Extent.Place(base: address, shift: skipped &- offset))
                } else {
                    // Inline data is the only other kind.
                    guard type == 0 else { throw .notSupported }
                    try list.add(at: offset, length: field(8), hasData: true, place: nil)
                }
                header = item + size
            }
            return count > 0
        }
    }
}

extension UnsafeMutableRawPointer {
    fileprivate func put<Value: BitwiseCopyable>(_ value: Value, at offset: Int) {
        storeBytes(of: value, toByteOffset: offset, as: Value.self)
    }

    fileprivate func get<Value: BitwiseCopyable>(_ type: Value.Type, at offset: Int) -> Value {
        loadUnaligned(fromByteOffset: offset, as: type)
    }
}
