import Glibc
import LinuxSystem
import Synchronization

/// Lets one ``TreeSender`` read only the changed blocks of large files, on XFS and Btrfs. It keeps a reflink of each,
/// which has no name and so ends with the process. All calls block, and may be made during a pass.
public final class TreeBaselines: Sendable {
    private let all = Mutex<[FileIdentity: Baseline]>([:])

    public init() {}

    public var isEmpty: Bool { all.withLock { $0.isEmpty } }

    /// Frees the overwritten blocks on disks that are nearly full. The owner must call this regularly.
    public func yieldRoom() {
        for baseline in all.withLock({ Array($0.values) }) { baseline.closeIfShortOfRoom() }
    }

    public func removeAll() { keep(only: []) }

    func keep(only files: Set<FileIdentity>) {
        // Closing a large clone takes a while, so it happens outside of the lock.
        let former = all.withLock { all in exchange(&all, with: all.filter { files.contains($0.key) }) }
        withExtendedLifetime(former) {}
    }

    /// A baseline stays valid for a new file with the same inode number, which merely shares no blocks with it.
    func find(for file: OpenEntry) -> Baseline? {
        let identity = file.status.identity
        return all.withLock { $0[identity] }.flatMap { $0.isOpen ? $0 : nil }
    }

    /// - Returns: nil if the file cannot have a baseline now.
    func create(for file: OpenEntry, below root: String) -> Baseline? {
        let identity = file.status.identity
        guard let reader = ExtentReader(for: file), (try? Baseline.checkRoom(at: file, margins: 2)) != nil,
            all.withLock({ $0[identity] != nil || $0.count < TreeSyncLimits.baselinesMax })
        else { return nil }
        // Programs that watch the root would get events for a clone in it, so it serves only if it is a mount point.
        for folder in ["\(root)/..", root] {
            do {
                let baseline = try Baseline(of: file, in: folder, reader: reader)
                all.withLock { $0[identity] = baseline }
                return baseline
            } catch { if error as? Errno != Errno(EXDEV) { break } }
        }
        return nil
    }
}
