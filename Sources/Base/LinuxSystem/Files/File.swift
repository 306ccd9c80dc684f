import CLinux
import Glibc

/// Operations on whole files and directories, by path.
public enum File {
    /// O_PATH, which Glibc's module does not show: a descriptor that only names the file.
    public static let pathOnly: Int32 = 0x20_0000

    /// Opens a path; `flags` are `O_…`, close-on-exec is added.
    public static func open(_ path: String, _ flags: Int32, mode: UInt32 = 0o644) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(adopting: try retrying { Glibc.open(path, flags | O_CLOEXEC, mode_t(mode)) })
    }

    public static func read(_ path: String, maximumBytes: Int) throws(Errno) -> [UInt8] {
        try open(path, O_RDONLY).readAll(maximumBytes: maximumBytes)
    }

    /// The text of a file; bytes that are not UTF-8 become U+FFFD.
    public static func readText(_ path: String, maximumBytes: Int = 4 << 20) throws(Errno) -> String {
        String(decoding: try read(path, maximumBytes: maximumBytes), as: UTF8.self)
    }

    /// Writes a value to an existing file in one call, as files in /proc, /sys and cgroups require.
    public static func writeValue(_ path: String, _ value: String) throws(Errno) {
        let file = try open(path, O_WRONLY)
        try file.write(all: Array(value.utf8))
    }

    public static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    public static func isDirectory(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
    }

    /// Creates a directory and missing parents; an existing one is left unchanged.
    public static func createFolders(_ path: String, mode: UInt32 = 0o755) throws(Errno) {
        if mkdir(path, mode_t(mode)) == 0 { return }
        switch Errno.current {
        case .exists where isDirectory(path): return
        case .noSuchFile:
            guard let slash = path.lastIndex(of: "/"), slash != path.startIndex else { throw .noSuchFile }
            try createFolders(String(path[..<slash]), mode: mode)
            if mkdir(path, mode_t(mode)) == -1, Errno.current != .exists { throw Errno.current }
        case let error: throw error
        }
    }

    /// Replaces a file atomically: a reader sees the old content or the new, never a mixture.
    ///
    /// - Parameter isDurable: whether this also holds after a power failure. Otherwise the file survives only a process
    ///   crash, which is enough for data that a reboot invalidates, and saves two fsyncs.
    public static func replace(
        _ path: String, with bytes: [UInt8], mode: UInt32 = 0o600, isDurable: Bool = true
    ) throws(Errno) {
        let temporary = path + ".new"
        do throws(Errno) {
            let file = try open(temporary, O_WRONLY | O_CREAT | O_TRUNC, mode: mode)
            try file.write(all: bytes)
            if isDurable { try file.synchronize() }
            try file.close()
            try checked(rename(temporary, path))
        } catch {
            // On a full disk, the temporary file would occupy the last free space.
            unlink(temporary)
            throw error
        }
        if isDurable { try synchronizeFolder(of: path) }
    }

    /// Syncs the directory that contains a path.
    public static func synchronizeFolder(of path: String) throws(Errno) {
        let folder = path.lastIndex(of: "/").map { String(path[..<$0]) } ?? "."
        try open(folder.isEmpty ? "/" : folder, O_RDONLY | O_DIRECTORY).synchronize()
    }

    /// Unlinks a path; succeeds if it does not exist.
    public static func remove(_ path: String) throws(Errno) {
        if unlink(path) == -1, Errno.current != .noSuchFile { throw Errno.current }
    }

    /// The names in a directory, sorted, without `.` and `..`.
    public static func names(in path: String) throws(Errno) -> [String] {
        guard let stream = opendir(path) else { throw Errno.current }
        defer { closedir(stream) }
        return try entries(of: stream).map(\.name).sorted()
    }

    /// Removes a directory recursively, without following symlinks; succeeds if it does not exist.
    public static func removeTree(_ path: String) throws(Errno) {
        let slash = path.lastIndex(of: "/")
        let parent = slash.map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? "."
        let name = slash.map { String(path[path.index(after: $0)...]) } ?? path
        let folder: OwnedDescriptor
        do throws(Errno) {
            folder = try open(parent, O_RDONLY | O_DIRECTORY)
        } catch {
            if error == .noSuchFile { return }
            throw error
        }
        try TreeRemoval.remove(Array(name.utf8CString), in: folder)
    }

    /// Like ``removeTree(_:)``, for an entry of an open directory; the name is null-terminated bytes.
    public static func removeTree(_ name: [CChar], in folder: borrowing OwnedDescriptor) throws(Errno) {
        try TreeRemoval.remove(name, in: folder)
    }

    private static func entries(of stream: OpaquePointer) throws(Errno) -> [(name: String, type: UInt8)] {
        var found: [(name: String, type: UInt8)] = []
        while true {
            errno = 0
            guard let entry = readdir(stream) else {
                if errno != 0 { throw Errno.current }
                return found
            }
            let name = withUnsafePointer(to: &entry.pointee.d_name) { tuple in
                tuple.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if name != "." && name != ".." { found.append((name, entry.pointee.d_type)) }
        }
    }

    /// Creates a memfd with these bytes, positioned at its start.
    public static func inMemory(named name: String, _ bytes: [UInt8]) throws(Errno) -> OwnedDescriptor {
        let file = OwnedDescriptor(adopting: try checked(clinux_memfd_create(name, 0)))
        try file.write(all: bytes)
        try checked(lseek(file.number, 0, SEEK_SET))
        return file
    }
}
