import Glibc
import LinuxSystem
public import Primitives
import Synchronization

/// Batches in a file, to be sent or applied later. All calls block.
///
/// The header has a magic number (4 bytes), the version (2), and the file's size (8), which is 0 until the file is
/// finished. Each batch follows its length (4) and checksum (16).
public final class BatchFile: Sendable {
    private struct State {
        var size = Int64(BatchFile.headerBytes)
        var allowance = DiskAllowance()
        /// False once finished, and after an error: a file with a gap must never be finished.
        var isWritable = true
    }

    private static let magic: UInt32 = 0x5357_4246
    private static let version: UInt16 = 1
    private static let headerBytes = 14
    private static let prefixBytes = 20

    private let path: String
    /// Used only under the lock of `state`.
    nonisolated(unsafe) private let file: OpenEntry
    private let state = Mutex(State())

    /// Replaces an existing file.
    public init(creating path: String) throws(Failure) {
        let number = try attempt(to: "create", path) {
            try File.remove(path)
            return try File.open(path, O_WRONLY | O_CREAT | O_EXCL, mode: 0o600).release()
        }
        self.path = path
        file = try OpenEntry(adopting: number, path: EntryPath(root: path), isPathOnly: false)
        try file.write(Self.header(size: 0), at: 0)
    }

    public func append(_ batch: [UInt8]) throws(Failure) {
        try state.withLock { state throws(Failure) in
            try beginWrite(&state)
            guard batch.count <= TreeSyncLimits.batchBytesMax else {
                throw .limit("\(TreeSyncLimits.batchBytesMax) bytes in a batch", at: path)
            }
            try state.allowance.take(Self.prefixBytes + batch.count, on: file.descriptor, for: path)
            var prefix = ByteWriter()
            prefix.write(UInt32(batch.count))
            TreeKey.checksums.hash(batch[...]).write(to: &prefix)
            try file.write(prefix.bytes[...], at: state.size)
            try file.write(batch[...], at: state.size + Int64(Self.prefixBytes))
            state.size += Int64(Self.prefixBytes + batch.count)
            state.isWritable = true
        }
    }

    /// - Parameter isDurable: the file and its name survive a power failure, and it never looks finished without all of
    ///   its batches.
    public func finish(isDurable: Bool) throws(Failure) {
        try state.withLock { state throws(Failure) in
            try beginWrite(&state)
            if isDurable { try attempt(to: "sync", path) { try file.descriptor.synchronize() } }
            try file.write(Self.header(size: state.size), at: 0)
            guard isDurable else { return }
            try attempt(to: "sync", path) {
                try file.descriptor.synchronize()
                try File.synchronizeFolder(of: path)
            }
        }
    }

    /// Calls `each` with the batches in order. Throws `notFound` for a missing file, and `dataLoss` before the first
    /// batch for an unfinished one, or on reaching a damaged batch.
    public static func read(_ path: String, _ each: ([UInt8]) throws -> Void) throws {
        let number = try attempt(to: "open", path) { try File.open(path, O_RDONLY | O_NOFOLLOW).release() }
        let file = try OpenEntry(adopting: number, path: EntryPath(root: path), isPathOnly: false)
        func refusal(_ reason: String) -> Failure { Failure(.dataLoss, "cannot read \(path): \(reason)") }
        var offset: Int64 = 0
        func next(_ count: Int) throws -> [UInt8] {
            var bytes = [UInt8](repeating: 0, count: count)
            guard try file.read(count, at: offset, into: &bytes) == count else { throw refusal("it ends early") }
            offset += Int64(count)
            return bytes
        }
        var header = ByteReader(try next(headerBytes))
        guard try header.readUInt32() == magic else { throw refusal("it is not a file of batches") }
        let found = try header.readUInt16()
        guard found == version else {
            throw Failure(
                .failedPrecondition,
                "cannot read \(path): it has version \(found), and this node reads version \(version)")
        }
        guard try header.readUInt64() == file.status.st_size else { throw refusal("it was not finished") }
        while offset < file.status.st_size {
            var prefix = ByteReader(try next(prefixBytes))
            let count = Int(try prefix.readUInt32())
            guard count <= TreeSyncLimits.batchBytesMax else { throw refusal("it is damaged before byte \(offset)") }
            let batch = try next(count)
            guard try KeyedHash(from: &prefix) == TreeKey.checksums.hash(batch[...]) else {
                throw refusal("it is damaged before byte \(offset)")
            }
            try each(batch)
        }
    }

    private func beginWrite(_ state: inout State) throws(Failure) {
        guard state.isWritable else {
            throw Failure(.failedPrecondition, "cannot write \(path): it is finished, or an earlier write has failed")
        }
        state.isWritable = false
    }

    private static func header(size: Int64) -> ArraySlice<UInt8> {
        var writer = ByteWriter()
        writer.write(magic)
        writer.write(version)
        writer.write(number: size)
        return writer.bytes[...]
    }
}
