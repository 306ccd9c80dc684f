public import ClusterModel
public import Primitives

/// One item that a manager sends to a node: a task to run, a dependency of a task, the location of an endpoint or
/// peer, work on a volume, or a part of the front door. Boxed, like ``ClusterObject``.
public enum AssignmentItem: Hashable, Sendable {
    case task(ClusterTask)
    indirect case secret(Secret)
    indirect case config(Config)
    indirect case network(Network)
    /// Shared, so that the leader encodes an endpoint once for all nodes of its network.
    case endpoint(Shared<NetworkEndpoint>)
    indirect case service(ServiceEndpoint)
    indirect case peer(OverlayPeer)
    indirect case volume(VolumeOrder)
    indirect case http(HTTPOrder)

    public var key: AssignmentKey {
        switch self {
        case .task(let task): .task(task.id)
        case .secret(let secret): .secret(secret.id)
        case .config(let config): .config(config.id)
        case .network(let network): .network(network.id)
        case .endpoint(let endpoint): .endpoint(endpoint.value.network, endpoint.value.task)
        case .service(let service): .service(service.network, service.service)
        case .peer(let peer): .peer(peer.node)
        case .volume(let order): .volume(order.key)
        case .http(let order): .http(order.key)
        }
    }
}

extension AssignmentItem: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .task(let task): coder.write(1, task)
        case .secret(let secret): coder.write(2, secret)
        case .config(let config): coder.write(3, config)
        case .network(let network): coder.write(4, network)
        case .endpoint(let endpoint): coder.write(5, endpoint)
        case .peer(let peer): coder.write(6, peer)
        case .service(let service): coder.write(7, service)
        case .volume(let order): coder.write(8, order)
        case .http(let order): coder.write(9, order)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: .task(try coder.next("task"))
        case 2: .secret(try coder.next("secret"))
        case 3: .config(try coder.next("config"))
        case 4: .network(try coder.next("network"))
        case 5: .endpoint(try coder.next("endpoint"))
        case 6: .peer(try coder.next("peer"))
        case 7: .service(try coder.next("service"))
        case 8: .volume(try coder.next("volume"))
        case 9: .http(try coder.next("http"))
        default: nil
        }
    }
}

/// Identifies an item. Items are sent in this order, so a task's dependencies arrive before the task.
public enum AssignmentKey: Hashable, Comparable, Sendable {
    case secret(SecretID)
    case config(ConfigID)
    case network(NetworkID)
    case endpoint(NetworkID, TaskID)
    case service(NetworkID, ServiceID)
    case peer(NodeID)
    case volume(String)
    case http(String)
    case task(TaskID)
}

extension AssignmentKey: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .task(let id): coder.write(1, id)
        case .secret(let id): coder.write(2, id)
        case .config(let id): coder.write(3, id)
        case .network(let id): coder.write(4, id)
        case .endpoint(let network, let task): coder.write(5, network, task)
        case .peer(let id): coder.write(6, id)
        case .service(let network, let service): coder.write(7, network, service)
        case .volume(let key): coder.write(8, key)
        case .http(let key): coder.write(9, key)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: return .task(try coder.next("task"))
        case 2: return .secret(try coder.next("secret"))
        case 3: return .config(try coder.next("config"))
        case 4: return .network(try coder.next("network"))
        case 5:
            let (network, task): (NetworkID, TaskID) = try coder.next("endpoint", "network", "task")
            return .endpoint(network, task)
        case 6: return .peer(try coder.next("peer"))
        case 7:
            let (network, service): (NetworkID, ServiceID) = try coder.next("service", "network", "service")
            return .service(network, service)
        case 8: return .volume(try coder.next("volume"))
        case 9: return .http(try coder.next("http"))
        default: return nil
        }
    }
}

/// The role that the cluster state assigns to a node.
public enum WantedRole: Hashable, Sendable {
    case worker
    /// - Parameter raftID: the Raft id that the node should have. 0 means that the id is assigned when the node
    ///   requests its certificate. Nil means its current id.
    case manager(raftID: UInt64?)
}

/// The changes for a node since the previous message of the session. A session starts with a complete set.
public struct AssignmentMessage: Hashable, Sendable {
    public enum Kind: UInt8, FieldEnum, Hashable, Sendable {
        /// The full set: the node drops every item that is not in it.
        case complete = 0
        /// Changes to the node's current set.
        case incremental = 1
    }

    public var kind: Kind
    /// Numbers the messages of a session from 1. A gap means a lost message, and restarts the session.
    public var sequence: UInt64
    /// False while more parts of a complete set follow. The set is applied only as a whole.
    public var isLast: Bool
    public var updates: [AssignmentItem]
    public var removals: [AssignmentKey]
    /// `HOST:PORT` of every manager, for failover.
    public var managers: [String]
    /// Node ids of the managers.
    public var managerNodes: [NodeID]
    /// Nodes whose certificates are revoked: all known ones in the first message of a session, then only new ones.
    public var removedNodes: [NodeID]
    public var heartbeatPeriod: Duration
    /// The role that the node should have; nil means no change.
    public var role: WantedRole?
    /// ``Authority/trustDigest``; empty if the node's certificates are up to date.
    public var trustDigest: [UInt8]
    /// Whether the agent must acknowledge once its DNS names, virtual IPs and published ports reflect this and all
    /// earlier messages.
    public var wantsAnswer: Bool
    /// In the last message of a complete set: the parts of the registration that are left out, and that the node keeps.
    public var kept: [ViewDigest]
    /// Nil means that the node keeps those that it has.
    public var protections: Protections?
    /// The private subnets that any node has a route to; nil if unchanged in this session, which begins with none.
    public var routes: NodeRoutes?
    /// Whether the session arrives from another address than the node's own, so that calls may not reach the node.
    public var isBehindNAT = false
    /// Stopping tasks of this node that every node has dropped. Their drains may end with their last connection.
    public var droppedTasks: [TaskID] = []

    public init(
        kind: Kind, sequence: UInt64, isLast: Bool = true, updates: [AssignmentItem], removals: [AssignmentKey] = [],
        managers: [String], managerNodes: [NodeID] = [], removedNodes: [NodeID] = [], heartbeatPeriod: Duration,
        role: WantedRole? = nil, trustDigest: [UInt8] = [], wantsAnswer: Bool = false, kept: [ViewDigest] = []
    ) {
        self.kind = kind
        self.sequence = sequence
        self.isLast = isLast
        self.updates = updates
        self.removals = removals
        self.managers = managers
        self.managerNodes = managerNodes
        self.removedNodes = removedNodes
        self.heartbeatPeriod = heartbeatPeriod
        self.role = role
        self.trustDigest = trustDigest
        self.wantsAnswer = wantsAnswer
        self.kept = kept
    }
}

extension AssignmentMessage: StructMessage {
    public static let blank = AssignmentMessage(
        kind: .complete, sequence: 0, updates: [], managers: [], heartbeatPeriod: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "kind", &kind)
        try coder.field(2, "sequence", &sequence)
        try coder.field(3, "is_last", &isLast)
        // Skip item kinds added by later versions.
        var (knownUpdates, knownRemovals) = (updates.map { IfKnown($0) }, removals.map { IfKnown($0) })
        try coder.list(4, "updates", &knownUpdates)
        try coder.list(5, "removals", &knownRemovals)
        (updates, removals) = (knownUpdates.compactMap(\.value), knownRemovals.compactMap(\.value))
        try coder.list(6, "managers", &managers)
        try coder.field(7, "heartbeat_period", &heartbeatPeriod)
        var (node, member): (NodeRole?, UInt64?) = (nil, nil)
        switch role {
        case nil: break
        case .worker: node = .worker
        case .manager(let raftID): (node, member) = (.manager, raftID)
        }
        try coder.field(8, "role", &node)
        try coder.field(9, "trust_digest", &trustDigest)
        try coder.field(10, "raft_id", &member)
        role =
            switch node {
            case nil: nil
            case .worker: .worker
            case .manager: .manager(raftID: member)
            }
        try coder.field(11, "wants_answer", &wantsAnswer)
        try coder.ids(12, "manager_nodes", &managerNodes)
        try coder.ids(13, "removed_nodes", &removedNodes)
        try coder.list(14, "kept", &kept)
        try coder.field(15, "protections", &protections)
        try coder.field(20, "routes", &routes)
        try coder.field(30, "is_behind_nat", &isBehindNAT)
        try coder.ids(31, "dropped_tasks", &droppedTasks)
    }
}

/// A task's address and DNS names in a network.
public struct NetworkEndpoint: Hashable, Sendable {
    public var network: NetworkID
    public var task: TaskID
    public var node: NodeID
    public var address: IPv4Address
    public var serviceName: String
    public var taskName: String
    public var aliases: [String]
    /// Whether the names resolve to this endpoint. An endpoint that is not serving keeps its address and MAC.
    public var isServing: Bool
    /// Ports published through the ingress network.
    public var ports: [PortConfig]
    /// The addresses that the service's name and aliases resolve to; if empty, they resolve to ``address``.
    public var virtualIPs: [IPv4Address]
    /// Names of this container alone, in addition to the task name. They resolve while it runs, serving or not; empty
    /// if it is not running. Includes `tasks.SERVICE` if the task is not ready.
    public var ownNames: [String]
    /// The service's stack; empty if none.
    public var stack: String
    /// ``ServiceSpec/keepsClientAddress``: only this endpoint's own node forwards the ports to it.
    public var keepsClientAddress: Bool
    /// Whether the managers consider its node down. The node may only have lost contact with them.
    public var isLost: Bool
    /// ``ClusterTask/httpPorts(in:)``.
    public var httpPorts: [UInt16: UInt16]
    /// ``ClusterTask/isCanary``.
    public var isCanary: Bool
    /// Whether the task serves although it ``TaskStatus/lacksPort``.
    public var lacksPort: Bool
    /// The ``ownNames`` of a task that has yet to pass its first health check, or is stopping. They have a field of
    /// their own, because the clients of a host name that tasks share must not reach this one.
    public var idleNames: [String] = []
    /// Whether the task has its names only until it has ended, so that it can hand over to its peers.
    public var isStopping = false
    /// Whether its service is in a ``MemberGroup``.
    public var isMember = false
    /// Whether the task has yet to pass the health check that its replica's last task has failed.
    public var followsUnhealthy = false
    /// Whether the task is meant to run, and listens at a TCP port or has passed its check. False from a leader before
    /// 0.9.0.
    public var isListening = false
    /// Whether its replica has been unready for long enough to suggest a deadlock. Each node measures that itself.
    public var isLongUnready = false
    /// The task's labels of ``AllowedClients`` for ``ports``.
    public var allowedClients: [String: String] = [:]

    public init(
        network: NetworkID, task: TaskID, node: NodeID, address: IPv4Address, serviceName: String, taskName: String,
        aliases: [String], isServing: Bool, ports: [PortConfig], virtualIPs: [IPv4Address] = [],
        ownNames: [String] = [], stack: String = "", keepsClientAddress: Bool = false, isLost: Bool = false,
        httpPorts: [UInt16: UInt16] = [:], isCanary: Bool = false, lacksPort: Bool = false
    ) {
        self.network = network
        self.task = task
        self.node = node
        self.address = address
        self.serviceName = serviceName
        self.taskName = taskName
        self.aliases = aliases
        self.isServing = isServing
        self.ports = ports
        self.virtualIPs = virtualIPs
        self.ownNames = ownNames
        self.stack = stack
        self.keepsClientAddress = keepsClientAddress
        self.isLost = isLost
        self.httpPorts = httpPorts
        self.isCanary = isCanary
        self.lacksPort = lacksPort
    }
}

extension NetworkEndpoint: StructMessage {
    public static let blank = NetworkEndpoint(
        network: NetworkID(value: 0), task: TaskID(value: 0), node: NodeID(value: 0), address: IPv4Address(value: 0),
        serviceName: "", taskName: "", aliases: [], isServing: false, ports: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "network", &network)
        try coder.field(2, "task", &task)
        try coder.field(3, "node", &node)
        try coder.field(4, "address", &address)
        try coder.field(5, "service_name", &serviceName)
        try coder.field(6, "task_name", &taskName)
        try coder.list(7, "aliases", &aliases)
        try coder.field(8, "is_serving", &isServing)
        try coder.list(9, "ports", &ports)
        try coder.list(10, "virtual_ips", &virtualIPs)
        try coder.list(11, "own_names", &ownNames)
        try coder.field(12, "stack", &stack)
        try coder.field(13, "keeps_client_address", &keepsClientAddress)
        try coder.field(14, "is_lost", &isLost)
        try coder.map(15, "http_ports", &httpPorts)
        try coder.field(16, "is_canary", &isCanary)
        try coder.field(17, "lacks_port", &lacksPort)
        try coder.list(18, "idle_names", &idleNames)
        try coder.field(19, "is_stopping", &isStopping)
        try coder.field(20, "is_member", &isMember)
        try coder.field(21, "follows_unhealthy", &followsUnhealthy)
        try coder.field(22, "is_listening", &isListening)
        try coder.map(30, "allowed_clients", &allowedClients)
    }
}

/// A service's names and virtual IPs in a network, independent of its tasks.
public struct ServiceEndpoint: Hashable, Sendable {
    public var network: NetworkID
    public var service: ServiceID
    /// The addresses that the names resolve to; if empty, they resolve to the serving tasks, if any.
    public var virtualIPs: [IPv4Address]
    public var name: String
    public var aliases: [String]
    /// The service's stack; empty if none.
    public var stack: String
    /// The host names of sticky slots, which resolve also while a slot has no running task.
    public var slotNames: [SlotName] = []
    /// Nil in the ingress network.
    public var traits: ServiceTraits?

    public init(
        network: NetworkID, service: ServiceID, virtualIPs: [IPv4Address], name: String, aliases: [String] = [],
        stack: String = ""
    ) {
        self.network = network
        self.service = service
        self.virtualIPs = virtualIPs
        self.name = name
        self.aliases = aliases
        self.stack = stack
    }
}

extension ServiceEndpoint: StructMessage {
    public static let blank = ServiceEndpoint(
        network: NetworkID(value: 0), service: ServiceID(value: 0), virtualIPs: [], name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "network", &network)
        try coder.field(2, "service", &service)
        try coder.list(3, "virtual_ips", &virtualIPs)
        try coder.field(4, "name", &name)
        try coder.list(5, "aliases", &aliases)
        try coder.field(6, "stack", &stack)
        try coder.list(7, "slot_names", &slotNames)
        try coder.field(8, "traits", &traits)
    }
}

/// Another node as the overlay sees it.
public struct OverlayPeer: Hashable, Sendable {
    public var node: NodeID
    /// X25519 public key, 32 bytes.
    public var key: [UInt8]
    /// `ADDRESS:PORT` for overlay datagrams.
    public var endpoint: String
    /// Endpoints to try if `endpoint` does not answer, such as a public address, in order of preference.
    public var fallbackEndpoints: [String] = []
    /// Whether the node forwards datagrams between nodes that have no direct route.
    public var isRelay = false
    public var hostname = ""
    /// The node has not returned since the cluster's restore, so it knows none of the nodes that have joined since.
    public var isUnheard = false

    public init(node: NodeID, key: [UInt8], endpoint: String) {
        self.node = node
        self.key = key
        self.endpoint = endpoint
    }
}

extension OverlayPeer: StructMessage {
    public static let blank = OverlayPeer(node: NodeID(value: 0), key: [], endpoint: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "node", &node)
        try coder.field(2, "key", &key)
        try coder.field(3, "endpoint", &endpoint)
        try coder.list(4, "fallback_endpoints", &fallbackEndpoints)
        try coder.field(5, "is_relay", &isRelay)
        // Field 6 is reserved.
        try coder.field(7, "hostname", &hostname)
        try coder.field(8, "is_unheard", &isUnheard)
    }
}

extension SizeMeter {
    public mutating func estimatedBytes(of item: AssignmentItem) -> Int {
        if case .task(let task) = item { estimatedBytes(of: task) } else { item.estimatedBytes }
    }
}
