public import Primitives

/// A service: the desired state of a set of tasks with one spec, and the status of its last update.
public struct Service: Hashable, Sendable {
    public var id: ServiceID
    public var meta: Meta
    public var spec: ServiceSpec
    /// The Raft index at which `spec.task`, or another part of the spec that tasks inherit, last changed. Tasks carry
    /// the value they were created for, and are outdated if it differs. For a job it identifies the latest run.
    public var taskVersion: UInt64
    /// The spec that `rollback` restores.
    public var previousSpec: ServiceSpec?
    public var update: UpdateStatus?
    /// Published ports with their allocated numbers.
    public var ports: [PortConfig]
    /// The addresses that the service name resolves to in its networks; if empty, it resolves to the tasks' addresses.
    public var virtualIPs: [VirtualIP]
    /// The most recent rebalance.
    public var rebalance: Rebalance?
    /// The node that holds each slot's volumes; empty unless the service is sticky (``ServiceSpec/isSticky``).
    public var homes: [UInt64: NodeID]
    /// The addresses that a sticky service's slots keep from task to task, sorted by slot and network.
    public var slotAddresses: [SlotAddress] = []
    /// The data of slots that wait for their volumes, sorted by slot and target.
    public var volumeBindings: [VolumeBinding] = []
    /// The latest starts without a slot's data, oldest first.
    public var dataLosses: [DataLoss] = []
    /// The services whose tasks must not write to a volume together with this one's; sorted.
    public var rivals: [ServiceID] = []
    /// The services that this one may have been meant to replace, and whose volumes it writes to all the same; sorted.
    public var joinedWriters: [ServiceID] = []
    /// Whether replicas with common volumes or written folders have run on several nodes, so that they stay free to spread.
    public var isSpread: Bool = false
    /// Whether its routes with ``HTTPRoute/hasSecurableLogin`` redirect plain HTTP to HTTPS. A service that 0.9.0 has
    /// stored gets this with its next change.
    public var securesLogins: Bool = false
    /// Set for jobs only.
    public var job: JobStatus?
    /// The latest autoscaling change; nil if the replica count is the one that the user set.
    public var autoscale: AutoscaleStatus?
    /// Set while it has no tasks for lack of requests; see ``Sleep``.
    public var asleepSince: Timestamp?
    /// The ports of the last version whose update did not fail; nil until a task has listened.
    public var provenPorts: VersionPorts?
    /// Who last changed ``spec``; nil if unknown.
    public var author: Author?
    /// Marks for the defaults that the last of Docker's clients left out of the spec. They have no effect on the service.
    public var sentForm: [String] = []
    /// Whether one of Docker's clients has sent ``spec`` again since it last changed.
    public var wasLastUpdateUnchanged = false

    public init(
        id: ServiceID, meta: Meta = Meta(), spec: ServiceSpec, taskVersion: UInt64 = 0,
        previousSpec: ServiceSpec? = nil, update: UpdateStatus? = nil, ports: [PortConfig] = [],
        virtualIPs: [VirtualIP] = [], rebalance: Rebalance? = nil, homes: [UInt64: NodeID] = [:],
        job: JobStatus? = nil, autoscale: AutoscaleStatus? = nil, asleepSince: Timestamp? = nil,
        provenPorts: VersionPorts? = nil
    ) {
        self.id = id
        self.meta = meta
        self.spec = spec
        self.taskVersion = taskVersion
        self.previousSpec = previousSpec
        self.update = update
        self.ports = ports
        self.virtualIPs = virtualIPs
        self.rebalance = rebalance
        self.homes = homes
        self.job = job
        self.autoscale = autoscale
        self.asleepSince = asleepSince
        self.provenPorts = provenPorts
    }
}

extension Service: StructMessage {
    public static let blank = Service(id: ServiceID(value: 0), spec: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "spec", &spec)
        try coder.field(4, "task_version", &taskVersion)
        try coder.field(5, "previous_spec", &previousSpec)
        try coder.field(6, "update", &update)
        try coder.list(7, "ports", &ports)
        try coder.list(8, "virtual_ips", &virtualIPs)
        try coder.field(50, "rebalance", &rebalance)
        try coder.map(51, "homes", &homes)
        try coder.field(70, "job", &job)
        try coder.field(110, "autoscale", &autoscale)
        try coder.field(111, "asleep_since", &asleepSince)
        try coder.field(112, "proven_ports", &provenPorts)
        try coder.list(113, "volume_bindings", &volumeBindings)
        try coder.list(114, "data_losses", &dataLosses)
        try coder.list(140, "rivals", &rivals)
        try coder.field(141, "author", &author)
        try coder.list(150, "slot_addresses", &slotAddresses)
        try coder.list(180, "sent_form", &sentForm)
        try coder.field(181, "was_last_update_unchanged", &wasLastUpdateUnchanged)
        try coder.list(190, "joined_writers", &joinedWriters)
        try coder.field(200, "is_spread", &isSpread)
        try coder.field(201, "secures_logins", &securesLogins)
        coder.isNew(if: securesLogins)
        coder.isNew(if: isSpread)
    }
}

/// A service's address in a network. Client containers translate it to the address of a task.
public struct VirtualIP: Hashable, Sendable {
    public var network: NetworkID
    public var address: IPv4Address

    public init(network: NetworkID, address: IPv4Address) {
        self.network = network
        self.address = address
    }
}

extension VirtualIP: StructMessage {
    public static let blank = VirtualIP(network: NetworkID(value: 0), address: IPv4Address(value: 0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "network", &network)
        try coder.field(2, "address", &address)
    }
}

/// The user-defined settings of a service.
public struct ServiceSpec: Hashable, Sendable {
    /// A DNS label of at most 63 characters, unique in the cluster.
    public var name: String
    public var labels: [String: String]
    /// The storage of ``task``, shared with the service's tasks.
    public var sharedTask: Shared<TaskSpec>
    public var mode: ServiceMode
    public var update: UpdateConfig
    public var rollback: UpdateConfig
    public var endpointMode: EndpointMode
    /// Published ports as requested.
    public var ports: [PortConfig]

    public init(
        name: String, labels: [String: String] = [:], task: TaskSpec, mode: ServiceMode = .replicated(1),
        update: UpdateConfig = UpdateConfig(), rollback: UpdateConfig = UpdateConfig(),
        endpointMode: EndpointMode = .dnsrr, ports: [PortConfig] = []
    ) {
        self.name = name
        self.labels = labels
        sharedTask = Shared(task)
        self.mode = mode
        self.update = update
        self.rollback = rollback
        self.endpointMode = endpointMode
        self.ports = ports
    }

    @inlinable public var task: TaskSpec {
        get { sharedTask.value }
        set { sharedTask.value = newValue }
    }
}

extension ServiceSpec: StructMessage {
    public static let blank = ServiceSpec(name: "", task: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.map(2, "labels", &labels)
        try coder.field(3, "task", &sharedTask)
        try coder.field(4, "mode", &mode)
        try coder.field(5, "update", &update)
        try coder.field(6, "rollback", &rollback)
        try coder.field(7, "endpoint_mode", &endpointMode)
        try coder.list(8, "ports", &ports)
    }
}

extension ServiceSpec {
    /// A human-readable reason why several tasks may run at the same time; nil if at most one does.
    public var reasonForSeveralTasks: String? {
        switch mode {
        case .global, .globalJob: return "the service has a task on every node"
        case .replicatedJob(_, let concurrent) where concurrent > 1:
            return "the job has \(concurrent) tasks at a time"
        case .replicatedJob: return nil
        case .replicated(let count) where count > 1: return "the service has \(count) replicas"
        case .replicated:
            guard [update.order, rollback.order].contains(.startFirst) else { return nil }
            return "with the order start-first the service has two for a while"
        }
    }
}

extension ServiceSpec {
    /// Resets the settings that do not apply to jobs: rolling updates, and the restart condition `any`, which becomes
    /// `on-failure` as in Docker.
    public mutating func adaptToJob() {
        guard mode.isJob else { return }
        (update, rollback) = (UpdateConfig(), UpdateConfig())
        if task.restart.condition == .any { task.restart.condition = .onFailure }
    }
}

public enum ServiceMode: Hashable, Sendable {
    /// A number of tasks, on any nodes that have room.
    case replicated(UInt64)
    /// One task on every eligible node.
    case global
    /// A number of tasks that run to completion, at most `concurrent` at a time.
    case replicatedJob(completions: UInt64, concurrent: UInt64)
    /// One task that runs to completion on every node that is eligible when the job starts.
    case globalJob

    /// The mode without its counts, which never changes for a service. The raw values are Docker's.
    public enum Kind: String, Hashable, Sendable, CaseIterable {
        case replicated
        case global
        case replicatedJob = "replicated-job"
        case globalJob = "global-job"
    }

    public var kind: Kind {
        switch self {
        case .replicated: .replicated
        case .global: .global
        case .replicatedJob: .replicatedJob
        case .globalJob: .globalJob
        }
    }

    /// Whether the tasks run to completion.
    public var isJob: Bool {
        switch self {
        case .replicated, .global: false
        case .replicatedJob, .globalJob: true
        }
    }
}

extension ServiceMode: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .replicated(let count): coder.write(1, ValueMessage(count))
        case .global: coder.write(2, EmptyMessage())
        case .replicatedJob(let completions, let concurrent): coder.write(30, completions, concurrent)
        case .globalJob: coder.write(31, EmptyMessage())
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> ServiceMode? {
        switch number {
        case 1:
            let count: ValueMessage<UInt64> = try coder.next("replicated")
            return .replicated(count.value)
        case 2:
            let _: EmptyMessage = try coder.next("global")
            return .global
        case 30:
            let (completions, concurrent): (UInt64, UInt64) = try coder.next(
                "replicated_job", "completions", "concurrent")
            return .replicatedJob(completions: completions, concurrent: concurrent)
        case 31:
            let _: EmptyMessage = try coder.next("global_job")
            return .globalJob
        default: return nil
        }
    }
}

public enum UpdateOrder: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case stopFirst = 0
    case startFirst = 1

    /// The service label with which start-first gives way where no node has room for a second task.
    public static let fallbackLabel = OwnLabel.orderFallback.name
    public static let fallbackValue = "stop-first"
}

public enum UpdateFailureAction: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case pause = 0
    case `continue` = 1
    case rollback = 2
}

/// How tasks are replaced. Defaults are Docker's.
public struct UpdateConfig: Hashable, Sendable {
    /// Tasks replaced at a time; 0 means all.
    public var parallelism: UInt64
    /// Pause between two batches.
    public var delay: Duration
    public var failureAction: UpdateFailureAction
    /// How long a new task is monitored for failure after it starts running.
    public var monitor: Duration
    /// The share of failed tasks, 0 to 1, above which the failure action is taken.
    public var maxFailureRatio: Double
    public var order: UpdateOrder

    public init(
        parallelism: UInt64 = 1, delay: Duration = .zero, failureAction: UpdateFailureAction = .pause,
        monitor: Duration = .seconds(5), maxFailureRatio: Double = 0, order: UpdateOrder = .stopFirst
    ) {
        self.parallelism = parallelism
        self.delay = delay
        self.failureAction = failureAction
        self.monitor = monitor
        self.maxFailureRatio = maxFailureRatio
        self.order = order
    }
}

extension UpdateConfig: StructMessage {
    public static let blank = UpdateConfig()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "parallelism", &parallelism)
        try coder.field(2, "delay", &delay)
        try coder.field(3, "failure_action", &failureAction)
        try coder.field(4, "monitor", &monitor)
        try coder.field(5, "max_failure_ratio", &maxFailureRatio)
        try coder.field(6, "order", &order)
    }
}

public enum UpdateState: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case updating = 0
    case paused = 1
    case completed = 2
    case rollbackStarted = 3
    case rollbackPaused = 4
    case rollbackCompleted = 5

    /// Docker's name for the state.
    public var name: String {
        switch self {
        case .updating: "updating"
        case .paused: "paused"
        case .completed: "completed"
        case .rollbackStarted: "rollback_started"
        case .rollbackPaused: "rollback_paused"
        case .rollbackCompleted: "rollback_completed"
        }
    }
}

/// The progress of an update. It is replicated, so that a new leader can resume the update.
public struct UpdateStatus: Hashable, Sendable {
    public var state: UpdateState
    public var startedAt: Timestamp
    public var completedAt: Timestamp?
    /// Another text resets ``quotedBytes``.
    public var message: String { didSet { if quotedBytes != 0, message != oldValue { quotedBytes = 0 } } }
    /// As ``TaskStatus/quotedBytes``, for a message that repeats a task's error.
    public var quotedBytes: UInt16 = 0
    public var statedCause: Cause?
    /// Whether the new version has yet to pass its ``CanaryRule``.
    public var isCanary: Bool

    public init(
        state: UpdateState, startedAt: Timestamp, completedAt: Timestamp? = nil, message: String, isCanary: Bool = false
    ) {
        self.state = state
        self.startedAt = startedAt
        self.completedAt = completedAt
        self.message = message
        self.isCanary = isCanary
    }
}

extension UpdateStatus: StructMessage {
    public static let blank = UpdateStatus(state: .updating, startedAt: .zero, message: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "state", &state)
        try coder.field(2, "started_at", &startedAt)
        try coder.field(3, "completed_at", &completedAt)
        try coder.field(4, "message", &message)
        try coder.field(5, "is_canary", &isCanary)
        try coder.field(6, "cause", &statedCause)
        try coder.field(7, "quoted_bytes", &quotedBytes)
    }
}

/// How a service's name is resolved.
public enum EndpointMode: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    /// To one virtual IP that is independent of the tasks.
    case vip = 0
    /// To the addresses of the tasks, in a different order each time.
    case dnsrr = 1
}

public enum PortProtocol: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case tcp = 0
    case udp = 1
    case sctp = 2
}

public enum PublishMode: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    /// On every node, forwarded to a task wherever it runs.
    case ingress = 0
    /// On the node of the task only.
    case host = 1
}

/// A published port.
public struct PortConfig: Hashable, Sendable {
    public var name: String
    public var `protocol`: PortProtocol
    /// The port inside the container.
    public var targetPort: UInt16
    /// The port outside; 0 asks the cluster to choose one.
    public var publishedPort: UInt16
    public var mode: PublishMode
    /// The only host address on which the port is published; nil means every address.
    public var hostAddress: String?

    public init(
        name: String = "", protocol: PortProtocol = .tcp, targetPort: UInt16, publishedPort: UInt16 = 0,
        mode: PublishMode = .ingress, hostAddress: String? = nil
    ) {
        self.name = name
        self.protocol = `protocol`
        self.targetPort = targetPort
        self.publishedPort = publishedPort
        self.mode = mode
        self.hostAddress = hostAddress
    }
}

extension PortConfig: StructMessage {
    public static let blank = PortConfig(targetPort: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "protocol", &`protocol`)
        try coder.field(3, "target_port", &targetPort)
        try coder.field(4, "published_port", &publishedPort)
        try coder.field(5, "mode", &mode)
        try coder.field(6, "host_address", &hostAddress)
    }
}
