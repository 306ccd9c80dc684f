import CLinux
import Glibc

/// A directory in which paths are resolved as if it were the root: neither `..` nor a symlink can escape it.
///
/// Images are untrusted: their `/etc/hosts` may be a symlink to the host's. With openat2 and RESOLVE_IN_ROOT (Linux
/// 5.6) the kernel does the resolution, so there is no race between check and use.
public struct AnchoredFolder: ~Copyable, Sendable {
    public let descriptor: OwnedDescriptor

    public init(_ descriptor: consuming OwnedDescriptor) {
        self.descriptor = descriptor
    }

    public init(path: String) throws(Errno) {
        descriptor = try File.open(path, File.pathOnly | O_DIRECTORY)
    }

    private static let resolveInRoot: UInt64 = 0x10
    private static let resolveNoMagicLinks: UInt64 = 0x02
    private static let resolveNoLinks: UInt64 = 0x04

    /// Opens a path relative to this root; `flags` are `O_…`.
    public func open(_ path: String, _ flags: Int32, mode: UInt32 = 0) throws(Errno) -> OwnedDescriptor {
        try open(Array(path.utf8CString), flags, mode: mode)
    }

    /// Opens a path given as null-terminated bytes, because file names need not be UTF-8.
    public func open(_ path: [CChar], _ flags: Int32, mode: UInt32 = 0) throws(Errno) -> OwnedDescriptor {
        try open(path, flags, mode: mode, resolve: AnchoredFolder.resolveNoMagicLinks)
    }

    /// Opens a path with `O_PATH`; `ELOOP` if any of its names is a symlink.
    public func openPathWithoutLinks(_ path: String) throws(Errno) -> OwnedDescriptor {
        try open(Array(path.utf8CString), File.pathOnly, mode: 0, resolve: AnchoredFolder.resolveNoLinks)
    }

    private func open(_ path: [CChar], _ flags: Int32, mode: UInt32, resolve: UInt64) throws(Errno) -> OwnedDescriptor {
        let resolve = AnchoredFolder.resolveInRoot | resolve
        let path = path.first ?? 0 == 0 ? [CChar(UInt8(ascii: "/")), 0] : path
        while true {
            let number = clinux_openat2(
                descriptor.number, path, UInt64(UInt32(bitPattern: flags)), UInt64(mode), resolve)
            if number != -1 { return OwnedDescriptor(adopting: number) }
            let error = Errno.current
            // EAGAIN: a concurrent rename disturbed the resolution (openat2(2)), so retry.
            if error != .interrupted && error != .tryAgain { throw error }
        }
    }

    /// Opens a path with `O_PATH`, for use as a mount point. Symlinks are followed within the root.
    public func openPath(_ path: String) throws(Errno) -> OwnedDescriptor { try open(path, File.pathOnly) }

    /// Links followed in one path; the kernel's own limit.
    private static let linksMax = 40

    /// Opens a directory, creating it and missing parents. The target of a dangling symlink is created too.
    public func createFolders(_ path: String, mode: UInt32 = 0o755) throws(Errno) -> OwnedDescriptor {
        do throws(Errno) {
            return try open(path, File.pathOnly | O_DIRECTORY)
        } catch .noSuchFile {
            // A component is missing: walk the path one name at a time.
        }
        var pending = path.split(separator: "/").map(String.init)[...]
        var made: [String] = []
        var linksLeft = AnchoredFolder.linksMax
        while let name = pending.popFirst() {
            if name == "." { continue }
            if name == ".." {
                _ = made.popLast()
                continue
            }
            let parent = try open("/" + made.joined(separator: "/"), File.pathOnly | O_DIRECTORY)
            if let target = AnchoredFolder.link(name, in: parent) {
                guard linksLeft > 0 else { throw .tooManyLinks }
                linksLeft -= 1
                if target.hasPrefix("/") { made = [] }
                pending = target.split(separator: "/").map(String.init)[...] + pending
                continue
            }
            if mkdirat(parent.number, name, mode_t(mode)) == -1, Errno.current != .exists { throw Errno.current }
            made.append(name)
        }
        return try open("/" + made.joined(separator: "/"), File.pathOnly | O_DIRECTORY)
    }

    /// Opens a direct subdirectory, creating it if missing; nil if a symlink or another non-directory has its name.
    public func createPlainFolder(_ name: String, mode: UInt32 = 0o755) throws(Errno) -> OwnedDescriptor? {
        if mkdirat(descriptor.number, name, mode_t(mode)) == -1, Errno.current != .exists { throw Errno.current }
        do throws(Errno) {
            return try open(name, File.pathOnly | O_DIRECTORY | O_NOFOLLOW)
        } catch {
            if error == .notDirectory || error == .tooManyLinks { return nil }
            throw error
        }
    }

    /// Opens a file, creating it empty with its parent directories if missing. An existing file, device or socket is
    /// kept.
    public func createFile(_ path: String, mode: UInt32 = 0o644) throws(Errno) -> OwnedDescriptor {
        try createFile(path, mode: mode, linksLeft: AnchoredFolder.linksMax)
    }

    private func createFile(_ path: String, mode: UInt32, linksLeft: Int) throws(Errno) -> OwnedDescriptor {
        do throws(Errno) {
            return try open(path, File.pathOnly)
        } catch .noSuchFile {
            let (parent, name) = AnchoredFolder.split(path)
            let folder = parent ?? "/"
            let place = try createFolders(folder)
            // A dangling symlink, such as an image's /etc/resolv.conf: create its target, inside the root.
            if let target = AnchoredFolder.link(name, in: place) {
                guard linksLeft > 0 else { throw .tooManyLinks }
                let meant = target.hasPrefix("/") ? target : folder + "/" + target
                return try createFile(meant, mode: mode, linksLeft: linksLeft - 1)
            }
            _ = try open(path, O_WRONLY | O_CREAT, mode: mode)
            return try open(path, File.pathOnly)
        }
    }

    /// The target of a symlink; nil if there is no symlink of that name.
    private static func link(_ name: String, in folder: borrowing OwnedDescriptor) -> String? {
        var buffer = [UInt8](repeating: 0, count: Int(PATH_MAX))
        let count = buffer.withUnsafeMutableBytes { bytes in
            bytes.withMemoryRebound(to: CChar.self) { text in
                text.baseAddress.map { readlinkat(folder.number, name, $0, text.count) } ?? -1
            }
        }
        return count > 0 ? String(decoding: buffer.prefix(count), as: UTF8.self) : nil
    }

    /// Creates a symlink, unless the path exists.
    public func createLink(_ path: String, to target: String) throws(Errno) {
        try withParent(of: path) { (parent, name) throws(Errno) in
            if symlinkat(target, parent, name) == -1, Errno.current != .exists { throw Errno.current }
        }
    }

    /// Creates a device node; the umask does not apply.
    public func createDevice(_ path: String, _ device: DeviceNode) throws(Errno) {
        try withParent(of: path) { (parent, name) throws(Errno) in
            let kind: UInt32 = device.kind == .block ? S_IFBLK : S_IFCHR
            try checked(mknodat(parent, name, kind | device.mode, dev_t(clinux_makedev(device.major, device.minor))))
            try checked(fchmodat(parent, name, device.mode, 0))
            try checked(fchownat(parent, name, device.user, device.group, 0))
        }
    }

    private func withParent(of path: String, _ body: (Int32, String) throws(Errno) -> Void) throws(Errno) {
        let (parent, name) = AnchoredFolder.split(path)
        guard !name.isEmpty else { throw .invalidArgument }
        let folder = try open(parent ?? "/", File.pathOnly | O_DIRECTORY)
        try body(folder.number, name)
    }

    private static func split(_ path: String) -> (parent: String?, name: String) {
        guard let slash = path.lastIndex(of: "/") else { return (nil, path) }
        let parent = path[..<slash]
        return (parent.isEmpty ? nil : String(parent), String(path[path.index(after: slash)...]))
    }
}

/// A device file.
public struct DeviceNode: Hashable, Sendable {
    public enum Kind: UInt8, Hashable, Sendable {
        case character = 0
        case block = 1
    }

    public var kind: Kind
    public var major: UInt32
    public var minor: UInt32
    /// Permission bits.
    public var mode: UInt32
    public var user: UInt32
    public var group: UInt32

    public init(
        _ kind: Kind, _ major: UInt32, _ minor: UInt32, mode: UInt32 = 0o666, user: UInt32 = 0, group: UInt32 = 0
    ) {
        self.kind = kind
        self.major = major
        self.minor = minor
        self.mode = mode
        self.user = user
        self.group = group
    }

    /// Describes an open device file; `ENODEV` if it is not a device.
    public init(_ descriptor: borrowing OwnedDescriptor) throws(Errno) {
        var status = stat()
        try checked(fstat(descriptor.number, &status))
        try self.init(status)
    }

    private init(_ status: stat) throws(Errno) {
        switch status.st_mode & S_IFMT {
        case S_IFCHR: kind = .character
        case S_IFBLK: kind = .block
        default: throw .noDevice
        }
        major = clinux_major(UInt64(status.st_rdev))
        minor = clinux_minor(UInt64(status.st_rdev))
        mode = status.st_mode & 0o7777
        user = status.st_uid
        group = status.st_gid
    }
}
