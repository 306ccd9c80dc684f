public import Primitives

extension ClusterTask {
    /// The task's data; ``ClusterTask`` describes each field. A manager holds up to a million of these, and copies one
    /// for each change. The small fields come last, to avoid padding.
    public struct Fields: Hashable, Sendable {
        public var id: TaskID
        public var meta: Meta
        public var serviceID: ServiceID
        public var slot: UInt64
        public var name: String
        public var serviceName: String
        public var serviceVersion: UInt64
        public var sharedSpec: Shared<TaskSpec>
        public var ports: [PortConfig]
        public var networks: [NetworkAttachment]
        /// Nil if all rare fields are empty, so that equal tasks have equal storage.
        @usableFromInline var rareBox: Shared<RareFields>?
        public var status: TaskStatus
        public var notBefore: Timestamp?
        public var nodeID: NodeID?
        public var endpointMode: EndpointMode
        public var desiredState: TaskState
        public var awaitsSuccessor: Bool
        public var reportsUsage: Bool
        public var isOfJob: Bool
        public var handsOnVolumes: Bool
        public var isCanary: Bool
    }

    /// The fields that are empty in most tasks, or the same in all tasks of a service.
    @usableFromInline struct RareFields: Hashable, Sendable {
        @usableFromInline var genericResources: [GenericResource] = []
        @usableFromInline var logins: [RegistryLogin] = []
        @usableFromInline var volumeBindings: [VolumeBinding] = []
        @usableFromInline var createdFolders: [String] = []
        @usableFromInline var protectedTargets: [String] = []
        @usableFromInline var rivals: [ServiceID] = []
        @usableFromInline var predecessorPorts: VersionPorts?
        @usableFromInline var dataTime: Timestamp?
        @usableFromInline var preferredNode: NodeID?
        @usableFromInline var ownerTask: TaskID?
        @usableFromInline var stopsAfter: Duration?
        @usableFromInline var killsAfter: Duration?
        @usableFromInline var isSoleServer = false

        var boxed: Shared<RareFields>? { self == RareFields() ? nil : Shared(self) }
    }
}

extension ClusterTask.Fields {
    @usableFromInline var rare: ClusterTask.RareFields {
        get { rareBox?.value ?? ClusterTask.RareFields() }
        set { rareBox = newValue.boxed }
    }

    @inlinable public var genericResources: [GenericResource] {
        get { rareBox?.value.genericResources ?? [] }
        set { if newValue != genericResources { rare.genericResources = newValue } }
    }
    @inlinable public var logins: [RegistryLogin] {
        get { rareBox?.value.logins ?? [] }
        set { if newValue != logins { rare.logins = newValue } }
    }
    @inlinable public var volumeBindings: [VolumeBinding] {
        get { rareBox?.value.volumeBindings ?? [] }
        set { if newValue != volumeBindings { rare.volumeBindings = newValue } }
    }
    @inlinable public var createdFolders: [String] {
        get { rareBox?.value.createdFolders ?? [] }
        set { if newValue != createdFolders { rare.createdFolders = newValue } }
    }
    @inlinable public var protectedTargets: [String] {
        get { rareBox?.value.protectedTargets ?? [] }
        set { if newValue != protectedTargets { rare.protectedTargets = newValue } }
    }
    @inlinable public var rivals: [ServiceID] {
        get { rareBox?.value.rivals ?? [] }
        set { if newValue != rivals { rare.rivals = newValue } }
    }
    @inlinable public var isSoleServer: Bool {
        get { rareBox?.value.isSoleServer ?? false }
        set { if newValue != isSoleServer { rare.isSoleServer = newValue } }
    }
    @inlinable public var predecessorPorts: VersionPorts? {
        get { rareBox?.value.predecessorPorts }
        set { if newValue != predecessorPorts { rare.predecessorPorts = newValue } }
    }
    @inlinable public var dataTime: Timestamp? {
        get { rareBox?.value.dataTime }
        set { if newValue != dataTime { rare.dataTime = newValue } }
    }
    @inlinable public var preferredNode: NodeID? {
        get { rareBox?.value.preferredNode }
        set { if newValue != preferredNode { rare.preferredNode = newValue } }
    }
    @inlinable public var ownerTask: TaskID? {
        get { rareBox?.value.ownerTask }
        set { if newValue != ownerTask { rare.ownerTask = newValue } }
    }
    @inlinable public var stopsAfter: Duration? {
        get { rareBox?.value.stopsAfter }
        set { if newValue != stopsAfter { rare.stopsAfter = newValue } }
    }
    /// Only in assignments: the time without managers after which the node kills the task, whatever its grace period.
    @inlinable public var killsAfter: Duration? {
        get { rareBox?.value.killsAfter }
        set { if newValue != killsAfter { rare.killsAfter = newValue } }
    }

    /// Uses the other task's memory for the values that tasks of a service have in common, where they are equal. No
    /// value changes. The spec is left to the caller, since comparing it is expensive.
    public mutating func shareMemory(with other: ClusterTask) {
        if serviceName == other.serviceName { serviceName = other.serviceName }
        if !ports.isEmpty, ports == other.ports { ports = other.ports }
        if rareBox != nil, rareBox == other.box.fields.rareBox { rareBox = other.box.fields.rareBox }
    }
}

extension ClusterTask.Fields: StructMessage {
    public static let blank = ClusterTask(
        id: TaskID(value: 0), serviceID: ServiceID(value: 0), slot: 0, name: "", serviceName: "", serviceVersion: 0,
        spec: .blank
    ).box.fields

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        let context = coder.context as? TransactionContext
        let sharesSpec = context?.sharesSpecs == true
        var rare = rare
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "service_id", &serviceID)
        try coder.field(4, "slot", &slot)
        try coder.field(5, "node_id", &nodeID)
        try coder.field(6, "name", &name)
        try coder.field(7, "service_name", &serviceName)
        try coder.field(8, "service_version", &serviceVersion)
        var ownSpec = sharesSpec || coder.isReading ? nil : SpecField(spec: sharedSpec)
        try coder.field(9, "spec", &ownSpec)
        try coder.field(10, "endpoint_mode", &endpointMode)
        try coder.list(11, "ports", &ports)
        try coder.list(12, "networks", &networks)
        try coder.field(13, "desired_state", &desiredState)
        try coder.field(14, "status", &status)
        try coder.field(15, "not_before", &notBefore)
        try coder.list(50, "generic_resources", &rare.genericResources)
        try coder.field(51, "preferred_node", &rare.preferredNode)
        try coder.field(52, "awaits_successor", &awaitsSuccessor)
        try coder.field(53, "stops_after", &rare.stopsAfter)
        try coder.field(54, "kills_after", &rare.killsAfter)
        try coder.field(70, "is_of_job", &isOfJob)
        var number = sharesSpec && !coder.isReading ? context?.number(of: sharedSpec) ?? 0 : 0
        try coder.field(71, "shared_spec", &number)
        try coder.field(110, "reports_usage", &reportsUsage)
        try coder.list(111, "logins", &rare.logins)
        try coder.field(112, "hands_on_volumes", &handsOnVolumes)
        try coder.field(113, "data_time", &rare.dataTime)
        try coder.field(114, "is_canary", &isCanary)
        try coder.field(115, "predecessor_ports", &rare.predecessorPorts)
        try coder.list(116, "volume_bindings", &rare.volumeBindings)
        try coder.list(140, "rivals", &rare.rivals)
        try coder.list(141, "protected_targets", &rare.protectedTargets)
        try coder.field(142, "is_sole_server", &rare.isSoleServer)
        try coder.field(150, "owner_task", &rare.ownerTask)
        try coder.list(160, "created_folders", &rare.createdFolders)
        // Not in the status itself: an agent's report must not decide a transaction's format.
        guard coder.isReading else { return }
        rareBox = rare.boxed
        if let ownSpec {
            sharedSpec = ownSpec.spec
        } else {
            guard let context else { throw MessageError("spec", "missing") }
            sharedSpec = try context.spec(number)
        }
    }
}
