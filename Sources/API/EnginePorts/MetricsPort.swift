public import ClusterModel
public import ClusterState
public import Telemetry

/// Metrics that the other ports do not provide. The daemon implements it; no method waits for other nodes.
public protocol MetricsPort: Sendable {
    /// The cluster as this manager knows it; nil on other nodes.
    func cluster() -> ClusterReading?
    func machine() async -> MachineReading
    /// Empty unless this is an entry node whose proxy answers.
    func responses() async -> [RouteResponses]
    /// Writes the metrics for the node's identity, Raft, networks, images and the daemon's process.
    func write(to exposition: inout Exposition) async
}

/// A manager's view of the cluster at one point in time.
public struct ClusterReading: Sendable {
    public var tables: ClusterTables
    public var isLeader: Bool
    /// The number of tasks that ended while they were meant to run, by service and final state.
    public var endedTasks: [ServiceID: [TaskState: UInt64]]

    public init(tables: ClusterTables, isLeader: Bool, endedTasks: [ServiceID: [TaskState: UInt64]] = [:]) {
        self.tables = tables
        self.isLeader = isLeader
        self.endedTasks = endedTasks
    }
}

/// The responses of a route of the front door since the proxy's last reload.
public struct RouteResponses: Sendable {
    /// The first of the route's host names.
    public var host: String
    public var path: String
    public var service: String
    public var responses: UInt64
    /// Responses with a status of 500 or above.
    public var errors: UInt64
    /// The requests whose client gave up before an answer. This count outlasts the proxy's reloads.
    public var abandoned: UInt64

    public init(
        host: String, path: String = "", service: String, responses: UInt64, errors: UInt64, abandoned: UInt64 = 0
    ) {
        self.abandoned = abandoned
        self.host = host
        self.path = path
        self.service = service
        self.responses = responses
        self.errors = errors
    }
}

/// The resource usage of the whole machine.
public struct MachineReading: Sendable {
    public struct Disk: Hashable, Sendable {
        /// A path such as `/dev/sda1`.
        public var device: String
        public var usedBytes: UInt64
        public var bytes: UInt64
        /// The free space without what the file system reserves.
        public var availableBytes: UInt64
        /// Total and free inodes; 0 if the file system has no inode limit.
        public var inodes: UInt64
        public var freeInodes: UInt64

        public init(
            device: String, usedBytes: UInt64, bytes: UInt64, availableBytes: UInt64, inodes: UInt64 = 0,
            freeInodes: UInt64 = 0
        ) {
            self.device = device
            self.usedBytes = usedBytes
            self.bytes = bytes
            self.availableBytes = availableBytes
            self.inodes = inodes
            self.freeInodes = freeInodes
        }
    }

    public var usage: ContainerUsage
    public var swapBytes: UInt64 = 0
    /// The interface to the node's containers. It counts their outside traffic again, in the opposite direction.
    public var containerLink: String?
    /// The disk that holds the node's state; nil if it cannot be queried.
    public var disk: Disk?
    /// Keyed by device number, such as `8:1`.
    public var deviceNames: [String: String]

    public init(usage: ContainerUsage = ContainerUsage(), disk: Disk? = nil, deviceNames: [String: String] = [:]) {
        self.usage = usage
        self.disk = disk
        self.deviceNames = deviceNames
    }
}
