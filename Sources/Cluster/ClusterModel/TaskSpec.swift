public import Primitives

/// The template for all tasks of a service.
public struct TaskSpec: Hashable, Sendable {
    public var container: ContainerSpec
    public var limits: ResourceLimits
    public var reservations: Resources
    public var restart: RestartPolicy
    public var placement: Placement
    public var networks: [NetworkAttachmentSpec]
    /// Nil means the default driver of the task's node.
    public var logDriver: LogDriver?
    /// Counts `--force` updates. A change replaces the tasks even if nothing else has changed.
    public var forceUpdate: UInt64
    /// For a global service: `{{.Task.Slot}}` expands to the node id, as in Docker. Services created before 0.3.0
    /// expand it to 0, so that they keep the volumes named that way.
    public var namesSlotsAfterNodes = false
    /// The ports of the service's routes, sorted; may contain ``HTTPRoute/exposedPort``. Tasks that have any are in the
    /// ingress network.
    public var httpPorts: [UInt16] = []
    /// Whether nodes keep the task from other stacks and from the machine. Only the API sets it, never a client.
    public var isConfined = false

    public init(
        container: ContainerSpec, limits: ResourceLimits = ResourceLimits(), reservations: Resources = Resources(),
        restart: RestartPolicy = RestartPolicy(), placement: Placement = Placement(),
        networks: [NetworkAttachmentSpec] = [], logDriver: LogDriver? = nil, forceUpdate: UInt64 = 0
    ) {
        self.container = container
        self.limits = limits
        self.reservations = reservations
        self.restart = restart
        self.placement = placement
        self.networks = networks
        self.logDriver = logDriver
        self.forceUpdate = forceUpdate
    }

    /// Whether tasks of the two specs are interchangeable. Ignores registry credentials, which do not affect what runs,
    /// volume labels, because a volume keeps the labels it was created with, and the order of variables and mounts,
    /// which Docker's CLI changes in its updates.
    public func makesSameTask(as other: TaskSpec) -> Bool {
        if self == other { return true }
        var (own, others) = (running, other.running)
        let variables = (
            exchange(&own.container.environment, with: []), exchange(&others.container.environment, with: [])
        )
        let mounts = (exchange(&own.container.mounts, with: []), exchange(&others.container.mounts, with: []))
        func name(_ variable: String) -> Substring.UTF8View { variable.utf8.prefix { $0 != UInt8(ascii: "=") } }
        return own == others && mounts.0.isEqual(to: mounts.1) { $0.target < $1.target }
            && variables.0.isEqual(to: variables.1) { name($0).lexicographicallyPrecedes(name($1)) }
    }

    /// The spec with the aliases that `newer` has in its networks. Running tasks get those without being replaced.
    ///
    /// - Parameter onlyAdding: leaves a network alone in which an alias is removed.
    public func withAliases(of newer: TaskSpec, onlyAdding: Bool = false) -> TaskSpec {
        var result = self
        for (index, own) in networks.enumerated() {
            guard let aliases = newer.networks.first(where: { $0.network == own.network })?.aliases,
                aliases != own.aliases, !onlyAdding || own.aliases.allSatisfy(aliases.contains)
            else { continue }
            result.networks[index].aliases = aliases
        }
        return result
    }

    private var running: TaskSpec {
        var result = self
        result.container.registryAuth = nil
        for position in container.mounts.indices { result.container.mounts[position].removeVolumeLabels() }
        return result
    }

    /// Removes volume labels, for clusters in which some nodes cannot read them.
    ///
    /// - Returns: whether there were any.
    @discardableResult
    public mutating func removeVolumeLabels() -> Bool {
        guard container.mounts.contains(where: { $0.volume?.labels.isEmpty == false }) else { return false }
        for position in container.mounts.indices { container.mounts[position].removeVolumeLabels() }
        return true
    }
}

extension TaskSpec: StructMessage {
    public static let blank = TaskSpec(container: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "container", &container)
        try coder.field(2, "limits", &limits)
        try coder.field(3, "reservations", &reservations)
        try coder.field(4, "restart", &restart)
        try coder.field(5, "placement", &placement)
        try coder.list(6, "networks", &networks)
        try coder.field(7, "log_driver", &logDriver)
        try coder.field(8, "force_update", &forceUpdate)
        try coder.field(9, "names_slots_after_nodes", &namesSlotsAfterNodes)
        try coder.list(10, "http_ports", &httpPorts)
        try coder.field(11, "confined", &isConfined)
    }
}

extension Mount {
    /// The definition of the volume; nil for other mounts.
    public var volume: VolumeDefinition? {
        guard case .volume(_, _, let definition) = source else { return nil }
        return definition
    }

    fileprivate mutating func removeVolumeLabels() {
        guard case .volume(let name, let copies, var definition) = source, !definition.labels.isEmpty else { return }
        definition.labels = [:]
        source = .volume(name: name, copiesImageContent: copies, definition: definition)
    }
}

public struct LogDriver: Hashable, Sendable {
    public var name: String
    public var options: [String: String]

    public init(name: String, options: [String: String] = [:]) {
        self.name = name
        self.options = options
    }
}

extension LogDriver: StructMessage {
    public static let blank = LogDriver(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.map(2, "options", &options)
    }
}

/// Resource limits of a task; 0 means unlimited.
public struct ResourceLimits: Hashable, Sendable {
    public var nanoCPUs: Int64
    public var memoryBytes: Int64
    public var pids: Int64
    /// Swap in addition to `memoryBytes`, which must be set. -1 is unlimited; nil means as much as `memoryBytes`.
    public var swapBytes: Int64?

    public init(nanoCPUs: Int64 = 0, memoryBytes: Int64 = 0, pids: Int64 = 0, swapBytes: Int64? = nil) {
        self.nanoCPUs = nanoCPUs
        self.memoryBytes = memoryBytes
        self.pids = pids
        self.swapBytes = swapBytes
    }
}

extension ResourceLimits: StructMessage {
    public static let blank = ResourceLimits()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "nano_cpus", &nanoCPUs)
        try coder.field(2, "memory_bytes", &memoryBytes)
        try coder.field(3, "pids", &pids)
        try coder.signed(4, "swap_bytes", &swapBytes)
    }
}

public enum RestartCondition: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case none = 0
    case onFailure = 1
    case any = 2
}

public struct RestartPolicy: Hashable, Sendable {
    public var condition: RestartCondition
    public var delay: Duration
    /// Maximum restarts of one slot within `window`; 0 means unlimited.
    public var maxAttempts: UInt64
    /// 0 counts all restarts since the spec last changed.
    public var window: Duration

    public init(
        condition: RestartCondition = .any, delay: Duration = .seconds(5), maxAttempts: UInt64 = 0,
        window: Duration = .zero
    ) {
        self.condition = condition
        self.delay = delay
        self.maxAttempts = maxAttempts
        self.window = window
    }
}

extension RestartPolicy: StructMessage {
    public static let blank = RestartPolicy()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "condition", &condition)
        try coder.field(2, "delay", &delay)
        try coder.field(3, "max_attempts", &maxAttempts)
        try coder.field(4, "window", &window)
    }
}

public struct Placement: Hashable, Sendable {
    /// All must hold.
    public var constraints: [Constraint]
    /// Labels (`node.labels.zone`) over whose values tasks are spread, in order.
    public var spread: [String]
    /// 0 means unlimited.
    public var maxReplicasPerNode: UInt64
    /// The platforms that the image supports; empty means any.
    public var platforms: [Platform]
    /// Keeps the tasks of a confined service off the managers. The API sets it; clients neither send nor see it.
    public var avoidsManagers = false

    public init(
        constraints: [Constraint] = [], spread: [String] = [], maxReplicasPerNode: UInt64 = 0,
        platforms: [Platform] = []
    ) {
        self.constraints = constraints
        self.spread = spread
        self.maxReplicasPerNode = maxReplicasPerNode
        self.platforms = platforms
    }
}

extension Placement: StructMessage {
    public static let blank = Placement()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "constraints", &constraints)
        try coder.list(2, "spread", &spread)
        try coder.field(3, "max_replicas_per_node", &maxReplicasPerNode)
        try coder.list(50, "platforms", &platforms)
        try coder.field(51, "avoids_managers", &avoidsManagers)
    }
}

public struct NetworkAttachmentSpec: Hashable, Sendable {
    public var network: NetworkID
    public var aliases: [String]
    /// A fixed address that the service's tasks use in succession; nil means any.
    public var address: IPv4Address?

    public init(network: NetworkID, aliases: [String] = [], address: IPv4Address? = nil) {
        self.network = network
        self.aliases = aliases
        self.address = address
    }
}

extension NetworkAttachmentSpec: StructMessage {
    public static let blank = NetworkAttachmentSpec(network: NetworkID(value: 0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "network", &network)
        try coder.list(2, "aliases", &aliases)
        try coder.field(3, "address", &address)
    }
}

extension Array where Element: Equatable {
    /// Whether both are equal once sorted. The sort is stable, so the last of two values of a variable still wins. An
    /// update compares every old task in each pass, so only lists that may be reordered are sorted.
    fileprivate func isEqual(to other: Self, sortedBy precedes: (Element, Element) -> Bool) -> Bool {
        guard count == other.count else { return false }
        guard let index = indices.first(where: { self[$0] != other[$0] }) else { return true }
        return other.contains(self[index]) && sorted(by: precedes) == other.sorted(by: precedes)
    }
}
