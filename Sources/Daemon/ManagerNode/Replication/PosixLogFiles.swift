public import DurableLog
import Glibc
import LinuxSystem
public import Primitives
import Synchronization

/// The log's files in a local directory.
public struct PosixLogFiles: SharedLogFiles {
    private let folder: String
    /// The open file: the segment being written, with one fdatasync per write, or a snapshot being read.
    private var open: (name: String, file: OpenFile)?
    private let removals: Removals
    private let spare: SpareFile
    private let ownsSpare: Bool
    private var reserve: LogReserve { LogReserve(folder: folder) }

    /// A descriptor that is closed when the last copy of the ``PosixLogFiles`` releases it.
    private final class OpenFile: Sendable {
        let descriptor: Int32

        init(_ descriptor: Int32) {
            self.descriptor = descriptor
        }

        deinit { Glibc.close(descriptor) }
    }

    /// - Throws: ``Failure`` if the directory cannot be created or is not writable.
    public init(folder: String) throws(Failure) {
        self.folder = folder
        removals = Removals()
        spare = SpareFile(path: folder + "/spare.tmp")
        ownsSpare = true
        if mkdir(folder, 0o700) != 0 {
            if errno != EEXIST { throw problem("make the folder", folder) }
        } else {
            // Sync the parent: durable files are lost if their directory's own entry is not durable.
            do throws(Errno) {
                try File.synchronizeFolder(of: folder)
            } catch { throw problem("sync the parent of", folder, error.rawValue) }
        }
        if access(folder, R_OK | W_OK | X_OK) != 0 { throw problem("use the folder", folder) }
    }

    private init(sharing folder: String, _ removals: Removals, _ spare: SpareFile) {
        self.folder = folder
        self.removals = removals
        self.spare = spare
        ownsSpare = false
    }

    public func another() -> PosixLogFiles { PosixLogFiles(sharing: folder, removals, spare) }

    public mutating func close() {
        open = nil
        if ownsSpare { _ = spare.drop() }
    }

    /// For tests: whether the spare file for the next segment is ready.
    var hasSpare: Bool { spare.isFull }

    public func path(of name: String) -> String { "\(folder)/\(name)" }

    public func list() throws(Failure) -> [String] {
        do throws(Errno) { return try File.names(in: folder) } catch { throw problem("list", folder, error.rawValue) }
    }

    public func read(_ name: String) throws(Failure) -> [UInt8] {
        let descriptor = try openFile(name, O_RDONLY)
        defer { Glibc.close(descriptor) }
        let size = Int(lseek(descriptor, 0, SEEK_END))
        guard size >= 0 else { throw problem("measure", path(of: name)) }
        var bytes = [UInt8](repeating: 0, count: size)
        var done = 0
        while done < size {
            let count = bytes.withUnsafeMutableBytes { buffer in
                pread(descriptor, buffer.baseAddress?.advanced(by: done), size - done, off_t(done))
            }
            if count < 0 && errno == EINTR { continue }
            guard count > 0 else { throw problem("read", path(of: name)) }
            done += count
        }
        return bytes
    }

    public mutating func read(_ name: String, at offset: Int, count: Int) throws(Failure) -> [UInt8] {
        let descriptor = try descriptor(for: name)
        var code: Int32 = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, done in
            done = 0
            while done < count {
                let read = pread(
                    descriptor, buffer.baseAddress?.advanced(by: done), count - done, off_t(offset + done))
                if read < 0 && errno == EINTR { continue }
                if read < 0 { code = errno }
                if read <= 0 { break }
                done += read
            }
        }
        if code != 0 { throw problem("read", path(of: name), code) }
        return bytes
    }

    /// Creates a file with `bytes` preallocated. Uses the spare file for that if it is ready, and then starts filling a
    /// new spare. On a full disk, uses the reserve.
    public mutating func create(_ name: String, bytes: Int) throws(Failure) {
        if bytes > 0, let descriptor = spare.take(bytes, as: path(of: name)) {
            open = (name, OpenFile(descriptor))
            return spare.fill(bytes)
        }
        do throws(Failure) {
            try allocate(name, bytes: bytes)
        } catch {
            guard error.isDiskFull, reserve.take(bytes, as: path(of: name)) else { throw error }
            open = (name, OpenFile(try openFile(name, O_RDWR)))
        }
    }

    private mutating func allocate(_ name: String, bytes: Int) throws(Failure) {
        let descriptor = try openFile(name, O_RDWR | O_CREAT | O_TRUNC)
        if bytes > 0 {
            var result = posix_fallocate(descriptor, 0, off_t(bytes))
            // The blocks of removed files may not be freed yet.
            while result == ENOSPC || result == EDQUOT, spare.drop() || removals.wait() {
                result = posix_fallocate(descriptor, 0, off_t(bytes))
            }
            if result != 0 {
                Glibc.close(descriptor)
                unlink(path(of: name))
                throw problem("reserve \(bytes) bytes for", path(of: name), result)
            }
        }
        open = (name, OpenFile(descriptor))
        if bytes > 0 { spare.fill(bytes) }
    }

    public mutating func write(_ name: String, _ bytes: [UInt8], at offset: Int) throws(Failure) {
        let descriptor = try descriptor(for: name)
        var done = 0
        while done < bytes.count {
            let count = bytes.withUnsafeBytes { buffer in
                pwrite(descriptor, buffer.baseAddress?.advanced(by: done), bytes.count - done, off_t(offset + done))
            }
            if count > 0 {
                done += count
                continue
            }
            let code = count < 0 ? errno : ENOSPC
            let isFull = code == ENOSPC || code == EDQUOT
            // A snapshot must not take the spare file's space: a missing segment stops the manager, while a failed
            // snapshot is retried. A copy-on-write file system needs free blocks even for a preallocated segment.
            guard code == EINTR || isFull && ownsSpare && (spare.drop() || reserve.release()) else {
                throw problem("write", path(of: name), code)
            }
        }
    }

    public mutating func sync(_ name: String) throws(Failure) {
        if fdatasync(try descriptor(for: name)) != 0 { throw problem("sync", path(of: name)) }
    }

    public mutating func truncate(_ name: String, to bytes: Int) throws(Failure) {
        if ftruncate(try descriptor(for: name), off_t(bytes)) != 0 { throw problem("cut off", path(of: name)) }
    }

    public mutating func rename(_ name: String, to other: String) throws(Failure) {
        closeOpen(name)
        if Glibc.rename(path(of: name), path(of: other)) != 0 { throw problem("rename", path(of: name)) }
    }

    /// Unlinks the file. A separate thread closes the last descriptor and so frees the blocks, which takes 25 ms per
    /// 100 MB.
    public mutating func remove(_ name: String) throws(Failure) {
        closeOpen(name)
        // If the file cannot be opened, `unlink` frees the blocks on this thread.
        let descriptor = Glibc.open(path(of: name), O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
        let result = unlink(path(of: name))
        let code = errno
        if descriptor >= 0 { removals.close(descriptor) }
        if result != 0 { throw problem("remove", path(of: name), code) }
    }

    public mutating func syncFolder() throws(Failure) {
        let descriptor = Glibc.open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw problem("open", folder) }
        defer { Glibc.close(descriptor) }
        if fsync(descriptor) != 0 { throw problem("sync", folder) }
    }

    private mutating func closeOpen(_ name: String) {
        if open?.name == name { open = nil }
    }

    private mutating func descriptor(for name: String) throws(Failure) -> Int32 {
        if let open, open.name == name { return open.file.descriptor }
        let descriptor = try openFile(name, O_RDWR)
        open = (name, OpenFile(descriptor))
        return descriptor
    }

    private func openFile(_ name: String, _ flags: Int32) throws(Failure) -> Int32 {
        let descriptor = Glibc.open(path(of: name), flags | O_CLOEXEC | O_NOFOLLOW, 0o600)
        guard descriptor >= 0 else { throw problem("open", path(of: name)) }
        return descriptor
    }

    private func problem(_ action: String, _ path: String, _ code: Int32 = errno) -> Failure {
        let hint =
            switch code {
            case EACCES, EPERM: "; swarmd must run as root and own its state folder"
            case EROFS: "; the file system is read-only: look at the kernel's log"
            default: ""
            }
        let full = DiskFull(code: code)
        return Failure(
            full == nil ? .unavailable : .resourceExhausted,
            "cannot \(action) \(path): \(String(cString: strerror(code)))\(hint)", cause: full)
    }
}

/// Removed files whose blocks are being freed.
private final class Removals: Sendable {
    private struct State {
        var pending = 0
        var lastClose: Instant?
    }

    private let state = Mutex(State())
    private let hasEnded = ThreadSignal()

    /// Frees a removed file's blocks by closing its last descriptor on a separate thread, or on this one if none can be
    /// started.
    func close(_ descriptor: Int32) {
        state.withLock { $0.pending += 1 }
        do {
            try SystemThread.start(name: "log-remove") { self.free(descriptor) }
        } catch { free(descriptor) }
    }

    private func free(_ descriptor: Int32) {
        Glibc.close(descriptor)
        state.withLock { state in
            state.pending -= 1
            state.lastClose = Clock.now
        }
        hasEnded.set()
    }

    /// Waits until all blocks are freed, for at most ``ManagerLimits/removalWait``. Only one thread may wait at a time.
    ///
    /// - Returns: whether a retry is worthwhile. A recently closed file may still be open in a forked process until
    ///   that calls exec.
    func wait() -> Bool {
        let begun = Clock.now
        let end = begun + ManagerLimits.removalWait
        while state.withLock({ $0.pending }) > 0, Clock.now < end { hasEnded.wait(until: end) }
        guard let last = state.withLock({ $0.lastClose }), begun < last + ManagerLimits.inheritedDescriptorTimeout
        else {
            return false
        }
        if last < begun { ThreadSignal().wait(until: begun + ManagerLimits.inheritedDescriptorPollInterval) }
        return true
    }
}
