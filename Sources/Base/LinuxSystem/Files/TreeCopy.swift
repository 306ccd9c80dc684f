import CLinux
import Glibc

/// Copies a directory's content into another directory, with file types, owners, modes, times and extended attributes.
///
/// Symlinks are never followed on either side: each name is opened relative to its directory's descriptor, and a
/// symlink is copied as a symlink. Existing entries are kept, and a file gets its name only when complete, so an
/// interrupted copy can be resumed.
public enum TreeCopy {
    /// The path that could not be copied, and the error.
    public struct Problem: Error, Hashable, Sendable, CustomStringConvertible {
        /// Relative to the source.
        public var path: String
        public var error: Errno

        public var description: String { "\(path.isEmpty ? "." : path): \(error)" }
    }

    /// Maximum directory depth; each level holds two descriptors open.
    private static let depthMax = 256
    private static let pieceBytes = 128 << 10
    private static let unfinishedName = Array(".swarm-unfinished".utf8CString)

    /// The copy is durable when this returns.
    ///
    /// - Parameters:
    ///   - source: a directory, open for reading.
    ///   - target: a directory, open for reading; it gets the owner and mode of the source.
    public static func copyContent(
        of source: borrowing OwnedDescriptor, to target: borrowing OwnedDescriptor
    ) throws(Problem) {
        try copyFolder(source.number, target.number, path: "", depth: 0)
        do throws(Errno) {
            // One syncfs for all files: syncing thousands individually takes seconds.
            try checked(clinux_syncfs(target.number))
        } catch { throw Problem(path: "", error: error) }
    }

    private static func copyFolder(_ source: Int32, _ target: Int32, path: String, depth: Int) throws(Problem) {
        guard depth < depthMax else { throw Problem(path: path, error: .nameTooLong) }
        let names: [[CChar]]
        do throws(Errno) {
            names = try self.names(in: source)
        } catch { throw Problem(path: path, error: error) }
        for name in names {
            let text = name.withUnsafeBufferPointer { $0.baseAddress.map { String(cString: $0) } ?? "" }
            let inner = path.isEmpty ? text : path + "/" + text
            if let (from, to) = try subfolders(name, source, target, inner) {
                try copyFolder(from.descriptor.number, to.descriptor.number, path: inner, depth: depth + 1)
            } else {
                do throws(Errno) {
                    try copyEntry(name, source, target)
                } catch { throw Problem(path: inner, error: error) }
            }
        }
        do throws(Errno) {
            var status = stat()
            try checked(fstat(source, &status))
            try copyAttributes(status, source, target)
        } catch { throw Problem(path: path, error: error) }
    }

    /// Opens a subdirectory on both sides, creating it in the target if missing. Returns nil if either entry is not a
    /// directory.
    private static func subfolders(
        _ name: [CChar], _ source: Int32, _ target: Int32, _ path: String
    ) throws(Problem) -> (SharedDescriptor, SharedDescriptor)? {
        do throws(Errno) {
            var status = stat()
            try checked(fstatat(source, name, &status, AT_SYMLINK_NOFOLLOW))
            guard status.st_mode & S_IFMT == S_IFDIR else { return nil }
            if mkdirat(target, name, 0o700) == -1 {
                let error = Errno.current
                guard error == .exists else { throw error }
                var existing = stat()
                try checked(fstatat(target, name, &existing, AT_SYMLINK_NOFOLLOW))
                guard existing.st_mode & S_IFMT == S_IFDIR else { return nil }
            }
            let flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW
            return (
                SharedDescriptor(try open(name, in: source, flags)), SharedDescriptor(try open(name, in: target, flags))
            )
        } catch { throw Problem(path: path, error: error) }
    }

    private static func copyEntry(_ name: [CChar], _ source: Int32, _ target: Int32) throws(Errno) {
        var status = stat()
        try checked(fstatat(source, name, &status, AT_SYMLINK_NOFOLLOW))
        var existing = stat()
        if fstatat(target, name, &existing, AT_SYMLINK_NOFOLLOW) == 0 { return }
        switch status.st_mode & S_IFMT {
        case S_IFREG: try copyFile(name, status, source, target)
        case S_IFLNK:
            try checked(symlinkat(try link(name, in: source), target, name))
            try checked(fchownat(target, name, status.st_uid, status.st_gid, AT_SYMLINK_NOFOLLOW))
            try setTimes(status, name, in: target)
        case S_IFIFO, S_IFCHR, S_IFBLK:
            try checked(mknodat(target, name, status.st_mode & S_IFMT | 0o600, status.st_rdev))
            try checked(fchownat(target, name, status.st_uid, status.st_gid, AT_SYMLINK_NOFOLLOW))
            // Do not follow symlinks: a container that uses the volume may have replaced the node with one.
            try checked(fchmodat(target, name, status.st_mode & 0o7777, AT_SYMLINK_NOFOLLOW))
            try setTimes(status, name, in: target)
        default: return  // A socket, or a directory whose name is a file in the target.
        }
    }

    private static func copyFile(_ name: [CChar], _ status: stat, _ source: Int32, _ target: Int32) throws(Errno) {
        let from = try open(name, in: source, O_RDONLY | O_NOFOLLOW)
        if unlinkat(target, unfinishedName, 0) == -1, Errno.current != .noSuchFile { throw Errno.current }
        let to = try open(unfinishedName, in: target, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW)
        while case let piece = try from.read(upTo: pieceBytes), !piece.isEmpty { try to.write(all: piece) }
        try copyAttributes(status, from.number, to.number)
        try to.close()
        try checked(renameat(target, unfinishedName, target, name))
    }

    /// Sets the owner first, because changing it clears set-user-id bits and file capabilities, and the times last.
    private static func copyAttributes(_ status: stat, _ source: Int32, _ target: Int32) throws(Errno) {
        try checked(fchown(target, status.st_uid, status.st_gid))
        try checked(fchmod(target, status.st_mode & 0o7777))
        for name in try PortableAttributes.names(of: source) {
            let size = try checked(fgetxattr(source, name, nil, 0))
            var value = [UInt8](repeating: 0, count: size)
            let count = try checked(value.withUnsafeMutableBytes { fgetxattr(source, name, $0.baseAddress, $0.count) })
            let result = value.withUnsafeBytes { fsetxattr(target, name, $0.baseAddress, count, 0) }
            // Missing xattr support is no reason to reject a volume.
            if result == -1, Errno.current != .notSupported { throw Errno.current }
        }
        let times = [status.st_atim, status.st_mtim]
        try checked(futimens(target, times))
    }

    private static func setTimes(_ status: stat, _ name: [CChar], in folder: Int32) throws(Errno) {
        try checked(utimensat(folder, name, [status.st_atim, status.st_mtim], AT_SYMLINK_NOFOLLOW))
    }

    /// A symlink's target, null-terminated.
    package static func link(_ name: [CChar], in folder: Int32) throws(Errno) -> [CChar] {
        var target = [CChar](repeating: 0, count: Int(PATH_MAX) + 1)
        let count = try checked(
            target.withUnsafeMutableBufferPointer { buffer in
                buffer.baseAddress.map { readlinkat(folder, name, $0, buffer.count - 1) } ?? -1
            })
        return Array(target[..<count]) + [0]
    }

    private static func open(_ name: [CChar], in folder: Int32, _ flags: Int32) throws(Errno) -> OwnedDescriptor {
        OwnedDescriptor(adopting: try retrying { openat(folder, name, flags | O_CLOEXEC, 0o600) })
    }

    /// The directory's names as null-terminated bytes, because file names need not be UTF-8. `EFBIG` if there are
    /// more than `maximum`.
    package static func names(in folder: Int32, maximum: Int = .max) throws(Errno) -> [[CChar]] {
        let again = try open([46, 0], in: folder, O_RDONLY | O_DIRECTORY)
        let number = again.release()
        guard let stream = fdopendir(number) else {
            let error = Errno.current
            close(number)
            throw error
        }
        defer { closedir(stream) }
        var found: [[CChar]] = []
        while true {
            errno = 0
            guard let entry = readdir(stream) else {
                if errno != 0 { throw Errno.current }
                return found
            }
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                bytes.prefix { $0 != 0 }.map { CChar(bitPattern: $0) }
            }
            if name != [46] && name != [46, 46] { found.append(name + [0]) }
            if found.count > maximum { throw .fileTooLarge }
        }
    }
}
