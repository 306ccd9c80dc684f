public import Primitives

/// A machine of the cluster.
public struct Node: Hashable, Sendable {
    public var id: NodeID
    public var meta: Meta
    public var spec: NodeSpec
    /// The description from the agent's last registration; nil before the first.
    public var description: NodeDescription?
    public var status: NodeStatus
    /// Set while the node takes part in Raft.
    public var manager: ManagerStatus?
    /// Attachments of the node's plain containers, sorted and unique by container and network.
    public var attachments: [ContainerAttachment]

    public init(
        id: NodeID, meta: Meta = Meta(), spec: NodeSpec, description: NodeDescription? = nil,
        status: NodeStatus = NodeStatus(), manager: ManagerStatus? = nil, attachments: [ContainerAttachment] = []
    ) {
        self.id = id
        self.meta = meta
        self.spec = spec
        self.description = description
        self.status = status
        self.manager = manager
        self.attachments = attachments
    }

    public var hostname: String { description?.hostname ?? "" }

    /// The default port on which nodes listen.
    public static let usualPort: UInt16 = 2377

    /// `HOST:PORT` of the node's listener.
    public var agentAddress: String? {
        if let manager { return manager.address }
        if status.address.isEmpty { return nil }
        let host = status.address.contains(":") ? "[\(status.address)]" : status.address
        return "\(host):\(description?.agentPort ?? Node.usualPort)"
    }

    /// The IPv4 addresses at which other nodes reach this one.
    public var addresses: Set<IPv4Address> {
        let endpoints = [manager?.address, description?.overlayEndpoint].compactMap { $0 }
        let hosts = endpoints.map { String($0[..<($0.lastIndex(of: ":") ?? $0.endIndex)]) }
        return Set((hosts + [status.address]).compactMap { IPv4Address($0) })
    }
}

extension Node: StructMessage {
    public static let blank = Node(id: NodeID(value: 0), spec: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "spec", &spec)
        try coder.field(4, "machine", &description)
        try coder.field(5, "status", &status)
        try coder.field(6, "manager", &manager)
        try coder.list(20, "attachments", &attachments)
    }
}

public enum NodeRole: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case worker = 0
    case manager = 1
}

public enum NodeAvailability: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    /// New tasks may be placed here.
    case active = 0
    /// No new tasks; running ones stay.
    case pause = 1
    /// No new tasks; running ones are moved away.
    case drain = 2
}

/// The user-defined settings of a node.
public struct NodeSpec: Hashable, Sendable {
    public var labels: [String: String]
    public var role: NodeRole
    public var availability: NodeAvailability

    public init(labels: [String: String] = [:], role: NodeRole, availability: NodeAvailability = .active) {
        self.labels = labels
        self.role = role
        self.availability = availability
    }
}

extension NodeSpec: StructMessage {
    public static let blank = NodeSpec(role: .worker)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.map(1, "labels", &labels)
        try coder.field(2, "role", &role)
        try coder.field(3, "availability", &availability)
    }
}

/// The properties of a node's machine, as reported by its agent.
public struct NodeDescription: Hashable, Sendable {
    public var hostname: String
    /// Earlier host names to which services are still pinned, and which constraints therefore match. The leader sets them.
    public var formerHostnames: [String] = []
    /// `linux`.
    public var os: String
    /// The kernel's name of the architecture: `x86_64`, `aarch64`.
    public var architecture: String
    public var resources: Resources
    public var engineVersion: String
    public var engineLabels: [String: String]
    /// The overlay's static X25519 public key, 32 bytes; empty if the node has no overlay.
    public var overlayKey: [UInt8]
    /// `ADDRESS:PORT` for overlay datagrams; empty if the node has no overlay.
    public var overlayEndpoint: String
    /// Nil until the node has reported it.
    public var certificate: CertificateInfo?
    /// The port at which other nodes connect to this one; nil means the default.
    public var agentPort: UInt16?
    /// Sorted by name; nil if the node has not reported them.
    public var volumes: [NodeVolume]?
    /// The volumes of tasks that users have most recently removed on the node, and so given up.
    public var removedVolumes: [VolumeIdentity] = []
    /// The reported volumes with ``VolumeData/expiresAt``, sorted by name. The leader keeps them apart from ``volumes``,
    /// so that only a user's choice makes one a task's data.
    public var oldCopies: [NodeVolume] = []
    /// The qualified names of the devices in its CDI files, sorted: `nvidia.com/gpu=0`.
    public var deviceNames: [String] = []
    /// `PATH: reason` for each CDI file that cannot be used.
    public var deviceFaults: [String] = []
    /// When this description was restored from a backup of the cluster; nil once the node has reported again.
    public var restoredAt: Timestamp?
    /// Nil if the node has not reported them, or the leader has not stored them.
    public var routes: NodeRoutes?
    /// The machine's IP addresses other than the overlay's. The leader stores only the one that it sees the node at.
    public var otherAddresses: [String] = []
    public var frontDoor = DoorStatus.off
    /// Sorted and unique by kind. Only heartbeats change them, so they outlast a restart of the daemon.
    public var conditions: [NodeCondition] = []
    /// Nil if there is nothing to report. Only heartbeats change it, too.
    public var backups: NodeBackups?

    public init(
        hostname: String, os: String = "linux", architecture: String = "x86_64", resources: Resources,
        engineVersion: String = "", engineLabels: [String: String] = [:], overlayKey: [UInt8] = [],
        overlayEndpoint: String = "", certificate: CertificateInfo? = nil, agentPort: UInt16? = nil,
        volumes: [NodeVolume]? = nil
    ) {
        self.hostname = hostname
        self.os = os
        self.architecture = architecture
        self.resources = resources
        self.engineVersion = engineVersion
        self.engineLabels = engineLabels
        self.overlayKey = overlayKey
        self.overlayEndpoint = overlayEndpoint
        self.certificate = certificate
        self.agentPort = agentPort
        self.volumes = volumes
    }
}

extension NodeDescription: StructMessage {
    public static let blank = NodeDescription(hostname: "", resources: Resources())

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "hostname", &hostname)
        try coder.field(2, "os", &os)
        try coder.field(3, "architecture", &architecture)
        try coder.field(4, "resources", &resources)
        try coder.field(5, "engine_version", &engineVersion)
        try coder.map(6, "engine_labels", &engineLabels)
        try coder.field(7, "overlay_key", &overlayKey)
        try coder.field(8, "overlay_endpoint", &overlayEndpoint)
        try coder.field(20, "certificate", &certificate)
        var port = agentPort ?? 0
        try coder.field(21, "agent_port", &port)
        agentPort = port == 0 ? nil : port
        var list = volumes.map { ListMessage($0) }
        try coder.field(22, "volumes", &list)
        volumes = list?.elements
        var door = frontDoor == .off ? nil : frontDoor
        try coder.field(23, "front_door", &door)
        try coder.list(24, "removed_volumes", &removedVolumes)
        try coder.list(25, "conditions", &conditions)
        try coder.list(26, "old_copies", &oldCopies)
        coder.isNew(if: !oldCopies.isEmpty)
        try coder.list(27, "device_names", &deviceNames)
        try coder.list(28, "device_faults", &deviceFaults)
        coder.isNew(if: !deviceNames.isEmpty || !deviceFaults.isEmpty)
        try coder.field(60, "restored_at", &restoredAt)
        try coder.field(61, "routes", &routes)
        try coder.list(62, "other_addresses", &otherAddresses)
        try coder.field(75, "backups", &backups)
        try coder.list(110, "former_hostnames", &formerHostnames)
        frontDoor = door ?? .off
    }
}

public enum NodeState: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case unknown = 0
    case down = 1
    case ready = 2
    /// The node may not know any current manager address. It keeps running its tasks.
    case disconnected = 3
}

/// The status of a node, as observed by the managers.
public struct NodeStatus: Hashable, Sendable {
    public var state: NodeState
    public var message: String
    public var statedCause: Cause?
    /// The address the managers see the node at, without port.
    public var address: String
    /// When `state` last changed.
    public var since: Timestamp

    /// False for a node that has never had a session, such as the one that a failed join leaves.
    public var wasSeen: Bool { state == .ready || !address.isEmpty }

    public init(state: NodeState = .unknown, message: String = "", address: String = "", since: Timestamp = .zero) {
        self.state = state
        self.message = message
        self.address = address
        self.since = since
    }
}

extension NodeStatus: StructMessage {
    public static let blank = NodeStatus()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "state", &state)
        try coder.field(2, "message", &message)
        try coder.field(3, "address", &address)
        try coder.field(4, "since", &since)
        try coder.field(5, "cause", &statedCause)
    }
}

/// A manager's Raft id and address.
public struct ManagerStatus: Hashable, Sendable {
    /// Never reused; 0 means none.
    public var raftID: UInt64
    /// `HOST:PORT` of its gRPC listener.
    public var address: String

    public init(raftID: UInt64, address: String) {
        self.raftID = raftID
        self.address = address
    }
}

extension ManagerStatus: StructMessage {
    public static let blank = ManagerStatus(raftID: 0, address: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "raft_id", &raftID)
        try coder.field(2, "address", &address)
    }
}

/// Resources that a node offers or a task reserves.
public struct Resources: Hashable, Sendable {
    /// Billionths of a CPU.
    public var nanoCPUs: Int64
    public var memoryBytes: Int64
    /// Sorted and unique by kind.
    public var generic: [GenericResource]

    public init(nanoCPUs: Int64 = 0, memoryBytes: Int64 = 0, generic: [GenericResource] = []) {
        self.nanoCPUs = nanoCPUs
        self.memoryBytes = memoryBytes
        self.generic = generic
    }
}

extension Resources: StructMessage {
    public static let blank = Resources()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "nano_cpus", &nanoCPUs)
        try coder.field(2, "memory_bytes", &memoryBytes)
        try coder.list(50, "generic", &generic)
    }
}
