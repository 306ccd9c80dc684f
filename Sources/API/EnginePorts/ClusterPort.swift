public import ClusterModel
public import ClusterState
public import DockerSchema
import NIOCore
public import Primitives
public import Problems

/// The cluster as this node sees and changes it; the daemon implements it.
///
/// Every method throws ``Failure``. On a follower, the port forwards writes to the leader; callers need not.
public protocol ClusterPort: StatePort {
    /// This node's membership, without a network round trip. Must be cheap: it is called before every change.
    func membership() async -> SwarmMembership

    /// Managers that this node knows, `HOST:PORT` each.
    func knownManagers() async -> [(id: NodeID, address: String)]

    /// The state, at least as new as the last write through this node.
    func tables() async throws -> ClusterTables

    /// The state that this node has applied, without asking the leader; nil unless it is a manager.
    func appliedTables() async -> ClusterTables?

    /// Proposes a transaction and waits until it is applied here.
    ///
    /// - Returns: the transaction's Raft index.
    /// - Throws: ``Failure`` from ``Failure/init(_:)`` if the transaction is rejected; `unavailable` without a leader.
    func propose(_ transaction: Transaction) async throws -> UInt64

    /// Makes this node the first manager of a new cluster.
    func initialize(_ request: InitRequest) async throws -> NodeID
    func join(_ request: JoinRequest) async throws
    /// Leaves the cluster. A manager refuses without `force`.
    ///
    /// - Returns: a warning about steps that remain to be done on other nodes; nil if there are none.
    func leave(force: Bool) async throws -> String?

    /// - Parameter end: when the tokens expire; nil for the lasting ones.
    /// - Throws: ``Failure`` `failedPrecondition` if a manager would refuse tokens that expire.
    func joinTokens(until end: Timestamp?) async throws -> TokenPair
    /// Replaces the role's token and invalidates the old one.
    func rotateToken(of role: NodeRole) async throws

    /// Returns the cluster's authority with a new root: `own` (PEM), or a generated one. The earlier roots stay trusted
    /// until every node has a certificate from the newest.
    func rotatedAuthority(of cluster: Cluster, own: (certificate: String, key: String)?) async throws -> Authority
    /// The issuer information of certificates issued by the newest root.
    func issuer(of cluster: Cluster) throws -> CertificateInfo
    /// The key that unlocks a manager after a restart; nil if autolock is off.
    func unlockKey() async throws -> String?
    /// Generates 256 random bits for locking the managers.
    func freshUnlockKey() -> UnlockKey
    /// Unlocks a locked manager.
    ///
    /// - Throws: ``Failure``: `unauthenticated` for a wrong key, `conflict` if the manager is not locked.
    func unlock(key: String) async throws

    /// Reports what would be kept and lost if this manager continued alone, after a permanent loss of most managers.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` while the managers have a leader.
    func planRecovery(_ request: RecoveryRequest) async throws -> RecoveryPlan
    /// Makes this node the cluster's only manager.
    func recover(_ request: RecoveryRequest) async throws -> RecoveryPlan

    /// An encrypted backup of the whole state.
    ///
    /// - Parameter key: the text of an unlock key to encrypt with, or `new` to generate one. nil uses the managers'
    ///   unlock key if there is one, and a new key otherwise.
    func backUp(key: String?) async throws -> Backup
    /// Restores a cluster from a backup, with this node as its only manager.
    ///
    /// - Throws: ``Failure``: `unauthenticated` for a wrong key, which leaves this node unchanged.
    func restore(_ backup: UploadBody, key: String, _ request: RecoveryRequest) async throws -> RecoveryPlan

    /// The Raft status of every known manager.
    func managerHealth() async -> [NodeID: ManagerHealth]
    /// The entry nodes that the leader knows to be still applying a change of the front door.
    func outdatedDoors() async -> [NodeID]

    /// The tasks' log lines from all nodes, sorted by time, up to now. With `follow`, the stream continues with new
    /// lines, including those of the scope's new tasks, until no more can come.
    ///
    /// Lines are read on demand and come in batches. Ending the iteration stops the readers.
    func logs(
        of tasks: [TaskID], following scope: LogScope?, options: LogOptions
    ) -> AsyncThrowingStream<[LogLine], any Error>

    /// The retained events from `since` on, then new events up to `until`, with no gap in between. A nil `since` means
    /// now; a nil `until` means forever.
    ///
    /// A reader that falls too far behind gets ``Failure`` `resourceExhausted`. Ending the iteration stops the
    /// producer.
    func events(
        since: Timestamp?, until: Timestamp?
    ) async throws -> (past: [ClusterEvent], coming: AsyncThrowingStream<ClusterEvent, any Error>)

    /// The wall clock, for the timestamps of proposals.
    func now() -> Timestamp
    /// 128 random bits, for a new object's id.
    func freshID() -> UInt128
}

public struct SwarmMembership: Sendable {
    public enum State: String, Sendable {
        case inactive
        case pending
        case active
        case error
        case locked
    }

    public var nodeID: NodeID?
    /// The advertised address, without port.
    public var address: String
    public var state: State
    public var isManager: Bool
    /// Why the state is `error` or `pending`; empty otherwise.
    public var error: String
    /// The node's certificate has expired.
    public var isExpired = false
    public var isDiskFull = false
    /// The node's own measurements, which it has also without managers.
    public var conditions: [NodeCondition] = []
    /// The node's manager has stopped until the disk has room for its log.
    public var isSuspended = false
    /// Problems that become errors unless the operator acts.
    public var warnings: [String] = []

    public init(
        nodeID: NodeID? = nil, address: String = "", state: State, isManager: Bool = false, error: String = ""
    ) {
        self.nodeID = nodeID
        self.address = address
        self.state = state
        self.isManager = isManager
        self.error = error
    }
}

/// The options for a new cluster. Empty strings and nil select the daemon's defaults.
public struct InitRequest: Hashable, Sendable {
    public var listenAddress: String
    public var advertiseAddress: String
    public var dataPathAddress: String
    public var dataPathPort: UInt16?
    public var addressPools: [IPv4Network]
    public var subnetPrefixLength: UInt8?
    public var availability: NodeAvailability
    public var spec: ClusterSpec
    /// Autolock: a restarted manager does not work until a user unlocks it.
    public var locksManagers: Bool

    public init(
        listenAddress: String = "", advertiseAddress: String = "", dataPathAddress: String = "",
        dataPathPort: UInt16? = nil, addressPools: [IPv4Network] = [], subnetPrefixLength: UInt8? = nil,
        availability: NodeAvailability = .active, spec: ClusterSpec = ClusterSpec(), locksManagers: Bool = false
    ) {
        self.listenAddress = listenAddress
        self.advertiseAddress = advertiseAddress
        self.dataPathAddress = dataPathAddress
        self.dataPathPort = dataPathPort
        self.addressPools = addressPools
        self.subnetPrefixLength = subnetPrefixLength
        self.availability = availability
        self.spec = spec
        self.locksManagers = locksManagers
    }
}

/// A backup to send to the client.
public struct Backup: Sendable {
    /// Set if a new key was generated. The backup cannot be restored without it.
    public var newKey: String?
    /// The file's bytes.
    public var pieces: any Sequence<[UInt8]> & Sendable

    public init(newKey: String?, pieces: any Sequence<[UInt8]> & Sendable) {
        self.newKey = newKey
        self.pieces = pieces
    }
}

/// The addresses of a recovering manager. An empty string keeps the current value.
public struct RecoveryRequest: Hashable, Sendable {
    public var listenAddress: String
    public var advertiseAddress: String
    public var dataPathAddress: String
    /// Restore a backup even if managers of its cluster still respond.
    public var isForced: Bool

    public init(
        listenAddress: String = "", advertiseAddress: String = "", dataPathAddress: String = "", isForced: Bool = false
    ) {
        self.isForced = isForced
        self.listenAddress = listenAddress
        self.advertiseAddress = advertiseAddress
        self.dataPathAddress = dataPathAddress
    }
}

/// The result of a recovery: the remaining manager and the state it keeps.
public struct RecoveryPlan: Sendable {
    public var node: NodeID
    /// The manager's `HOST:PORT` after the recovery.
    public var address: String
    /// The nodes that are no longer managers.
    public var lost: [Node]
    public var tables: ClusterTables
    public var warnings: [String] = []

    public init(node: NodeID, address: String, lost: [Node], tables: ClusterTables) {
        self.node = node
        self.address = address
        self.lost = lost
        self.tables = tables
    }
}

public struct JoinRequest: Hashable, Sendable {
    public var token: String
    /// Managers to contact, as `HOST:PORT`. If empty, the token's addresses are used.
    public var managers: [String] = []
    public var listenAddress = ""
    public var advertiseAddress = ""
    public var dataPathAddress = ""
    public var availability: NodeAvailability = .active
    /// Node labels given by the operator.
    public var labels: [String: String] = [:]
    /// Readmit a member under its existing identity, with a new certificate and new manager addresses.
    public var isRenewal = false

    package init(
        token: String, managers: [String] = [], listenAddress: String = "", advertiseAddress: String = "",
        dataPathAddress: String = "", availability: NodeAvailability = .active, labels: [String: String] = [:],
        isRenewal: Bool = false
    ) {
        self.token = token
        self.managers = managers
        self.listenAddress = listenAddress
        self.advertiseAddress = advertiseAddress
        self.dataPathAddress = dataPathAddress
        self.availability = availability
        self.labels = labels
        self.isRenewal = isRenewal
    }
}

public struct TokenPair: Hashable, Sendable {
    public var worker: String
    public var manager: String

    public init(worker: String, manager: String) {
        self.worker = worker
        self.manager = manager
    }
}

public struct LogOptions: Hashable, Sendable {
    public var stdout: Bool
    public var stderr: Bool
    public var follow: Bool
    public var since: Timestamp?
    public var until: Timestamp?
    /// Return only this many of the newest lines of each log; nil means all.
    public var tail: Int?
    /// Return only this many of the newest lines across all tasks; nil means all.
    public var newest: Int?
    /// Return only the lines that contain this text. ``tail`` and ``newest`` then count matches.
    public var grep: LogPattern?
    public var kept: KeptLogQuery?

    public init(
        stdout: Bool = true, stderr: Bool = true, follow: Bool = false, since: Timestamp? = nil,
        until: Timestamp? = nil, tail: Int? = nil
    ) {
        self.stdout = stdout
        self.stderr = stderr
        self.follow = follow
        self.since = since
        self.until = until
        self.tail = tail
    }
}

/// A line of a task's output, or a notice in its place (such as an unreachable node), which goes to stderr.
public struct LogLine: Hashable, Sendable {
    public enum Stream: Hashable, Sendable {
        case stdout
        case stderr
        case notice
    }

    public var task: TaskID
    public var node: NodeID?
    public var stream: Stream
    public var time: Timestamp
    /// Includes the newline if the task wrote one.
    public var text: [UInt8]
    /// `SERVICE.SLOT` or an image, if the managers do not know the task.
    public var keptName = ""

    public init(task: TaskID, node: NodeID?, stream: Stream, time: Timestamp, text: [UInt8]) {
        self.task = task
        self.node = node
        self.stream = stream
        self.time = time
        self.text = text
    }
}

/// Checks a service's spec against the cluster before it is proposed.
///
/// - Returns: warnings for the client.
/// - Throws: ``Failure`` with the status the client is to get; `invalidArgument` names the field.
public typealias ServiceCheck = @Sendable (_ spec: ServiceSpec, _ tables: ClusterTables) throws -> [String]
