import Glibc
import LinuxSystem
import ManagerNode
import Primitives

/// The node's state directory, which holds its identity. Only one daemon can use it at a time.
final class StateFolder: Sendable {
    let path: String
    private let lock: Int32

    /// - Throws: ``Failure`` if the directory is unusable or in use by another swarmd.
    init(_ path: String) throws(Failure) {
        self.path = path
        // mkdir(2) also reports EEXIST for a regular file, so check the type.
        let isNew = mkdir(path, 0o700) == 0
        if !isNew && errno != EEXIST { throw StateFolder.problem("make the folder", path) }
        if access(path, F_OK) != 0 { throw StateFolder.problem("use the state folder", path) }
        guard File.isDirectory(path) else {
            throw Failure(
                .failedPrecondition,
                "cannot use the state folder \(path): it is not a folder; move it away, or choose another with --state")
        }
        for folder in ["\(path)/identity", "\(path)/tasks", "\(path)/volumes"] {
            if mkdir(folder, 0o700) != 0 && errno != EEXIST { throw StateFolder.problem("make the folder", folder) }
        }
        // Sync the directory entries too: a crash loses even synced files if their directory's entry is not durable.
        try StateFolder.sync(path)
        do throws(Failure) {
            try StateFolder.sync("\(path)/..")
        } catch {
            // If the directory already existed, swarmd may have no access to its parent.
            if isNew { throw error }
        }
        let file = "\(path)/\(StateFolder.lockName)"
        lock = open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard lock >= 0 else { throw StateFolder.problem("open", file) }
        if flock(lock, LOCK_EX | LOCK_NB) != 0 {
            close(lock)
            throw Failure(
                .alreadyExists, "another swarmd uses the state folder \(path): end it, or choose one with --state")
        }
    }

    deinit { close(lock) }

    static let lockName = "lock"

    func read(_ name: String) throws(Failure) -> String? {
        let file = "\(path)/\(name)"
        do throws(Errno) {
            return try File.readText(file, maximumBytes: .max)
        } catch {
            if error == .noSuchFile { return nil }
            throw StateFolder.problem("read", file, error.rawValue)
        }
    }

    /// The file is durable on return.
    func write(_ text: String, to name: String) throws(Failure) {
        let file = "\(path)/\(name)"
        do throws(Errno) {
            try File.replace(file, with: Array(text.utf8))
        } catch { throw StateFolder.problem("write", file, error.rawValue) }
    }

    private static func sync(_ path: String) throws(Failure) {
        let folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard folder >= 0 else { throw problem("open", path) }
        defer { close(folder) }
        if fsync(folder) != 0 { throw problem("sync", path) }
    }

    // MARK: Raft's log

    private var log: String { "\(path)/raft" }
    var logReserve: LogReserve { LogReserve(folder: log) }
    private var logAside: String { log + ".aside" }
    private var logGone: String { log + ".gone" }

    /// The disk may have been too full even for the directory when the node was promoted.
    func makeLogFolder() throws(Failure) { _ = try PosixLogFiles(folder: log) }

    /// Removes the log atomically, because a partial log would pass for a complete one at the next start. If `all`,
    /// also removes a log that was set aside, which the same key decrypts.
    func removeLogs(all: Bool) throws(Failure) {
        try removeTree(logGone)
        try move(log, to: logGone)
        try removeTree(logGone)
        if all { try removeTree(logAside) }
        try StateFolder.sync(path)
    }

    /// Clears away old logs before the node joins. Logs whose key an operator has moved away with the rest of the
    /// identity are kept, because they may be the last copy of a cluster's state. A log that still has its key is left
    /// from an interrupted join or leave, and is removed.
    ///
    /// - Returns: the new paths of the kept logs.
    func makeRoomForLog() throws(Failure) -> [String] {
        if try read(StateFolder.keyFile) != nil {
            try removeLogs(all: false)
            return []
        }
        var kept: [String] = []
        for log in [log, logAside] where File.exists(log) {
            var number = 1
            while File.exists(former(number)) { number += 1 }
            try move(log, to: former(number))
            kept.append(former(number))
        }
        return kept
    }

    private func former(_ number: Int) -> String { "\(log).former.\(number)" }

    /// Permanently and durably takes the log out of use, without deleting it.
    func setLogAside() throws(Failure) {
        try removeTree(logAside)
        try move(log, to: logAside)
    }

    /// Renames durably. Does nothing if the source does not exist.
    private func move(_ log: String, to other: String) throws(Failure) {
        if rename(log, other) != 0 && errno != ENOENT { throw StateFolder.problem("move", log) }
        try StateFolder.sync(path)
    }

    private func removeTree(_ log: String) throws(Failure) {
        do throws(Errno) {
            try File.removeTree(log)
        } catch { throw Failure(.internal, "cannot remove the old Raft log \(log)", cause: error) }
    }

    func remove(_ name: String) { unlink("\(path)/\(name)") }

    private static func problem(_ action: String, _ path: String, _ code: Int32 = errno) -> Failure {
        let hint =
            switch code {
            case EACCES, EPERM: ": swarmd must run as root and own its state folder"
            case EROFS: ": its file system is mounted read-only; look at the kernel's log, then mount it for writing"
            case ENOTDIR, ENOENT: ": its parent is missing or not a folder"
            default: ""
            }
        return Failure(
            .unavailable, "cannot \(action) \(path): \(String(cString: strerror(code)))\(hint)",
            cause: DiskFull(code: code))
    }
}
