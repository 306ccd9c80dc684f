// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// A line of `GET /containers/{id}/stats`. Clients compute percentages from two samples, `cpu_stats` and
    /// `precpu_stats`.
    public struct ContainerStats: Codable, Hashable, Sendable {
        public var id: String
        /// With a leading slash.
        public var name: String
        public var os_type: String? = "linux"
        public var read: String
        public var preread: String
        public var pids_stats: ProcessCounts = ProcessCounts()
        public var blkio_stats: BlockStats = BlockStats()
        public var num_procs: Int = 0
        public var storage_stats: Empty = Empty()
        public var cpu_stats: CPUStats = CPUStats()
        public var precpu_stats: CPUStats = CPUStats()
        public var memory_stats: MemoryStats = MemoryStats()
        /// Keyed by interface name; absent if the container uses the host's network.
        public var networks: [String: InterfaceStats]?
        /// Not in Docker's API: the disk with the node's state, only in the machine's entry of `GET /nodes/{id}/stats`.
        public var disk_stats: DiskStats?

        public init(id: String, name: String) {
            self.id = id
            self.name = name
            (read, preread) = (ContainerState.never, ContainerState.never)
        }
    }

    public struct DiskStats: Codable, Hashable, Sendable {
        public var used_bytes: UInt64 = 0
        public var available_bytes: UInt64 = 0
        public var used_inodes: UInt64 = 0
        /// 0 if the file system has no inode limit.
        public var total_inodes: UInt64 = 0
        public init() {}
    }

    public struct ProcessCounts: Codable, Hashable, Sendable {
        public var current: UInt64?
        public var limit: UInt64?
        public init(current: UInt64? = nil, limit: UInt64? = nil) {
            self.current = current
            self.limit = limit
        }
    }

    public struct BlockStats: Codable, Hashable, Sendable {
        public struct Entry: Codable, Hashable, Sendable {
            public var major: UInt64
            public var minor: UInt64
            /// `read` or `write`.
            public var op: String
            public var value: UInt64
            public init(major: UInt64, minor: UInt64, op: String, value: UInt64) {
                self.major = major
                self.minor = minor
                self.op = op
                self.value = value
            }
        }

        public var io_service_bytes_recursive: [Entry] = []
        public init() {}
    }

    public struct CPUStats: Codable, Hashable, Sendable {
        /// Nanoseconds.
        public struct Usage: Codable, Hashable, Sendable {
            public var total_usage: UInt64 = 0
            public var usage_in_kernelmode: UInt64 = 0
            public var usage_in_usermode: UInt64 = 0
            public init() {}
        }

        public struct Throttling: Codable, Hashable, Sendable {
            /// The number of CFS enforcement periods.
            public var periods: UInt64 = 0
            public var throttled_periods: UInt64 = 0
            public var throttled_time: UInt64 = 0
            public init() {}
        }

        public var cpu_usage: Usage = Usage()
        /// CPU time of the whole machine.
        public var system_cpu_usage: UInt64?
        public var online_cpus: Int?
        public var throttling_data: Throttling = Throttling()
        public init() {}
    }

    public struct MemoryStats: Codable, Hashable, Sendable {
        public var usage: UInt64?
        /// The counters of memory.stat. Clients subtract reclaimable memory from the usage: `total_inactive_file` with
        /// cgroup v1, `inactive_file` with v2.
        public var stats: [String: UInt64]?
        public var limit: UInt64?
        public init() {}
    }

    public struct InterfaceStats: Codable, Hashable, Sendable {
        public var rx_bytes: UInt64 = 0
        public var rx_packets: UInt64 = 0
        public var rx_errors: UInt64 = 0
        public var rx_dropped: UInt64 = 0
        public var tx_bytes: UInt64 = 0
        public var tx_packets: UInt64 = 0
        public var tx_errors: UInt64 = 0
        public var tx_dropped: UInt64 = 0
        public init() {}
    }
}
