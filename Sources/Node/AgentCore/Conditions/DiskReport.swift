public import ClusterModel

/// An amount of the two things that a file system can run out of.
public struct DiskAmount: Hashable, Sendable {
    public var bytes: UInt64
    public var inodes: UInt64

    public init(bytes: UInt64 = 0, inodes: UInt64 = 0) { (self.bytes, self.inodes) = (bytes, inodes) }

    /// The room that a disk lacks for a new container. File systems without a limit report a total of zero.
    public static func missing(free: DiskAmount, total: DiskAmount) -> DiskAmount {
        let needed = ConditionLimits.containerRoom
        return DiskAmount(
            bytes: total.bytes == 0 ? 0 : needed.bytes - min(needed.bytes, free.bytes),
            inodes: total.inodes == 0 ? 0 : needed.inodes - min(needed.inodes, free.inodes))
    }

    public var isZero: Bool { bytes == 0 && inodes == 0 }

    public func exceeds(_ missing: DiskAmount) -> Bool { bytes > missing.bytes && inodes > missing.inodes }
}

/// The latest measurement of a disk that is short of space or inodes.
public struct DiskReport: Hashable, Sendable {
    public var free: DiskAmount
    public var total: DiskAmount
    /// All measured users, in any order.
    public var users: [DiskUser] = []

    public init(free: DiskAmount, total: DiskAmount) { (self.free, self.total) = (free, total) }

    /// Whether the free room has changed by a quarter. Smaller changes are not worth a write of the managers.
    public func isOutdated(byFree present: DiskAmount) -> Bool {
        func differ(_ a: UInt64, _ b: UInt64, by least: UInt64) -> Bool {
            max(a, b) - min(a, b) > max(least, max(a, b) / 4)
        }
        let least = ConditionLimits.leastDiskChange
        return differ(free.bytes, present.bytes, by: least.bytes)
            || differ(free.inodes, present.inodes, by: least.inodes)
    }

    func figures(of kind: NodeCondition.Kind) -> String {
        kind == .inodes
            ? "\(free.inodes) of \(total.inodes) were free"
            : "\(free.bytes >> 20) of \(total.bytes >> 20) MiB were free"
    }

    /// The users with a notable share of the short resource, largest first. Replacing a task or deleting live data has a
    /// price, so these must also have a quarter of the room that ends the shortage.
    func largestUsers(of kind: NodeCondition.Kind) -> [DiskUser] {
        let notable = ConditionLimits.notableDiskUse
        let least = kind == .inodes ? min(total.inodes / 100, notable.inodes) : min(total.bytes / 100, notable.bytes)
        func share(_ user: DiskUser) -> UInt64 { kind == .inodes ? user.inodes : user.bytes }
        let lacking =
            kind == .inodes
            ? ConditionLimits.inodes.lacking(free: free.inodes, of: total.inodes)
            : ConditionLimits.diskBytes.lacking(free: free.bytes, of: total.bytes)
        let sorted = users.filter { share($0) > max(least, $0.task == nil && !$0.isLive ? 0 : lacking / 4) }
            .sorted { share($0) > share($1) }
        let surplus = sorted.filter(\.isLive).dropFirst(ConditionLimits.namedLiveVolumes)
        return Array(sorted.filter { !surplus.contains($0) }.prefix(DiskUser.limit))
    }
}
