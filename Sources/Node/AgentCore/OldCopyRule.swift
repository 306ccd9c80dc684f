public import ClusterModel
public import Primitives

/// When a node deletes a volume or a copy that a transfer no longer needs. The leader decides that by reports, which
/// lag, so the node first keeps the data as an old copy.
public enum OldCopyRule {
    public static let retention: Duration = .seconds(24 * 3600)
    /// A disk is short of room below this share, at which the collector of images begins too.
    static let freePercent: UInt64 = 15
    /// A large disk is not short while it has this much. It is well above the floor of the node's condition.
    static let ampleRoom: DiskAmount = DiskAmount(bytes: 10 << 30, inodes: 250_000)

    /// The expiry of the old copy that the volume becomes; nil if it has nothing to keep, and is deleted at once.
    public static func expiry(of volume: NodeVolume, now: Timestamp) -> Timestamp? {
        if isMutant("OLD_COPY_NOT_KEPT") { return nil }
        let isComplete = volume.copy.map { $0.stage >= .consistent } ?? true
        return isComplete && volume.data?.isWritten == true ? now + retention : nil
    }

    /// Btrfs reports no inodes, and so is never short of them.
    public static func isShort(free: DiskAmount, total: DiskAmount) -> Bool {
        free.bytes < min(total.bytes / 100 * freePercent, ampleRoom.bytes)
            || free.inodes < min(total.inodes / 100 * freePercent, ampleRoom.inodes)
    }
}
