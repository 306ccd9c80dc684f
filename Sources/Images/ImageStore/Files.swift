import CArchive
import Glibc
import LinuxSystem
import Primitives

/// A failed system call on a file: operation, path and error number.
struct FileError: Error, CustomStringConvertible {
    var operation: String
    var path: String
    var number: Int32

    /// Reads `errno`, so create it directly after the failed call.
    init(_ operation: String, _ path: String, _ number: Int32 = errno) {
        self.operation = operation
        self.path = path
        self.number = number
    }

    var description: String { "\(operation) \(path): " + String(cString: strerror(number)) }

    static func isDiskFull(_ error: any Error) -> Bool {
        let file = error as? FileError ?? (error as? Failure)?.cause as? FileError
        return file.map { $0.number == ENOSPC || $0.number == EDQUOT } ?? false
    }
}

/// An open file or directory, closed when the last reference is released.
final class OpenFile: Sendable {
    let descriptor: Int32

    init(owning descriptor: Int32) {
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    /// Opens `path` with close-on-exec.
    convenience init(_ path: String, _ flags: Int32, mode: mode_t = 0o600) throws(FileError) {
        let descriptor = open(path, flags | O_CLOEXEC, mode)
        guard descriptor >= 0 else { throw FileError("open", path) }
        self.init(owning: descriptor)
    }

    /// Opens `name` in `folder`, following no symbolic link.
    convenience init(in folder: OpenFile, _ name: [CChar], _ flags: Int32, mode: mode_t = 0o600) throws(FileError) {
        let descriptor = openat(folder.descriptor, name, flags | O_CLOEXEC | O_NOFOLLOW, mode)
        guard descriptor >= 0 else { throw FileError("open", text(name)) }
        self.init(owning: descriptor)
    }

    func size() throws(FileError) -> Int64 {
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw FileError("stat", "descriptor \(descriptor)") }
        return Int64(status.st_size)
    }

    /// Reads from the current position to the end. More than `limit` bytes is an error.
    func readAll(limit: Int, path: String) throws(FileError) -> [UInt8] {
        var bytes: [UInt8] = []
        while true {
            let chunk = try readChunk(ImageStoreLimits.fileChunkBytes, path: path)
            if chunk.isEmpty { return bytes }
            bytes += chunk
            guard bytes.count <= limit else { throw FileError("read", path, EFBIG) }
        }
    }

    /// Up to `count` bytes; empty at the end.
    func readChunk(_ count: Int, path: String) throws(FileError) -> [UInt8] {
        while true {
            var number: Int32 = 0
            let chunk = [UInt8](unsafeUninitializedCapacity: count) { buffer, initialized in
                let result = Glibc.read(descriptor, buffer.baseAddress, count)
                initialized = max(0, result)
                if result < 0 { number = errno }
            }
            if number == 0 { return chunk }
            guard number == EINTR else { throw FileError("read", path, number) }
        }
    }

    /// Reads up to the buffer's size and returns the count; 0 at the end.
    func read(into buffer: UnsafeMutableRawBufferPointer, path: String) throws(FileError) -> Int {
        while true {
            let result = Glibc.read(descriptor, buffer.baseAddress, buffer.count)
            if result >= 0 { return result }
            guard errno == EINTR else { throw FileError("read", path) }
        }
    }

    func write(
        _ bytes: UnsafeRawBufferPointer, at offset: Int64? = nil, path: @autoclosure () -> String
    ) throws(FileError) {
        var done = 0
        while done < bytes.count {
            let rest = bytes.baseAddress.map { $0 + done }
            let result =
                if let offset { pwrite(descriptor, rest, bytes.count - done, off_t(offset) + off_t(done)) } else {
                    Glibc.write(descriptor, rest, bytes.count - done)
                }
            if result > 0 {
                done += result
                continue
            }
            let number = errno
            if result < 0, number == EINTR { continue }
            throw FileError("write", path(), number)
        }
    }

    /// Returns how much may be written in addition to `bytes`. Throws if the write would use the disk's reserve, which
    /// protects the Raft log of a manager on the same disk.
    fileprivate func space(for bytes: Int, path: () -> String) throws(FileError) -> Int {
        let room: DiskRoom
        do throws(Errno) {
            room = try DiskRoom(ofDescriptor: descriptor)
        } catch { throw FileError("statvfs", path(), error.rawValue) }
        let (free, reserve) = (room.freeBytes, room.reservedBytes)
        guard free >= reserve + UInt64(bytes) else {
            throw FileError(
                "this node's disk has \(size(free)) left, and images leave \(size(reserve)) free for the cluster's state (\(Remedy.showDiskUsage) "
                    + "tells what takes the room, \(Remedy.pruneImages) and \(Remedy.prune) free some): write",
                path(), ENOSPC)
        }
        return Int(clamping: free - reserve - UInt64(bytes))
    }

    private func size(_ bytes: UInt64) -> String { bytes >= 1 << 20 ? "\(bytes >> 20) MiB" : "\(bytes >> 10) KiB" }

    func sync(path: String) throws(FileError) {
        guard fsync(descriptor) == 0 else { throw FileError("fsync", path) }
    }

    /// Syncs the whole file system that the file is on: one call instead of one for each of a layer's many small files.
    func syncFileSystem(path: String) throws(FileError) {
        guard image_syncfs(descriptor) == 0 else { throw FileError("syncfs", path) }
    }
}

/// A budget of free disk space, so that it is checked only occasionally instead of for every write.
struct DiskSpace {
    private var known = 0

    /// Throws if the write would use the reserve of the file's disk.
    mutating func take(_ bytes: Int, for file: OpenFile, path: @autoclosure () -> String) throws(FileError) {
        if bytes > known {
            // Budget only a share of the free space, because other writers run concurrently.
            let more = try file.space(for: bytes, path: path) / ImageStoreLimits.diskWriters
            known = bytes + min(more, ImageStoreLimits.uncheckedWriteBytes)
        }
        known -= bytes
    }
}

/// A file name for a message; bytes that are not UTF-8 are replaced.
func text(_ name: [CChar]) -> String {
    String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
}

func nullTerminated(_ name: some Collection<UInt8>) -> [CChar] {
    name.map { CChar(bitPattern: $0) } + [0]
}

enum Files {
    /// Creates the directory and its parents. Existing ones are not changed.
    static func makeFolder(_ path: String, mode: mode_t = 0o700) throws(FileError) {
        if mkdir(path, mode) == 0 { return }
        if errno == ENOENT, let slash = path.lastIndex(of: "/"), slash != path.startIndex {
            try makeFolder(String(path[..<slash]), mode: mode)
            if mkdir(path, mode) == 0 { return }
        }
        guard errno == EEXIST else { throw FileError("mkdir", path) }
    }

    static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    static func syncFolder(_ path: String) throws(FileError) {
        try OpenFile(path, O_RDONLY | O_DIRECTORY).sync(path: path)
    }

    static func syncFileSystem(of folder: String) throws(FileError) {
        try OpenFile(folder, O_RDONLY | O_DIRECTORY).syncFileSystem(path: folder)
    }

    static func rename(_ from: String, _ to: String) throws(FileError) {
        guard Glibc.rename(from, to) == 0 else { throw FileError("rename \(from) to", to) }
    }

    /// Writes a new file without syncing it.
    static func write(_ bytes: [UInt8], to path: String) throws(FileError) {
        let file = try OpenFile(path, O_WRONLY | O_CREAT | O_TRUNC)
        try bytes.withUnsafeBufferPointer { buffer throws(FileError) in
            try file.write(UnsafeRawBufferPointer(buffer), path: path)
        }
    }

    /// Replaces `folder/name` atomically: after a crash it has the old or the new content.
    static func replace(_ name: String, in folder: String, with bytes: [UInt8]) throws(FileError) {
        let path = folder + "/" + name
        let temporary = path + ".new"
        let file = try OpenFile(temporary, O_WRONLY | O_CREAT | O_TRUNC)
        try bytes.withUnsafeBufferPointer { buffer throws(FileError) in
            try file.write(UnsafeRawBufferPointer(buffer), path: temporary)
        }
        try file.sync(path: temporary)
        try rename(temporary, path)
        try syncFolder(folder)
    }

    /// The names in a directory, sorted and without `.` and `..`.
    static func names(in path: String) throws(FileError) -> [String] {
        try names(in: OpenFile(path, O_RDONLY | O_DIRECTORY), path: path).map(text).sorted()
    }

    /// The raw, null-terminated names.
    static func names(in folder: OpenFile, path: String) throws(FileError) -> [[CChar]] {
        let copy = dup(folder.descriptor)
        guard copy >= 0, let stream = fdopendir(copy) else {
            if copy >= 0 { close(copy) }
            throw FileError("read folder", path)
        }
        defer { closedir(stream) }
        rewinddir(stream)
        var names: [[CChar]] = []
        while let entry = readdir(stream) {
            // d_name is 256 bytes, always terminated (readdir(3)).
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in nullTerminated(bytes.prefix { $0 != 0 }) }
            if text(name) != ".", text(name) != ".." { names.append(name) }
        }
        return names
    }

    /// Removes a file or a directory tree without following symlinks. A missing path is not an error.
    static func removeTree(_ path: String) throws(FileError) {
        guard let slash = path.lastIndex(of: "/") else { throw FileError("remove", path, EINVAL) }
        let parent = slash == path.startIndex ? "/" : String(path[..<slash])
        let name = nullTerminated(path[path.index(after: slash)...].utf8)
        try removeTree(name, in: OpenFile(parent, O_RDONLY | O_DIRECTORY))
    }

    static func removeTree(_ name: [CChar], in folder: OpenFile) throws(FileError) {
        if unlinkat(folder.descriptor, name, 0) == 0 || errno == ENOENT { return }
        guard errno == EISDIR || errno == EPERM else { throw FileError("remove", text(name)) }
        let inner = try OpenFile(in: folder, name, O_RDONLY | O_DIRECTORY)
        for child in try names(in: inner, path: text(name)) { try removeTree(child, in: inner) }
        guard unlinkat(folder.descriptor, name, AT_REMOVEDIR) == 0 || errno == ENOENT else {
            throw FileError("remove folder", text(name))
        }
    }
}
