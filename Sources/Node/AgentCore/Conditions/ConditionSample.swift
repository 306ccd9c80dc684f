public import ClusterModel
public import Primitives

/// What one measurement says about one kind of condition.
public enum ConditionSample: Hashable, Sendable {
    case well
    /// Between the two thresholds, or not measured: a condition neither begins nor ends.
    case undecided
    /// A lasting condition is reported again when its text or its peers change, but not for new figures.
    case sick(String, figures: String? = nil, silentPeers: [NodeID] = [], isRecovering: Bool = false)

    public var isSick: Bool { if case .sick = self { true } else { false } }

    /// Counts as `df` does: blocks that are neither used nor available are no part of the disk.
    public static func disk(_ folder: String, usedBytes: UInt64, freeBytes: UInt64) -> Self {
        let total = freeBytes + min(usedBytes, .max - freeBytes)
        let report = DiskReport(free: DiskAmount(bytes: freeBytes), total: DiskAmount(bytes: total))
        return supply(freeBytes, of: total, ConditionLimits.diskBytes)
            ?? .sick("\(folder) is short of space", figures: report.figures(of: .disk))
    }

    public static func inodes(_ folder: String, free: UInt64, total: UInt64) -> Self {
        let report = DiskReport(free: DiskAmount(inodes: free), total: DiskAmount(inodes: total))
        return supply(free, of: total, ConditionLimits.inodes)
            ?? .sick("\(folder) is short of inodes", figures: report.figures(of: .inodes))
    }

    /// - Parameter pools: the machine, and each cgroup that limits all containers. The worst one decides.
    public static func memory(_ pools: [MemorySupply]) -> Self {
        let samples = pools.map { pool -> Self in
            supply(pool.availableBytes, of: pool.totalBytes, ConditionLimits.memoryBytes)
                ?? .sick(
                    "memory is short",
                    figures:
                        "\(pool.availableBytes >> 20) of \(pool.totalBytes >> 20) MiB were available in \(pool.name)")
        }
        return samples.first(where: \.isSick) ?? (samples.isEmpty || samples.contains(.undecided) ? .undecided : .well)
    }

    public static func process(_ name: String, unresponsiveSince: Instant?, lastHang: Instant?, now: Instant) -> Self {
        if let lastHang, now < lastHang + ConditionLimits.hangRetention {
            return .sick("\(name) hung, and was started again", isRecovering: unresponsiveSince == nil)
        }
        guard let unresponsiveSince else { return .well }
        return now < unresponsiveSince + ConditionLimits.unresponsiveTime
            ? .undecided : .sick("\(name) does not answer")
    }

    /// Nil if the resource is short. File systems without a limit report a total of zero, and are well.
    private static func supply(_ free: UInt64, of total: UInt64, _ floor: ConditionLimits.Floor) -> Self? {
        if free < floor.least(of: total) { return nil }
        return floor.lacking(free: free, of: total) > 0 ? .undecided : .well
    }
}

/// The memory of the machine or of a cgroup. Caches that the kernel can drop count as available.
public struct MemorySupply: Hashable, Sendable {
    public var name: String
    public var availableBytes: UInt64
    public var totalBytes: UInt64

    public init(name: String, availableBytes: UInt64, totalBytes: UInt64) {
        self.name = name
        self.availableBytes = availableBytes
        self.totalBytes = totalBytes
    }
}

/// Compares this node's clock with the times in the leader's answers to heartbeats.
public struct ClockComparison: Sendable {
    private var secondsAhead: [Int64] = []

    public init() {}

    /// - Parameter leader: the leader's time; zero counts as no difference.
    public mutating func onAnswer(leader: Timestamp, own: Timestamp) {
        secondsAhead.append(leader == .zero ? 0 : (own - leader).components.seconds)
        if secondsAhead.count > ConditionLimits.clockSamples { secondsAhead.removeFirst() }
    }

    public var sample: ConditionSample {
        guard let least = secondsAhead.min(by: { abs($0) < abs($1) }) else { return .undecided }
        if abs(least) < ConditionLimits.rightClockSeconds { return .well }
        if abs(least) < ConditionLimits.wrongClockSeconds { return .undecided }
        return .sick("the clock is \(least > 0 ? "ahead of" : "behind") the leader's", figures: "by \(abs(least)) s")
    }
}
