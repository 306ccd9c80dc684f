import DurableLog
import Glibc
import LinuxSystem
public import Primitives

/// The cause of a ``Failure`` to write for lack of blocks, inodes or quota.
public struct DiskFull: Error, CustomStringConvertible {
    /// Nil for any other `errno`.
    public init?(code: Int32) {
        guard code == ENOSPC || code == EDQUOT else { return nil }
    }

    public var description: String { "the disk is full: make room, for example with \(Remedy.prune)" }
}

extension Failure {
    public var isDiskFull: Bool { cause is DiskFull }
}

/// A preallocated file in the log's directory, which becomes the next segment when the disk has no room for one.
///
/// The file is renamed rather than deleted, so the program that fills the disk gets neither its blocks nor its inode.
/// Unlike ``SpareFile``, it outlives the process.
public struct LogReserve: Sendable {
    public static let name = "reserve"

    private let folder: String
    private var path: String { "\(folder)/\(Self.name)" }

    private static let bytes = LogLimits.segmentBytes
    /// A new reserve leaves some room for the node's other files.
    public static let neededBytes = bytes + (4 << 20)
    private static let neededInodes: UInt64 = 4
    /// Covers a segment's header.
    private static let checkedBytes = 512

    public init(folder: String) {
        self.folder = folder
    }

    /// The resource that a file system has run out of.
    public enum Shortage: String, Sendable {
        case space, inodes
    }

    /// Judges as `df` does: the blocks that only root may use are not free. A disk that is too small for a reserve is
    /// full only once images have no room either.
    public static func shortage(at path: String) -> Shortage? {
        (try? DiskRoom(at: path)).flatMap { shortage($0, freeBytes: $0.usableBytes > 0 ? .max : $0.freeBytes) }
    }

    /// File systems without a limit report a total of zero.
    private static func shortage(_ room: DiskRoom, freeBytes: UInt64) -> Shortage? {
        if room.totalBytes > 0, freeBytes < UInt64(neededBytes) { return .space }
        return room.totalInodes > 0 && room.freeInodes < neededInodes ? .inodes : nil
    }

    /// A power loss can undo the renaming, and so leave a segment's header in the file.
    private var isIntact: Bool {
        do throws(Errno) {
            let file = try File.open(path, O_RDONLY | O_NOFOLLOW)
            guard lseek(file.number, 0, SEEK_END) == off_t(Self.bytes) else { return false }
            return try file.read(upTo: Self.checkedBytes, at: 0).allSatisfy { $0 == 0 }
        } catch { return false }
    }

    /// Like ``replenish()``, but also allocates the holes of a file that was copied. The log must be idle.
    public func prepare() {
        let descriptor = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW)
        if descriptor >= 0 {
            // The file stays after a failure: a full XFS refuses even blocks that the file already has.
            _ = posix_fallocate(descriptor, 0, off_t(Self.bytes))
            close(descriptor)
        }
        replenish()
    }

    /// Creates the reserve if it is missing and the disk has room. The log may be written meanwhile.
    ///
    /// - Returns: whether the reserve exists.
    @discardableResult
    public func replenish() -> Bool {
        if isIntact { return true }
        // A failing allocation briefly takes the last blocks from other programs, so a hopeless one is not tried.
        if let room = try? DiskRoom(at: folder), Self.shortage(room, freeBytes: room.totalBytes - room.usedBytes) != nil
        {
            return false
        }
        let temporary = path + ".tmp"
        unlink(temporary)
        let descriptor = open(temporary, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        // Only an allocation proves the room: quotas and the file system's own blocks are not in the figures.
        guard posix_fallocate(descriptor, 0, off_t(Self.neededBytes)) == 0,
            ftruncate(descriptor, off_t(Self.bytes)) == 0, rename(temporary, path) == 0
        else {
            unlink(temporary)
            return false
        }
        return true
    }

    /// Renames the reserve; false if there is none of that size.
    func take(_ bytes: Int, as segment: String) -> Bool {
        bytes == Self.bytes && isIntact && rename(path, segment) == 0
    }

    /// Frees the reserve's blocks; false if there is none.
    @discardableResult
    public func release() -> Bool { unlink(path) == 0 }
}
