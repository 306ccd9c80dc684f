public import ClusterModel
public import DockerSchema
public import Primitives

/// This machine and its containers.
public protocol NodePort: Sendable {
    func facts() async -> NodeFacts
    /// The task containers of this node, including exited ones.
    func containers() async throws -> [ContainerRecord]
    /// The containers and volumes of Docker, if it runs on this machine and answers in time.
    func dockerContent() async -> Docker.DaemonContent?
    /// Compares the kernel's network state with the managers' desired state. Leaves the node id empty.
    func networkCheck() async throws -> Docker.NetworkCheck
    /// The front door's access log, oldest first, in pieces of whole lines. `tail` counts only the lines of `host`.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if this node writes none.
    func accessLog(host: HostName?, tail: Int?, follow: Bool) async throws -> AsyncThrowingStream<[UInt8], any Error>
}

public struct NodeFacts: Hashable, Sendable {
    public var hostname: String
    public var cpus: Int
    public var memoryBytes: Int64
    public var kernelVersion: String
    /// As /etc/os-release names it: `Debian GNU/Linux 12 (bookworm)`.
    public var operatingSystem: String
    /// As the kernel spells it: `x86_64`.
    public var architecture: String
    /// 1 or 2.
    public var cgroupVersion: Int
    /// Where the daemon keeps its data.
    public var rootFolder: String
    /// The daemon's own version.
    public var engineVersion: String
    public var labels: [String: String]
    /// Stays the same when the node joins or leaves a cluster.
    public var engineID = ""
    /// The subnets of the node's own interfaces, excluding those for its containers.
    public var subnets: [IPv4Network] = []
    /// The private subnets that any node of its cluster has a route to.
    public var routes: [IPv4Network] = []
    /// Limits that the kernel does not support, named like the options of `docker run`: `memory-swap`.
    public var missingLimits: Set<String> = []
    /// The AppArmor profile that containers get without asking; nil for none.
    public var appArmorProfile: String?
    public var warnings: [String] = []
    /// The qualified names of the devices in its CDI files.
    public var deviceNames: [String] = []
    /// The default log driver.
    public var logDriver = "json-file"
    /// The URLs of mirrors, by registry.
    public var mirrors: [String: [String]] = [:]

    public init(
        hostname: String, cpus: Int, memoryBytes: Int64, kernelVersion: String, operatingSystem: String,
        architecture: String = "x86_64", cgroupVersion: Int = 2, rootFolder: String = "/var/lib/swarm",
        engineVersion: String, labels: [String: String] = [:]
    ) {
        self.hostname = hostname
        self.cpus = cpus
        self.memoryBytes = memoryBytes
        self.kernelVersion = kernelVersion
        self.operatingSystem = operatingSystem
        self.architecture = architecture
        self.cgroupVersion = cgroupVersion
        self.rootFolder = rootFolder
        self.engineVersion = engineVersion
        self.labels = labels
    }
}

public struct ContainerRecord: Hashable, Sendable {
    /// 64 hexadecimal digits.
    public var id: String
    /// The task's name.
    public var name: String
    public var image: String
    public var imageID: String
    public var command: String
    public var created: Timestamp
    public var isRunning: Bool
    public var exitCode: Int32?
    public var labels: [String: String]

    public init(
        id: String, name: String, image: String, imageID: String = "", command: String = "",
        created: Timestamp = .zero, isRunning: Bool, exitCode: Int32? = nil, labels: [String: String] = [:]
    ) {
        self.id = id
        self.name = name
        self.image = image
        self.imageID = imageID
        self.command = command
        self.created = created
        self.isRunning = isRunning
        self.exitCode = exitCode
        self.labels = labels
    }
}

/// This node's volumes. Every method throws ``Failure``.
public protocol VolumePort: Sendable {
    /// Returns the volumes, and a warning for each plugin that does not respond.
    func list() async throws -> (volumes: [VolumeRecord], warnings: [String])
    func inspect(_ name: String) async throws -> VolumeRecord
    /// Creates a volume; an anonymous one if the name is empty. If it already exists, returns it unchanged, or throws
    /// `conflict` if a different definition is requested.
    func create(_ name: String, _ definition: VolumeDefinition) async throws -> VolumeRecord
    /// Throws `conflict` if the volume is in use. With `force`, a missing volume is not an error.
    func remove(_ name: String, force: Bool) async throws
    /// The total size of a directory volume's files. Slow if there are many.
    func size(of volume: VolumeRecord) async throws -> Int64
    /// The names of the available volume drivers.
    func drivers() async -> [String]
}

public struct VolumeRecord: Hashable, Sendable {
    public var name: String
    public var definition: VolumeDefinition
    /// Empty if the volume's plugin reports it only while the volume is mounted.
    public var mountpoint: String
    /// nil if unknown.
    public var created: Timestamp?
    /// `local` or `global`.
    public var scope: String
    /// The status reported by the volume's plugin.
    public var status: [String: JSONValue]?
    /// The number of containers that use the volume, including those of exited tasks that the managers still retain.
    public var users: Int
    /// No container uses the volume, but it is kept for a service's next task.
    public var isAwaited: Bool
    /// Set only in lists.
    public var wasUsedByTask: Bool

    public init(
        name: String, definition: VolumeDefinition = VolumeDefinition(), mountpoint: String, created: Timestamp? = nil,
        scope: String = "local", status: [String: JSONValue]? = nil, users: Int = 0,
        isAwaited: Bool = false, wasUsedByTask: Bool = false
    ) {
        self.name = name
        self.definition = definition
        self.mountpoint = mountpoint
        self.created = created
        self.scope = scope
        self.status = status
        self.users = users
        self.isAwaited = isAwaited
        self.wasUsedByTask = wasUsedByTask
    }
}

/// Stops all containers of the node in order, for a machine shutdown, and returns warnings when none is running.
/// Throws ``Failure``.
public typealias MachineEnd = @Sendable () async throws -> [String]

extension VolumeRecord {
    /// Shows clients that this is the copy of another node's volume. The label is not stored.
    public mutating func mark(as copy: VolumeCopy) {
        definition.labels[VolumeRecord.copyLabel] = copy.dataTime == nil ? "incomplete" : "complete"
        status = [
            "Copy": .string("a copy of another node's volume, for a move or as a standby; containers cannot use it")
        ]
        status?["DataTime"] = copy.dataTime.map { .string($0.rfc3339) }
    }

    /// Shows clients that a move has left this volume behind.
    public mutating func markAsMoved() {
        status = ["Moved": .string("another node has this volume's data now; containers cannot use it here")]
    }

    private static let copyLabel = OwnLabel.copy.name
}
