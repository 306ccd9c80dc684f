public import Primitives

/// One run of a service's container on one node. Never run twice, never moved: it is replaced.
public struct ClusterTask: Sendable {
    /// Boxed, because the leader scans thousands of tasks at a time: a copy costs one retain instead of one per field.
    @usableFromInline final class Box: Sendable {
        @usableFromInline let fields: Fields

        @usableFromInline init(_ fields: Fields) { self.fields = fields }
    }

    @usableFromInline var box: Box

    /// Changes several fields at once. The box is immutable, so each separate change copies all fields.
    @inlinable public mutating func change(_ body: (inout Fields) -> Void) {
        var fields = box.fields
        body(&fields)
        box = Box(fields)
    }

    @inlinable public var id: TaskID {
        get { box.fields.id }
        set { change { $0.id = newValue } }
    }
    @inlinable public var meta: Meta {
        get { box.fields.meta }
        set { change { $0.meta = newValue } }
    }
    @inlinable public var serviceID: ServiceID {
        get { box.fields.serviceID }
        set { change { $0.serviceID = newValue } }
    }
    /// 1, 2, … in a replicated service or job; 0 in a global one, where the node is the slot.
    @inlinable public var slot: UInt64 {
        get { box.fields.slot }
        set { change { $0.slot = newValue } }
    }
    /// Set by the scheduler; for a global service at creation.
    @inlinable public var nodeID: NodeID? {
        get { box.fields.nodeID }
        set { change { $0.nodeID = newValue } }
    }
    /// `SERVICE.SLOT.ID` or, in a global service, `SERVICE.NODE.ID`.
    @inlinable public var name: String {
        get { box.fields.name }
        set { change { $0.name = newValue } }
    }
    @inlinable public var serviceName: String {
        get { box.fields.serviceName }
        set { change { $0.serviceName = newValue } }
    }
    /// The service's `taskVersion` that this task was created for.
    @inlinable public var serviceVersion: UInt64 {
        get { box.fields.serviceVersion }
        set { change { $0.serviceVersion = newValue } }
    }
    /// The storage of ``spec``, shared between the tasks of a service. It is most of a task's data, and is held only
    /// once.
    @inlinable public var sharedSpec: Shared<TaskSpec> {
        get { box.fields.sharedSpec }
        set { change { $0.sharedSpec = newValue } }
    }
    @inlinable public var endpointMode: EndpointMode {
        get { box.fields.endpointMode }
        set { change { $0.endpointMode = newValue } }
    }
    /// The service's published ports when the task was created.
    @inlinable public var ports: [PortConfig] {
        get { box.fields.ports }
        set { change { $0.ports = newValue } }
    }
    @inlinable public var networks: [NetworkAttachment] {
        get { box.fields.networks }
        set { change { $0.networks = newValue } }
    }
    /// Written by managers only.
    @inlinable public var desiredState: TaskState {
        get { box.fields.desiredState }
        set { change { $0.desiredState = newValue } }
    }
    /// Written by managers up to `assigned`, then by the node's agent. Managers may still set `orphaned`.
    @inlinable public var status: TaskStatus {
        get { box.fields.status }
        set { change { $0.status = newValue } }
    }
    /// Earliest start time; implements the restart delay.
    @inlinable public var notBefore: Timestamp? {
        get { box.fields.notBefore }
        set { change { $0.notBefore = newValue } }
    }
    /// Generic resources of the node assigned to this task, as reserved by its spec; sorted by kind.
    @inlinable public var genericResources: [GenericResource] {
        get { box.fields.genericResources }
        set { change { $0.genericResources = newValue } }
    }
    /// The node that the scheduler chooses if possible.
    @inlinable public var preferredNode: NodeID? {
        get { box.fields.preferredNode }
        set { change { $0.preferredNode = newValue } }
    }
    /// The task keeps running until another task of its slot is serving elsewhere.
    @inlinable public var awaitsSuccessor: Bool {
        get { box.fields.awaitsSuccessor }
        set { change { $0.awaitsSuccessor = newValue } }
    }
    /// The agent stops the task after this long without contact to a manager. Sent to the agent only, never stored.
    @inlinable public var killsAfter: Duration? { box.fields.killsAfter }
    @inlinable public var stopsAfter: Duration? {
        get { box.fields.stopsAfter }
        set { change { $0.stopsAfter = newValue } }
    }
    /// Whether the managers want the task's resource usage. Sent to the agent only, never stored.
    @inlinable public var reportsUsage: Bool {
        get { box.fields.reportsUsage }
        set { change { $0.reportsUsage = newValue } }
    }
    /// The cluster's accounts at the registries of the task's images. Sent to the agent only, never stored.
    @inlinable public var logins: [RegistryLogin] {
        get { box.fields.logins }
        set { change { $0.logins = newValue } }
    }
    /// Whether the task runs to completion; `serviceVersion` then identifies the job's run.
    @inlinable public var isOfJob: Bool {
        get { box.fields.isOfJob }
        set { change { $0.isOfJob = newValue } }
    }
    /// See ``ServiceSpec/handsOnVolumes``. Sent to the agent only, never stored.
    @inlinable public var handsOnVolumes: Bool {
        get { box.fields.handsOnVolumes }
        set { change { $0.handsOnVolumes = newValue } }
    }
    /// Set if the task continues with a standby copy of its volumes: the moment that the copy shows.
    @inlinable public var dataTime: Timestamp? {
        get { box.fields.dataTime }
        set { change { $0.dataTime = newValue } }
    }
    /// The data that the task must start on. Its node creates volumes only for mounts without a binding.
    @inlinable public var volumeBindings: [VolumeBinding] {
        get { box.fields.volumeBindings }
        set { change { $0.volumeBindings = newValue } }
    }
    /// The sources of binds that the node creates if they are missing.
    @inlinable public var createdFolders: [String] { box.fields.createdFolders }
    /// The paths at which a new, empty anonymous volume counts as written, so that the managers record it before the
    /// task starts. Sent to the agent only, never stored.
    @inlinable public var protectedTargets: [String] { box.fields.protectedTargets }
    /// The services whose tasks must not write to a volume together with this task. Its own service stands for the former
    /// tasks of its slot. Sent to the agent only, never stored.
    @inlinable public var rivals: [ServiceID] {
        get { box.fields.rivals }
        set { change { $0.rivals = newValue } }
    }
    /// Whether the task's database must have no server outside of the tasks. Sent to the agent only, never stored.
    @inlinable public var isSoleServer: Bool { box.fields.isSoleServer }
    /// Whether the task runs beside the old one of its slot, and gets only the share of its ``CanaryRule``.
    @inlinable public var isCanary: Bool {
        get { box.fields.isCanary }
        set { change { $0.isCanary = newValue } }
    }
    /// The service's ``Service/provenPorts`` when the task was created.
    @inlinable public var predecessorPorts: VersionPorts? {
        get { box.fields.predecessorPorts }
        set { change { $0.predecessorPorts = newValue } }
    }

    /// - Parameter sharedSpec: a spec shared with other tasks. If given, `spec` is not evaluated.
    public init(
        id: TaskID, meta: Meta = Meta(), serviceID: ServiceID, slot: UInt64, nodeID: NodeID? = nil, name: String,
        serviceName: String, serviceVersion: UInt64, spec: @autoclosure () -> TaskSpec,
        sharedSpec: Shared<TaskSpec>? = nil, endpointMode: EndpointMode = .dnsrr,
        ports: [PortConfig] = [], networks: [NetworkAttachment] = [], desiredState: TaskState = .running,
        status: TaskStatus = TaskStatus(state: .new), notBefore: Timestamp? = nil,
        genericResources: [GenericResource] = [], preferredNode: NodeID? = nil, awaitsSuccessor: Bool = false,
        stopsAfter: Duration? = nil, reportsUsage: Bool = false, logins: [RegistryLogin] = [], isOfJob: Bool = false,
        handsOnVolumes: Bool = false, dataTime: Timestamp? = nil, isCanary: Bool = false,
        predecessorPorts: VersionPorts? = nil
    ) {
        let rare = RareFields(
            genericResources: genericResources, logins: logins, predecessorPorts: predecessorPorts, dataTime: dataTime,
            preferredNode: preferredNode, stopsAfter: stopsAfter)
        box = Box(
            Fields(
                id: id, meta: meta, serviceID: serviceID, slot: slot, name: name, serviceName: serviceName,
                serviceVersion: serviceVersion, sharedSpec: sharedSpec ?? Shared(spec()), ports: ports,
                networks: networks, rareBox: rare.boxed, status: status, notBefore: notBefore, nodeID: nodeID,
                endpointMode: endpointMode, desiredState: desiredState, awaitsSuccessor: awaitsSuccessor,
                reportsUsage: reportsUsage, isOfJob: isOfJob, handsOnVolumes: handsOnVolumes, isCanary: isCanary))
    }

    @inlinable public var spec: TaskSpec {
        get { sharedSpec.value }
        set { sharedSpec.value = newValue }
    }

    /// The slot number shown to users. As in Docker, services count from 1 and jobs from 0.
    public var shownSlot: UInt64 { ClusterTask.shown(slot: slot, ofJob: isOfJob) }

    /// The slot part of `SERVICE.SLOT`; the node id in a global service.
    public var slotName: String { slot == 0 ? nodeID?.description ?? "" : String(shownSlot) }

    public static func shown(slot: UInt64, ofJob isOfJob: Bool) -> UInt64 { isOfJob && slot > 0 ? slot - 1 : slot }
}

extension ClusterTask: MessageValue {
    public func writeFields(to coder: inout MessageCoder) { box.fields.writeFields(to: &coder) }

    public static func readFields(from coder: inout MessageCoder) throws(MessageError) -> ClusterTask {
        ClusterTask(box: Box(try Fields.readFields(from: &coder)))
    }

    private init(box: Box) { self.box = box }
}

extension ClusterTask {
    /// Whether the task is prepared while its predecessor in the slot still runs, and starts after that one has exited.
    /// Agents of every version treat this desired state like `ready`.
    public var awaitsPredecessor: Bool { desiredState == .preparing }
}

extension ClusterTask: Hashable {
    public static func == (a: Self, b: Self) -> Bool { a.box === b.box || a.box.fields == b.box.fields }

    public func hash(into hasher: inout Hasher) { hasher.combine(box.fields) }
}

/// Shows the fields instead of the box in debuggers and test failures.
extension ClusterTask: CustomReflectable {
    public var customMirror: Mirror { Mirror(reflecting: box.fields) }
}

/// The lifecycle of a task. It only moves forward, in this order; the numbers are SwarmKit's.
public enum TaskState: UInt16, FieldEnum, Hashable, Comparable, Sendable, CaseIterable {
    case new = 0
    case pending = 64
    case assigned = 192
    case accepted = 256
    case preparing = 320
    case ready = 384
    case starting = 448
    case running = 512
    case complete = 576
    case shutdown = 640
    case failed = 704
    case rejected = 768
    case remove = 800
    case orphaned = 832

    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }

    /// Whether the state comes after `running`: the task has ended, or the managers have given it up.
    @inlinable public var isTerminal: Bool { self > .running }

    public var name: String { String(describing: self) }
}

/// The last observed status of a task.
public struct TaskStatus: Hashable, Sendable {
    public var state: TaskState
    /// The length of the end of ``error`` that quotes a command or its output, which viewers do not get.
    public var quotedBytes: UInt16 = 0
    public var timestamp: Timestamp
    /// Human-readable description of the current activity.
    public var message: String
    /// Why the task failed or is waiting; empty if nothing is wrong. Another text resets ``quotedBytes``.
    public var error: String { didSet { if quotedBytes != 0, error != oldValue { quotedBytes = 0 } } }
    public var statedCause: Cause? {
        get { causeBox?.value }
        set { causeBox = newValue.map(Shared.init) }
    }
    /// Boxed, because few tasks have a cause.
    private var causeBox: Shared<Cause>?
    public var container: ContainerStatus?
    /// Whether the task takes traffic: it is running, passes its health check and readiness probe (if any), and is not
    /// being drained.
    public var isServing: Bool

    public init(
        state: TaskState, timestamp: Timestamp = .zero, message: String = "", error: String = "",
        container: ContainerStatus? = nil, isServing: Bool = false
    ) {
        self.state = state
        self.timestamp = timestamp
        self.message = message
        self.error = error
        self.container = container
        self.isServing = isServing
    }
}

extension TaskStatus: StructMessage {
    public static let blank = TaskStatus(state: .new)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "state", &state)
        try coder.field(2, "timestamp", &timestamp)
        try coder.field(3, "message", &message)
        try coder.field(4, "error", &error)
        try coder.field(5, "container", &container)
        try coder.field(6, "is_serving", &isServing)
        try coder.field(7, "cause", &causeBox)
        try coder.field(8, "quoted_bytes", &quotedBytes)
    }
}

public enum HealthState: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case none = 0
    case starting = 1
    case healthy = 2
    case unhealthy = 3
}

public struct ContainerStatus: Hashable, Sendable {
    /// 64 hexadecimal digits.
    public var containerID: String
    public var pid: Int32
    /// Set after exit: 0 to 255, or 128 + n for signal n.
    public var exitCode: Int32?
    public var health: HealthState
    /// Nil if readiness is not probed: the container is not running, or takes traffic as soon as it runs.
    public var isReady: Bool?
    /// The port that ``HTTPRoute/exposedPort`` stands for; 0 if the task has no such route.
    public var exposedPort: UInt16 = 0
    public var findings: TaskFindings = []
    /// The addresses at which the program has admitted a visitor, such as `shop.example.com/`.
    public var admittedAddresses: [String] {
        get { rare?.value.admittedAddresses ?? [] }
        set { rare = RareLists.boxed(admittedAddresses: newValue, writtenBinds: writtenBinds) }
    }
    /// The targets of the binds to which the container has written, sorted. Those of a network file system are omitted.
    public var writtenBinds: [String] {
        get { rare?.value.writtenBinds ?? [] }
        set { rare = RareLists.boxed(admittedAddresses: admittedAddresses, writtenBinds: newValue) }
    }
    /// Boxed, because most tasks have neither list.
    private var rare: Shared<RareLists>?
    /// The TCP ports at which clients reach the program, sorted. Updated while the task serves or awaits its first check.
    public var listeningPorts: [UInt16] = []
    /// The start time, set if the status timestamp is that of a later readiness change. Written by managers. As the
    /// last field, it leaves its padding to ``TaskStatus/isServing``.
    public var runningSince: Timestamp?

    public init(
        containerID: String, pid: Int32 = 0, exitCode: Int32? = nil, health: HealthState = .none, isReady: Bool? = nil
    ) {
        self.containerID = containerID
        self.pid = pid
        self.exitCode = exitCode
        self.health = health
        self.isReady = isReady
    }
}

private struct RareLists: Hashable, Sendable {
    let admittedAddresses: [String]
    let writtenBinds: [String]

    static func boxed(admittedAddresses: [String], writtenBinds: [String]) -> Shared<RareLists>? {
        if admittedAddresses.isEmpty, writtenBinds.isEmpty { return nil }
        return Shared(RareLists(admittedAddresses: admittedAddresses, writtenBinds: writtenBinds))
    }
}

extension ContainerStatus: StructMessage {
    public static let blank = ContainerStatus(containerID: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "container_id", &containerID)
        try coder.field(2, "pid", &pid)
        try coder.field(3, "exit_code", &exitCode)
        try coder.field(4, "health", &health)
        try coder.field(5, "is_ready", &isReady)
        try coder.field(6, "running_since", &runningSince)
        try coder.field(7, "exposed_port", &exposedPort)
        try coder.list(8, "listening_ports", &listeningPorts)
        try coder.field(9, "findings", &findings.rawValue)
        try coder.list(10, "admitted_addresses", &admittedAddresses)
        try coder.list(11, "written_binds", &writtenBinds)
        coder.isNew(if: !writtenBinds.isEmpty)
    }
}

extension TaskStatus {
    /// When the task entered its state, for display. ``timestamp`` differs: it also changes when a running task starts
    /// or stops serving.
    public var stateSince: Timestamp { (state == .running ? container?.runningSince : nil) ?? timestamp }

    public var writtenBinds: [String] { container?.writtenBinds ?? [] }
}

/// A task's address and aliases in a network.
public struct NetworkAttachment: Hashable, Sendable {
    public var network: NetworkID
    public var address: IPv4Address
    public var aliases: [String]
    /// Whether the address is a ``SlotAddress`` that a predecessor may use until this task is told to run.
    public var isInherited: Bool

    public init(network: NetworkID, address: IPv4Address, aliases: [String] = [], isInherited: Bool = false) {
        self.isInherited = isInherited
        self.network = network
        self.address = address
        self.aliases = aliases
    }

    public var mac: MACAddress { MACAddress(container: address) }
}

extension NetworkAttachment: StructMessage {
    public static let blank = NetworkAttachment(network: NetworkID(value: 0), address: IPv4Address(value: 0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "network", &network)
        try coder.field(2, "address", &address)
        try coder.list(3, "aliases", &aliases)
        try coder.field(4, "is_inherited", &isInherited)
    }
}

extension ClusterTask {
    /// Returns the task with Docker's placeholders expanded in its mounts, so that each task can have its own volume:
    /// `data-{{.Task.Slot}}`.
    ///
    /// - Parameter node: the node that runs the task.
    public func withOwnMounts(on node: NodeNames) -> ClusterTask {
        var task = self
        for index in spec.container.mounts.indices {
            task.spec.container.mounts[index].fill { expanded($0, on: node) }
        }
        return task
    }
}

extension Mount {
    /// Transforms all strings of the mount that may contain placeholders.
    mutating func fill(_ text: (String) -> String) {
        target = text(target)
        switch source {
        case .bind(let path, let propagation, let createsSource):
            source = .bind(path: text(path), propagation: propagation, createsSource: createsSource)
        case .volume(let name, let copiesImageContent, var definition):
            definition.options = definition.options.mapValues(text)
            definition.labels = definition.labels.mapValues(text)
            source = .volume(name: text(name), copiesImageContent: copiesImageContent, definition: definition)
        case .tmpfs, .image: break
        }
    }
}

extension ClusterTask {
    /// The label that `docker stack` and `swarmctl stack` put on the objects they create.
    public static let stackLabel = "com.docker.stack.namespace"

    /// The stack of the task's service; empty if none.
    public var stack: String { spec.stack }

    /// Names of this container alone, in addition to the task name. Programs that announce themselves to peers use one
    /// of these.
    ///
    /// - Parameter node: the node that runs the task.
    public func ownNames(on node: NodeNames) -> [String] {
        let id = status.container.map { String($0.containerID.prefix(12)) } ?? ""
        let name = expanded(spec.container.hostname, on: node)
        let usual = OwnHostLines.hostname(ofContainer: status.container?.containerID ?? "")
        return [id, name.isEmpty && usual != id ? usual : name].filter { !$0.isEmpty }
    }

    /// Expands Docker's placeholders in a string of the spec, such as the hostname, a variable or a mount.
    public func expanded(_ text: String, on node: NodeNames) -> String {
        guard text.mayBeTemplate else { return text }
        return text.fillingPlaceholders { action in
            // Other service labels have already been substituted by ``ServiceSpec/taskWithLabels``.
            if let label = action.serviceLabel { return label == ClusterTask.stackLabel ? spec.stack : nil }
            return action.field.map { value(of: $0, on: node) } ?? action.constant
        }
    }

    func value(of field: TaskField, on node: NodeNames) -> String {
        switch field {
        case .serviceID: serviceID.description
        case .serviceName: serviceName
        case .nodeID: node.id.description
        case .nodeHostname: node.hostname
        case .nodeArchitecture: node.architecture
        case .nodeOS: node.os
        case .taskID: id.description
        case .taskName: name
        case .taskSlot: slot == 0 && spec.namesSlotsAfterNodes ? node.id.description : String(shownSlot)
        }
    }
}

/// The node properties available to a task's placeholders.
public struct NodeNames: Hashable, Sendable {
    public var id: NodeID
    public var hostname: String
    public var os: String
    /// The kernel's name for the architecture, which Docker also uses in placeholders.
    public var architecture: String

    /// - Parameter description: nil if the node has not reported one yet.
    public init(_ id: NodeID, _ description: NodeDescription?) {
        self.id = id
        hostname = description?.hostname ?? ""
        os = description?.os ?? ""
        architecture = description?.architecture ?? ""
    }
}

extension TaskSpec {
    /// The stack of the service; empty if none.
    public var stack: String { container.labels[ClusterTask.stackLabel] ?? "" }
}

extension ClusterTask {
    /// Its ``TaskSpec/httpPorts``, each with the port that it stands for, as far as that is known yet.
    public func httpPorts(in container: ContainerStatus?) -> [UInt16: UInt16] {
        var found: [UInt16: UInt16] = [:]
        for port in spec.httpPorts {
            let real = port == HTTPRoute.exposedPort ? container?.exposedPort ?? 0 : port
            if real != 0 { found[port] = real }
        }
        return found
    }
}

extension ClusterTask {
    /// The task's creation, or the end of its restart delay.
    public var dueAt: Timestamp { max(meta.createdAt, notBefore ?? .zero) }
}
