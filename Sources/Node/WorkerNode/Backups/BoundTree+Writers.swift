import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import VolumeStore

/// The activity of a bound file's writers, as the file shows it.
enum FileActivity {
    /// Unchanged for ``BackupLimits/busyInterval``, like most configuration files.
    case idle
    case changing
    /// SQLite is changing the file. Its journal is not in the bind, so a copy could not be repaired.
    case committing

    /// The bytes on which SQLite has a write lock while it changes the file.
    static let commitLock: Range<Int> = 0x4000_0002..<0x4000_0200

    init(of source: BoundSource) throws {
        let root = try source.open(at: source.name)
        defer { withExtendedLifetime(root) {} }
        var (status, lock) = (stat(), flock())
        try checked(fstat(root.descriptor.number, &status))
        let changed = Timestamp.zero + .seconds(status.st_ctim.tv_sec)
        guard status.st_mode & S_IFMT == S_IFREG, Clock.wallTime < changed + BackupLimits.busyInterval else {
            self = .idle
            return
        }
        let file = SharedDescriptor(try File.open(root.descriptor.path, O_RDONLY | O_NONBLOCK))
        defer { withExtendedLifetime(file) {} }
        (lock.l_type, lock.l_start, lock.l_len) = (Int16(F_RDLCK), Self.commitLock.lowerBound, Self.commitLock.count)
        // A file system without locks has no committing writer.
        let isLocked = fcntl(file.descriptor.number, F_GETLK, &lock) == 0 && lock.l_type != Int16(F_UNLCK)
        self = isLocked ? .committing : .changing
    }
}

extension VolumeFreezer {
    /// Reads a bind for the kit's state. The containers that write to a single file are frozen, between two commits.
    func tree(of source: BoundSource) async throws -> BoundTree {
        @Sendable func read() async throws -> BoundTree {
            try await OwnThread.run("binds") { try BoundTree(reading: source) }
        }
        @Sendable func activity() async throws -> FileActivity {
            try await OwnThread.run("binds") { try FileActivity(of: source) }
        }
        guard source.kind == .file else { return try await read() }
        if try await activity() == .idle {
            let tree = try await read()
            if try await activity() == .idle { return tree }
        }
        for _ in 0..<BackupLimits.fileAttempts {
            do {
                if try await activity() != .committing {
                    let tree = try await frozen([source.name], limit: ModelLimits.freeze) { () -> BoundTree? in
                        try await activity() == .committing ? nil : try await read()
                    }
                    if let tree { return tree }
                }
            } catch let failure as Failure where failure.code == .conflict {
                // A writer has started or stopped. The last read reports a lasting conflict.
            }
            try await Clock.sleep(for: BackupLimits.fileRetryInterval)
        }
        // Some programs never release their lock.
        return try await frozen([source.name], limit: ModelLimits.freeze, read)
    }
}
