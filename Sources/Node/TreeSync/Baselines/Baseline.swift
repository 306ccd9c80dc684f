import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// An unnamed reflink of a large file, with the hashes of its blocks. Writes to the file go to new places on the disk,
/// so a block that both have in the same place still has its hash, and need not be read.
///
/// Any error closes the baseline, and the pass reads the file itself.
final class Baseline: Sendable {
    private let reader: ExtentReader
    /// Protects the variables below.
    private let lock = Mutex(())
    /// Nil once closed.
    nonisolated(unsafe) private var clone: OpenEntry?
    /// Whole blocks only. Empty during an update, and after one that was interrupted.
    nonisolated(unsafe) private var blocks: [IndexedBlock] = []
    /// The clone's extents on XFS, which lists them slowly. Btrfs relocates shared extents, so it is asked each time.
    nonisolated(unsafe) private var extents: [Extent]?

    /// Fails if `folder` cannot have a reflink of the file.
    init(of file: OpenEntry, in folder: String, reader: ExtentReader) throws {
        let clone = try OpenEntry.unnamed(in: folder)
        if ExtentReader(for: clone) != reader { throw Errno(EXDEV) }
        if reader == .btrfs { try clone.adoptCopyOnWrite(of: file) }
        try clone.share(0..<TreeSyncLimits.blockBytes, of: file)
        // Readahead would fill the cache with ranges that are not cloned yet.
        posix_fadvise(clone.number, 0, 0, POSIX_FADV_RANDOM)
        self.reader = reader
        self.clone = clone
    }

    /// A baseline holds the blocks that its file has overwritten, so it must go before writes begin to fail.
    ///
    /// - Parameter margins: how many times the margin must be free.
    static func checkRoom(at file: OpenEntry, margins: UInt64 = 1) throws(Errno) {
        let room = try DiskRoom(ofDescriptor: file.number)
        let margin = min(room.totalBytes / TreeSyncLimits.baselineMarginShare, TreeSyncLimits.baselineMarginBytesMax)
        if room.freeBytes < margin * margins { throw .noSpace }
    }

    var isOpen: Bool { lock.withLock { _ in clone != nil } }

    func closeIfShortOfRoom() { _ = whileOpen { try Self.checkRoom(at: $0) } }

    /// The blocks of the file that are known without reading, in ascending order.
    ///
    /// - Parameter isUpdate: the caller reads all other whole blocks with ``read(_:at:of:into:)``, and then calls
    ///   ``endUpdate(of:blocks:)``.
    func unchangedBlocks(of file: OpenEntry, isUpdate: Bool) -> [IndexedBlock] {
        let found = whileOpen { clone -> [IndexedBlock] in
            try file.awaitWrites()
            let changed = try reader.extents(of: file).differences(from: extents ?? reader.extents(of: clone))
            let end = file.wholeBlocksEnd
            var next = 0
            let unchanged = blocks.filter { block in
                let range = block.range
                while next < changed.count, changed[next].upperBound <= range.lowerBound { next += 1 }
                return range.upperBound <= end && !(next < changed.count && changed[next].overlaps(range))
            }
            if isUpdate {
                (blocks, extents) = ([], nil)
                try checked(ftruncate(clone.number, off_t(end)))
                // No read replaces the ranges that have become holes.
                for range in changed where range.lowerBound < end { _ = try clone.punchHole(range) }
            }
            return unchanged
        }
        return found ?? []
    }

    /// Takes over whole blocks of the file, and reads them from the clone, where they cannot change. The file's writers
    /// wait while a range is cloned, so ranges must be short.
    func read(_ count: Int, at offset: Int64, of file: OpenEntry, into buffer: inout [UInt8]) -> Int? {
        whileOpen { clone in
            // A quota counts shared blocks twice.
            try Self.checkRoom(at: clone)
            try clone.share(offset..<offset + Int64(count), of: file)
            // The clone has its own pages in the cache, which would displace those of the file.
            defer { posix_fadvise(clone.number, off_t(offset), count, POSIX_FADV_DONTNEED) }
            return try clone.read(count, at: offset, into: &buffer)
        }
    }

    func endUpdate(of file: OpenEntry, blocks all: [IndexedBlock]) {
        _ = whileOpen { clone in
            if reader == .xfs { extents = try reader.extents(of: clone) }
            blocks = all
            if let last = all.last, last.range.upperBound > file.wholeBlocksEnd { blocks.removeLast() }
        }
    }

    private func whileOpen<Value: Sendable>(_ body: (OpenEntry) throws -> Value) -> Value? {
        lock.withLock { _ -> Value? in
            guard let open = clone else { return nil }
            do { return try body(open) } catch {
                clone = nil
                (blocks, extents) = ([], nil)
                return nil
            }
        }
    }
}

extension OpenEntry {
    /// The file's size without a last, short block.
    var wholeBlocksEnd: Int64 { Int64(status.st_size) - Int64(status.st_size) % TreeSyncLimits.blockBytes }

    /// Waits for a write() that began before the file was opened; see ``BlockReader``.
    fileprivate func awaitWrites() throws(Failure) {
        var byte: [UInt8] = [0]
        _ = try nextData(from: 0)
        _ = try read(1, at: 0, into: &byte)
    }

    fileprivate func share(_ range: Range<Int64>, of source: OpenEntry) throws(Errno) {
        // A `file_clone_range`.
        var arguments = (Int64(source.number), range.lowerBound, Int64(range.count), range.lowerBound)
        try checked(withUnsafeMutablePointer(to: &arguments) { ioctl(number, FileConstants.cloneRange, $0) })
    }

    /// Btrfs clones only between files that agree in `chattr +C`, which is common for databases.
    fileprivate func adoptCopyOnWrite(of source: OpenEntry) throws(Errno) {
        var (flags, own) = (0, 0)
        try checked(ioctl(number, FileConstants.getFlags, &own))
        try checked(ioctl(source.number, FileConstants.getFlags, &flags))
        flags &= FileConstants.noCopyOnWrite
        if own & FileConstants.noCopyOnWrite == flags { return }
        // Btrfs refuses to replace an inherited flag for compression in one step.
        var none = 0
        try checked(ioctl(number, FileConstants.setFlags, &none))
        try checked(ioctl(number, FileConstants.setFlags, &flags))
    }
}
