import CLinux
import Glibc
import LinuxSystem
import Primitives

extension OpenEntry {
    /// The first offset from `offset` on that is not in a hole; nil if there is none.
    func nextData(from offset: Int64) throws(Failure) -> Int64? {
        try attempt(to: "find the data of", path) {
            let found = lseek(number, off_t(offset), FileConstants.seekData)
            if found == -1, errno == ENXIO { return nil }
            return max(offset, Int64(try checked(found)))
        }
    }

    /// Reads `count` bytes to the start of the buffer. Returns fewer only at the end of the file.
    func read(_ count: Int, at offset: Int64, into buffer: inout [UInt8]) throws(Failure) -> Int {
        precondition(count <= buffer.count)
        return try attempt(to: "read", path) {
            var done = 0
            while done < count {
                let result = buffer.withUnsafeMutableBytes {
                    pread(number, $0.baseAddress?.advanced(by: done), count - done, off_t(offset) + done)
                }
                if result == -1, Errno.current == .interrupted { continue }
                if try checked(result) == 0 { break }
                done += result
            }
            return done
        }
    }

    func write(_ bytes: ArraySlice<UInt8>, at offset: Int64) throws(Failure) {
        try attempt(to: "write", path) {
            var done = 0
            while done < bytes.count {
                let result = bytes.dropFirst(done).withUnsafeBytes {
                    pwrite(number, $0.baseAddress, $0.count, off_t(offset) + done)
                }
                if result == -1, Errno.current == .interrupted { continue }
                done += try checked(result)
            }
        }
    }

    /// Frees a range. Returns false if the file system has no holes.
    func punchHole(_ range: Range<Int64>) throws(Failure) -> Bool {
        try attempt(to: "free a part of", path) {
            let result = clinux_punch_hole(number, range.lowerBound, Int64(range.count))
            if result == -1, Errno.current == .notSupported { return false }
            try checked(result)
            return true
        }
    }

    /// Shares the blocks of `source` with this empty file. Returns false if the two files cannot have reflinks.
    func clone(_ source: OpenEntry) throws(Failure) -> Bool {
        try attempt(to: "clone", source.path) {
            let result = ioctl(number, FileConstants.clone, source.number)
            // Without reflinks nothing was shared. ext4 writes a file to the disk at its close if it was truncated.
            if result == -1, [EOPNOTSUPP, ENOTTY, EXDEV, ENOSYS].contains(errno) { return false }
            if result == -1, [EINVAL, EPERM, EAGAIN, ETXTBSY].contains(errno) {
                // A clone that fails may have shared some blocks.
                try checked(ftruncate(number, 0))
                return false
            }
            try checked(result)
            return true
        }
    }
}

/// Reads the allocated blocks of files, a chunk at a time.
final class BlockReader {
    private var buffer = [UInt8](repeating: 0, count: Int(TreeSyncLimits.chunkBytes))

    /// Calls `each` with consecutive blocks and their offset; only the file's last block may be short. Returns the
    /// size that was read, which is less than `size` if the file has shrunk.
    ///
    /// A buffered write() sets the ctime when it begins, and holds the inode's lock until it ends. Either the seek
    /// (ext4, Btrfs) or the read (XFS) waits for that lock, so a write that began before the stat is read completely.
    ///
    /// - Parameter isDense: the file has no holes. Seeking would skip space that is reserved and not written yet.
    /// - Parameter first: the offset of the first block to read.
    /// - Parameter baseline: takes over the blocks that are read, which must be whole.
    func read(
        _ file: OpenEntry, from first: Int64 = 0, size: Int64, isDense: Bool = false,
        updating baseline: Baseline? = nil,
        each: (Int64, ArraySlice<UInt8>) throws -> Void
    ) throws -> Int64 {
        let block = TreeSyncLimits.blockBytes
        var next = size == first ? nil : try file.nextData(from: first)
        if isDense { next = first }
        var end = first
        while let data = next, data < size {
            let start = data - data % block
            end = start
            // SEEK_HOLE would scan all extents up to the next hole, again for each chunk.
            repeat {
                end = min(end + block, size)
                next = end >= size ? nil : isDense ? end : try file.nextData(from: end)
            } while end - start < TreeSyncLimits.chunkBytes && next.map { $0 < end + block } == true
            let cloned = baseline?.read(Int(end - start), at: start, of: file, into: &buffer)
            let count = try cloned ?? file.read(Int(end - start), at: start, into: &buffer)
            if count > 0 { try each(start, buffer[..<count]) }
            if count < end - start { return start + Int64(count) }
        }
        if end == size { return size }
        // SEEK_DATA gives the same answer in a final hole and beyond the end of the file.
        let present = try attempt(to: "find the end of", file.path) { try checked(lseek(file.number, 0, SEEK_END)) }
        return min(size, max(end, Int64(present)))
    }
}

extension ArraySlice<UInt8> {
    /// The blocks of a chunk that begins at `offset`, with their numbers.
    func blocks(at offset: Int64) -> [(number: Int64, bytes: ArraySlice<UInt8>)] {
        let size = Int(TreeSyncLimits.blockBytes)
        return stride(from: 0, to: count, by: size).map {
            ((offset + Int64($0)) / TreeSyncLimits.blockBytes, dropFirst($0).prefix(size))
        }
    }

    var isAllZero: Bool {
        withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress, !bytes.isEmpty else { return true }
            return bytes[0] == 0 && memcmp(start, start + 1, bytes.count - 1) == 0
        }
    }
}
