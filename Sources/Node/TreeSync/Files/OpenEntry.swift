import CLinux
import Glibc
import LinuxSystem
import Primitives

/// Constants of Linux that Glibc's module does not show.
enum FileConstants {
    /// O_NOATIME.
    static let noAccessTime: Int32 = 0o1_000_000
    /// O_TMPFILE.
    static let unnamed: Int32 = 0o20_000_000 | O_DIRECTORY
    /// SEEK_DATA.
    static let seekData: Int32 = 3
    /// RESOLVE_NO_XDEV.
    static let sameMount: UInt64 = 1
    /// UTIME_OMIT.
    static let omittedTime = (1 << 30) - 2
    /// FICLONE.
    static let clone: UInt = 0x4004_9409
    /// FICLONERANGE.
    static let cloneRange: UInt = 0x4020_940d
    /// FS_IOC_GETFLAGS, FS_IOC_SETFLAGS and FS_NOCOW_FL.
    static let getFlags: UInt = 0x8008_6601
    static let setFlags: UInt = 0x4008_6602
    static let noCopyOnWrite = 0x80_0000
}

/// An inode that stays the same whatever happens to its name.
///
/// An entry is first opened with O_PATH, which follows no symlink and reaches no driver. Only a regular file or a
/// directory is then opened for I/O, through /proc, so a container cannot substitute a device in between.
final class OpenEntry {
    let descriptor: OwnedDescriptor
    let path: EntryPath
    /// As of the opening.
    let status: stat
    let isMountPoint: Bool
    /// Calls on an O_PATH descriptor must go through /proc, which is slower.
    let isPathOnly: Bool

    init(adopting number: Int32, path: EntryPath, isPathOnly: Bool, isMountPoint: Bool = false) throws(Failure) {
        let descriptor = OwnedDescriptor(adopting: number)
        var status = stat()
        _ = try attempt(to: "examine", path) { try checked(fstat(number, &status)) }
        self.descriptor = descriptor
        self.path = path
        self.status = status
        self.isPathOnly = isPathOnly
        self.isMountPoint = isMountPoint
    }

    static func root(_ root: String) throws(Failure) -> OpenEntry {
        let number = try attempt(to: "open", root) {
            try File.open(root, O_RDONLY | O_DIRECTORY | O_NOFOLLOW).release()
        }
        return try OpenEntry(adopting: number, path: EntryPath(root: root), isPathOnly: false)
    }

    /// Creates a file that ends with its descriptor.
    static func unnamed(in folder: String) throws -> OpenEntry {
        let number = try File.open(folder, O_RDWR | FileConstants.unnamed, mode: 0o600).release()
        return try OpenEntry(adopting: number, path: EntryPath(root: folder), isPathOnly: false)
    }

    var number: Int32 { descriptor.number }

    var kind: EntryKind {
        let kind = EntryKind(mode: status.st_mode)
        return isMountPoint && kind != .directory ? .other : kind
    }

    /// Opens an entry of this directory with O_PATH; nil if there is none.
    func child(_ name: EntryName) throws(Failure) -> OpenEntry? {
        let path = EntryPath(name, in: path)
        let flags = UInt64(File.pathOnly | O_NOFOLLOW)
        var found = clinux_openat2(number, name.terminated, flags, 0, FileConstants.sameMount)
        let isMountPoint = found == -1 && errno == EXDEV
        if isMountPoint { found = clinux_openat2(number, name.terminated, flags, 0, 0) }
        if found == -1 {
            let error = Errno.current
            if error == .noSuchFile { return nil }
            try attempt(to: "open", path) { throw error }
        }
        return try OpenEntry(adopting: found, path: path, isPathOnly: true, isMountPoint: isMountPoint)
    }

    /// Opens a regular file for I/O. Calls `waiting` repeatedly while another process has a lease on it.
    func openFile(_ access: Int32, waiting: () throws -> Void = {}) throws -> OpenEntry {
        precondition(kind == .file)
        var flags = access | O_NONBLOCK | O_CLOEXEC | FileConstants.noAccessTime
        let deadline = Clock.now + TreeSyncLimits.leaseTimeout
        while true {
            let opened = open(descriptor.path, flags)
            let error = Errno.current
            if opened != -1 { return try OpenEntry(adopting: opened, path: path, isPathOnly: false) }
            if error == .operationNotPermitted, flags & FileConstants.noAccessTime != 0 {
                flags &= ~FileConstants.noAccessTime
            } else if error == .tryAgain || error == .interrupted, Clock.now < deadline {
                try waiting()
                usleep(TreeSyncLimits.leaseRetryMicroseconds)
            } else {
                try attempt(to: "open", path) { throw error }
            }
        }
    }

    /// The sorted names of a directory. A mount point counts as empty.
    func names(within budget: inout TreeBudget) throws(Failure) -> [EntryName] {
        guard path.depth <= TreeSyncLimits.depthMax else { throw .tooDeep(path) }
        if isMountPoint { return [] }
        var listed: [[CChar]] = []
        do throws(Errno) {
            listed = try TreeCopy.names(in: number, maximum: budget.entriesLeft)
        } catch {
            if error == .fileTooLarge { try budget.take(entries: .max, at: path) }
            if error != .noSuchFile { try attempt(to: "list", path) { throw error } }
        }
        try budget.take(entries: listed.count, at: path)
        // readdir may return a name twice if it is removed and created meanwhile.
        var names: [EntryName] = []
        for name in listed.map(EntryName.init(listed:)).sorted() where name != names.last { names.append(name) }
        return names
    }

    /// The status of an entry of this directory, without opening it; nil on any error.
    func status(of name: EntryName) -> stat? {
        var status = stat()
        return fstatat(number, name.terminated, &status, AT_SYMLINK_NOFOLLOW) == 0 ? status : nil
    }
}

extension stat {
    var identity: FileIdentity { FileIdentity(device: UInt64(st_dev), inode: UInt64(st_ino)) }
    var allocatedBytes: UInt64 { UInt64(clamping: st_blocks) &* 512 }
}
