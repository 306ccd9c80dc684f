import CArchive
import Crypto
import Glibc
import NIOCore
import Primitives
import Synchronization

/// Blobs by digest in `blobs/sha256/<hex>`. They are written to `ingest/`, and renamed once complete and verified.
///
/// Every method blocks: call it on the store's own threads.
struct BlobStore: Sendable {
    let folder: String
    private var blobs: String { folder + "/blobs/sha256" }
    private var ingest: String { folder + "/ingest" }

    /// Creates the directories, and removes partial files left by an earlier process.
    init(folder: String) throws(FileError) {
        self.folder = folder
        try Files.makeFolder(blobs)
        try Files.makeFolder(ingest)
        for name in try Files.names(in: ingest) { try Files.removeTree(ingest + "/" + name) }
    }

    func path(_ digest: ContentDigest) -> String { blobs + "/" + digest.hex }

    func contains(_ digest: ContentDigest) -> Bool { Files.exists(path(digest)) }

    /// The size in bytes; nil if the blob does not exist.
    func size(_ digest: ContentDigest) -> Int64? {
        var status = stat()
        return stat(path(digest), &status) == 0 ? Int64(status.st_size) : nil
    }

    /// Reads a small blob, and verifies its digest again to detect disk corruption.
    func read(_ digest: ContentDigest, limit: Int) throws -> [UInt8] {
        guard contains(digest) else { throw Failure(.notFound, "blob \(digest) is not in \(folder)") }
        let bytes = try OpenFile(path(digest), O_RDONLY).readAll(limit: limit, path: path(digest))
        guard ContentDigest(hashing: bytes) == digest else {
            throw Failure(.dataLoss, "\(path(digest)) is damaged: its digest is not its name; remove it and pull again")
        }
        return bytes
    }

    /// Stores a blob from memory.
    ///
    /// - Parameter isDurable: see ``BlobWriter/commit(expecting:isDurable:)``.
    @discardableResult
    func add(_ bytes: [UInt8], mediaType: String, isDurable: Bool = true) throws -> ContentDescriptor {
        let digest = ContentDigest(hashing: bytes)
        if !contains(digest) {
            let writer = try self.writer()
            try bytes.withUnsafeBytes { try writer.write($0) }
            try writer.commit(expecting: digest, isDurable: isDurable)
        }
        return ContentDescriptor(mediaType: mediaType, digest: digest, size: Int64(bytes.count))
    }

    func writer() throws(FileError) -> BlobWriter { try BlobWriter(temporary: temporaryPath(), blobs: blobs) }

    /// A unique path in `ingest/`, which is emptied at the next start.
    func temporaryPath() -> String { ingest + "/" + String(UInt64.random(in: 0 ... .max), radix: 36) }

    func digests() throws(FileError) -> [ContentDigest] {
        try Files.names(in: blobs).compactMap(ContentDigest.init(hex:))
    }

    func remove(_ digest: ContentDigest) throws(FileError) { try Files.removeTree(path(digest)) }

    /// Syncs all blobs to disk.
    func syncFileSystem() throws(FileError) { try Files.syncFileSystem(of: blobs) }
}

/// Writes and hashes a blob, which is discarded unless it is committed.
final class BlobWriter: Sendable {
    private struct State: ~Copyable {
        var hash = SHA256()
        var count: Int64 = 0
        var space = DiskSpace()
        var reader: ArrivingBlob?
        var isCommitted = false
    }

    let temporary: String
    private let blobs: String
    private let file: OpenFile
    // Writes block while holding the lock, but it is uncontended because only one thread writes at a time.
    private let state = Mutex(State())

    init(temporary: String, blobs: String) throws(FileError) {
        self.temporary = temporary
        self.blobs = blobs
        file = try OpenFile(temporary, O_RDWR | O_CREAT | O_EXCL)
    }

    deinit {
        stop()
        if !state.withLock({ $0.isCommitted }) { unlink(temporary) }
    }

    var count: Int64 { state.withLock { $0.count } }

    func write(_ bytes: UnsafeRawBufferPointer) throws(FileError) {
        try state.withLock { state throws(FileError) in
            try state.space.take(bytes.count, for: file, path: temporary)
            try file.write(bytes, at: state.count, path: temporary)
            state.hash.update(bufferPointer: bytes)
            state.count += Int64(bytes.count)
            state.reader?.noteWrite()
        }
    }

    func write(_ buffers: [ByteBuffer]) throws(FileError) {
        for buffer in buffers {
            try buffer.withUnsafeReadableBytes { bytes throws(FileError) in try write(bytes) }
        }
    }

    /// Discards the data written so far, because the source restarts from the beginning.
    func restart() throws(FileError) {
        try state.withLock { state throws(FileError) in
            state.reader?.finish(.failure(ArrivingBlob.DownloadRestarted()))
            guard ftruncate(file.descriptor, 0) == 0 else { throw FileError("truncate", temporary) }
            state.hash = SHA256()
            state.count = 0
        }
    }

    /// A second descriptor at the file's start, to read what was written.
    func reopen() throws(FileError) -> OpenFile { try OpenFile(temporary, O_RDONLY) }

    /// Returns a reader for the blob while it is being written. Call at most once per writer.
    func arriving() throws -> ArrivingBlob {
        let reader = try ArrivingBlob(try reopen())
        state.withLock { $0.reader = reader }
        return reader
    }

    /// Signals that no more data will come, which wakes the reader with an error.
    func stop() {
        state.withLock { $0.reader?.finish(.failure(Failure(.unavailable, "the rest of the blob did not come"))) }
    }

    /// Stores the blob under its digest; throws `dataLoss` if that is not the expected one.
    ///
    /// - Parameter isDurable: syncs the blob before returning. If false, an ``Arrival`` must record it.
    @discardableResult
    func commit(
        expecting expected: ContentDigest? = nil, isDurable: Bool = true
    ) throws -> (digest: ContentDigest, size: Int64) {
        try state.withLock { state in
            let digest = ContentDigest(state.hash.finalize())
            if let expected, expected != digest {
                throw Failure(.dataLoss, "\(state.count) bytes have the digest \(digest), not \(expected)")
            }
            if isDurable { try file.sync(path: temporary) }
            try Files.rename(temporary, blobs + "/" + digest.hex)
            state.isCommitted = true
            if isDurable { try Files.syncFolder(blobs) }
            state.reader?.finish(.success(()))
            return (digest, state.count)
        }
    }
}
