import CLinux
import Glibc
import LinuxSystem

/// The parts of a status that any change to an inode alters, provided that the inode had settled.
struct StatSignature: Equatable {
    private let identity: FileIdentity
    private let size: Int
    private let modifiedSeconds, modifiedNanoseconds, changedSeconds, changedNanoseconds: Int

    init(_ status: stat) {
        identity = status.identity
        size = status.st_size
        (modifiedSeconds, modifiedNanoseconds) = (status.st_mtim.tv_sec, status.st_mtim.tv_nsec)
        (changedSeconds, changedNanoseconds) = (status.st_ctim.tv_sec, status.st_ctim.tv_nsec)
    }
}

/// Decides whether a signature can stand for the content that is about to be read.
///
/// A write through a shared mapping sets the ctime only if its page is clean. After writeback all pages are clean, so
/// each later write alters the signature. A write between the stat and the writeback may alter it too, which only costs
/// another read.
struct ChangeDetection {
    private enum Writeback {
        case pages
        /// For stacked and remote file systems, whose pages sync_file_range may not reach.
        case fdatasync
        /// Pages in memory are never cleaned, so writes through mappings leave no trace.
        case impossible
    }

    private let writeback: Writeback
    private let isFrozen: Bool

    init(root: OpenEntry, isFrozen: Bool) {
        self.isFrozen = isFrozen
        switch clinux_file_system_type(root.number) {
        case 0xef53, 0x5846_5342, 0x9123_683e, 0xf2f5_2010: writeback = .pages  // ext4, XFS, Btrfs, F2FS
        case 0x0102_1994, 0x8584_58f6, 0x9584_58f6: writeback = .impossible  // tmpfs, ramfs, hugetlbfs
        default: writeback = .fdatasync
        }
    }

    /// Whether syncfs makes every later write alter a signature.
    var isCoveredBySyncfs: Bool { writeback == .pages }

    /// Call this before the entry is read. Returns nil if the next pass must read it again.
    func signature(of entry: OpenEntry) -> StatSignature? {
        // The kernel's clock, without the offset that `Clock.wallTime` may have.
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        let changed = entry.status.st_ctim
        guard (changed.tv_sec, changed.tv_nsec) < (now.tv_sec - TreeSyncLimits.settleSeconds, now.tv_nsec) else {
            return nil
        }
        if entry.kind == .file, entry.status.st_size > 0, !writeBack(entry) { return nil }
        return StatSignature(entry.status)
    }

    private func writeBack(_ file: OpenEntry) -> Bool {
        if isFrozen { return false }
        switch writeback {
        case .pages: return clinux_write_back(file.number) == 0
        case .fdatasync: return fdatasync(file.number) == 0
        case .impossible: return false
        }
    }
}
