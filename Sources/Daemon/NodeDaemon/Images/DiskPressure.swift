import LinuxSystem

/// How much the collector has to free on a disk. Pure.
struct DiskPressure: Hashable {
    /// The collector begins at the first share of the disk, and frees down to the second. These are kubelet's defaults.
    static let highPercent: UInt64 = 85
    static let lowPercent: UInt64 = 80

    var usedBytes: UInt64
    var freeBytes: UInt64
    var totalInodes: UInt64
    var freeInodes: UInt64

    /// One percent of the disk as `df` counts it, without the blocks that are kept for root.
    var percentBytes: UInt64 { usedBytes / 100 + freeBytes / 100 }

    var isHigh: Bool { bytes(above: Self.highPercent) > 0 || hasInodes(above: Self.highPercent) }

    /// Unlimited if inodes are short, because the sizes of images do not tell their inodes.
    var excessBytes: Int64 {
        hasInodes(above: Self.highPercent) ? .max : Int64(clamping: bytes(above: Self.lowPercent))
    }

    private func bytes(above percent: UInt64) -> UInt64 {
        let wanted = percentBytes * (100 - percent)
        return wanted - min(wanted, freeBytes)
    }

    /// Btrfs reports no inodes.
    private func hasInodes(above percent: UInt64) -> Bool { freeInodes < totalInodes / 100 * (100 - percent) }
}

extension DiskPressure {
    init(_ room: DiskRoom) {
        self.init(
            usedBytes: room.usedBytes, freeBytes: room.freeBytes, totalInodes: room.totalInodes,
            freeInodes: room.freeInodes)
    }
}
