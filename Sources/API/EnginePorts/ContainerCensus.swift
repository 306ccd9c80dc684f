public import DockerSchema
public import Primitives

/// This node's containers, for metrics. Rebuilt for every scrape, so it holds only what metrics need.
public struct ContainerCensus: Sendable {
    public struct Entry: Hashable, Sendable {
        /// 64 hexadecimal digits.
        public var id: String
        /// Without a leading slash.
        public var name: String
        /// The image name as requested.
        public var image: String
        public var labels: [String: String]
        public var startedAt: Timestamp?
        public var limits: Limits

        public init(
            id: String, name: String, image: String, labels: [String: String], startedAt: Timestamp?, limits: Limits
        ) {
            self.id = id
            self.name = name
            self.image = image
            self.labels = labels
            self.startedAt = startedAt
            self.limits = limits
        }
    }

    /// A container's resource limits; 0 means no limit.
    public struct Limits: Hashable, Sendable {
        /// The CFS period.
        public var periodMicroseconds: Int64
        /// CPU time allowed per period.
        public var quotaMicroseconds: Int64
        public var shares: Int64
        public var memoryBytes: Int64
        public var memoryReservationBytes: Int64
        public var memoryAndSwapBytes: Int64

        /// - Parameters:
        ///   - nanoCPUs: if positive, overrides the quota.
        ///   - memoryAndSwapBytes: -1 means no limit.
        public init(
            nanoCPUs: Int64 = 0, periodMicroseconds: Int64 = 0, quotaMicroseconds: Int64 = 0, shares: Int64 = 0,
            memoryBytes: Int64 = 0, memoryReservationBytes: Int64 = 0, memoryAndSwapBytes: Int64 = 0
        ) {
            let period = periodMicroseconds > 0 ? periodMicroseconds : Limits.usualPeriod
            self.periodMicroseconds = period
            let share = Double(nanoCPUs) / 1e9 * Double(period)
            self.quotaMicroseconds = nanoCPUs > 0 ? Int64(share) : max(0, quotaMicroseconds)
            self.shares = shares > 0 ? shares : Limits.usualShares
            self.memoryBytes = max(0, memoryBytes)
            self.memoryReservationBytes = max(0, memoryReservationBytes)
            self.memoryAndSwapBytes = max(0, memoryAndSwapBytes)
        }

        /// The kernel's defaults.
        private static let usualPeriod: Int64 = 100_000
        private static let usualShares: Int64 = 1_024
    }

    /// The running containers, including paused ones.
    public var running: [Entry]
    /// The number of entries in `running` that are paused.
    public var paused: Int
    public var stopped: Int

    public init(running: [Entry] = [], paused: Int = 0, stopped: Int = 0) {
        self.running = running
        self.paused = paused
        self.stopped = stopped
    }
}

extension ContainerCensus.Limits {
    public init(_ host: HostConfig) {
        self.init(
            nanoCPUs: host.NanoCpus ?? 0, periodMicroseconds: host.CpuPeriod ?? 0,
            quotaMicroseconds: host.CpuQuota ?? 0, shares: host.CpuShares ?? 0, memoryBytes: host.Memory ?? 0,
            memoryReservationBytes: host.MemoryReservation ?? 0, memoryAndSwapBytes: host.MemorySwap ?? 0)
    }
}
