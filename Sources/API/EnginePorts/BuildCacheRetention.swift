public import Dockerfile

/// How much of the build cache a prune keeps.
public struct BuildCacheRetention: Hashable, Sendable {
    /// Bytes that are always kept.
    public var reserved: Int64 = 0
    /// Maximum cache size in bytes; 0 means no limit.
    public var maximum: Int64 = 0
    /// Minimum free bytes on the cache's disk; 0 means no limit.
    public var free: Int64 = 0

    public init(reserved: Int64 = 0, maximum: Int64 = 0, free: Int64 = 0) {
        self.reserved = reserved
        self.maximum = maximum
        self.free = free
    }

    /// - Parameters:
    ///   - used: size of the cache in bytes.
    ///   - diskFree: free bytes on its disk.
    /// - Returns: the bytes that the cache may keep; 0 if no field is set.
    func bytes(used: Int64, diskFree: Int64) -> Int64 {
        guard maximum > 0 || free > 0 else { return reserved }
        let wanted = min(maximum > 0 ? maximum : .max, used - max(0, free - diskFree))
        return max(wanted, reserved)
    }

    /// The ids of the most recently used records that fit.
    public func kept(of records: [BuildCacheRecord], diskFree: Int64) -> Set<String> {
        let used = records.reduce(0) { $0 + $1.sizeBytes }
        var room = bytes(used: used, diskFree: diskFree)
        guard room > 0 else { return [] }
        return Set(
            records.sorted { $0.lastUsed > $1.lastUsed }
                .prefix { record in
                    room -= record.sizeBytes
                    return room >= 0
                }.map(\.id))
    }
}
