public import Primitives

/// The settings and the root of trust of the whole cluster; there is exactly one.
public struct Cluster: Hashable, Sendable {
    public var id: ClusterID
    public var meta: Meta
    public var spec: ClusterSpec
    public var authority: Authority
    public var tokens: JoinTokens
    /// Subnets of networks are allocated from these pools.
    public var addressPools: [IPv4Network]
    /// Prefix length of a subnet allocated from a pool.
    public var subnetPrefixLength: UInt8
    public var dataPathPort: UInt16
    /// Oldest first; maintained by the store.
    public var revocations: [Revocation]
    /// The key that encrypts the managers' keys (autolock); nil if a restarted manager needs no unlocking.
    public var unlockKey: UnlockKey?
    /// Identifies a branch of the cluster's history. Changes when a recovery makes one manager the only Raft member. If
    /// the other managers keep running, the two states diverge, and a manager must not obey the other branch.
    public var lineage: UInt64
    /// Registry accounts, one per registry, sorted by registry.
    public var logins: [RegistryLogin]
    /// Images pushed to the cluster itself, most recent last.
    public var images: [ClusterImage]
    /// Moves and standby copies of volumes, oldest first.
    public var transfers: [VolumeTransfer]
    /// Sorted by node and slot, then oldest first.
    public var leases: [WriterLease] = []
    /// Repositories for backups, sorted by name.
    public var repositories: [BackupRepository]
    public var awaited = AwaitedData()
    public var frontDoor = FrontDoor()
    /// Nil until the first invitation.
    public var userAuthority: UserAuthority?
    public var identityProvider: IdentityProvider?
    /// Oldest first. The list outlasts the provider's settings.
    public var blockedPeople: [BlockedPerson] = []
    public var notifications = Notifications()
    /// The ids of the advice that administrators have dismissed, oldest first.
    public var dismissedAdvice: [String] = []
    public var kit: RecoveryKit?
    public var recovery: KitRecovery?
    public var kitScope = KitScope()
    /// The latest restores of stacks, oldest first.
    public var stackRestores: [StackRestore] = []
    /// The latest ones, oldest first.
    public var unheardRemovals: [UnheardRemoval] = []
    public var imageUpdates = ImageUpdates()

    public init(
        id: ClusterID, meta: Meta = Meta(), spec: ClusterSpec = ClusterSpec(), authority: Authority = Authority(),
        tokens: JoinTokens = JoinTokens(), addressPools: [IPv4Network], subnetPrefixLength: UInt8 = 24,
        dataPathPort: UInt16 = 4789, revocations: [Revocation] = [], unlockKey: UnlockKey? = nil,
        lineage: UInt64 = 0, logins: [RegistryLogin] = [], images: [ClusterImage] = [],
        transfers: [VolumeTransfer] = [], repositories: [BackupRepository] = []
    ) {
        self.id = id
        self.meta = meta
        self.spec = spec
        self.authority = authority
        self.tokens = tokens
        self.addressPools = addressPools
        self.subnetPrefixLength = subnetPrefixLength
        self.dataPathPort = dataPathPort
        self.revocations = revocations
        self.unlockKey = unlockKey
        self.lineage = lineage
        self.logins = logins
        self.images = images
        self.transfers = transfers
        self.repositories = repositories
    }
}

extension Cluster: StructMessage {
    public static let blank = Cluster(id: ClusterID(value: 0), addressPools: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "spec", &spec)
        try coder.field(4, "authority", &authority)
        try coder.field(5, "tokens", &tokens)
        try coder.list(6, "address_pools", &addressPools)
        try coder.field(7, "subnet_prefix_length", &subnetPrefixLength)
        try coder.field(8, "data_path_port", &dataPathPort)
        try coder.list(9, "revocations", &revocations)
        var key = unlockKey?.bytes ?? []
        try coder.field(15, "unlock_key", &key)
        if coder.isReading {
            unlockKey = UnlockKey(bytes: key)
            guard unlockKey != nil || key.isEmpty else {
                throw MessageError("unlock_key", "\(key.count) bytes instead of \(UnlockKey.byteCount)")
            }
        }
        try coder.fixed(16, "lineage", &lineage)
        try coder.list(110, "logins", &logins)
        try coder.list(111, "images", &images)
        try coder.list(112, "transfers", &transfers)
        try coder.list(113, "repositories", &repositories)
        var door = frontDoor == .blank ? nil : frontDoor
        try coder.field(114, "front_door", &door)
        frontDoor = door ?? .blank
        try coder.list(130, "leases", &leases)
        var missing = awaited == .blank ? nil : awaited
        try coder.field(140, "awaited", &missing)
        awaited = missing ?? .blank
        try coder.field(150, "user_authority", &userAuthority)
        try coder.field(151, "identity_provider", &identityProvider)
        try coder.list(152, "blocked_people", &blockedPeople)
        var notified = notifications == .blank ? nil : notifications
        try coder.field(160, "notifications", &notified)
        notifications = notified ?? .blank
        try coder.list(170, "dismissed_advice", &dismissedAdvice)
        try coder.field(180, "kit", &kit)
        try coder.field(181, "recovery", &recovery)
        var scope = kitScope == .blank ? nil : kitScope
        try coder.field(182, "kit_scope", &scope)
        kitScope = scope ?? .blank
        try coder.list(200, "stack_restores", &stackRestores)
        try coder.list(201, "unheard_removals", &unheardRemovals)
        var updates = imageUpdates == .blank ? nil : imageUpdates
        try coder.field(210, "image_updates", &updates)
        imageUpdates = updates ?? .blank
    }
}

/// The key that only the operator has. Managers wrap their own keys with it, so that the data on a stolen disk is
/// unreadable.
public struct UnlockKey: Hashable, Sendable {
    public static let byteCount = 32

    public let bytes: [UInt8]

    /// Nil unless there are ``byteCount`` bytes.
    public init?(bytes: some Collection<UInt8>) {
        guard bytes.count == UnlockKey.byteCount else { return nil }
        self.bytes = Array(bytes)
    }

    public init(using random: inout some RandomNumberGenerator) {
        bytes = (0..<UnlockKey.byteCount).map { _ in UInt8.random(in: .min ... .max, using: &random) }
    }
}

/// An identity whose certificate is no longer accepted, although it has not expired.
public enum Revocation: Hashable, Sendable {
    /// A node that was removed.
    case node(NodeID)
    /// A raft id whose node was demoted, left or was removed.
    case member(UInt64)
}

extension Revocation: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .node(let id): coder.write(1, id)
        case .member(let id): coder.write(2, id)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Revocation? {
        switch number {
        case 1: .node(try coder.next("node"))
        case 2: .member(try coder.next("raft_id"))
        default: nil
        }
    }
}

public struct ClusterSpec: Hashable, Sendable {
    public var labels: [String: String]
    /// Number of terminated tasks kept per slot.
    public var taskHistoryLimit: UInt64
    public var heartbeatPeriod: Duration
    /// The allowed range. With a shorter period, slow nodes are marked down; with a longer one, a dead node goes
    /// unnoticed for hours.
    public static let heartbeatPeriods: ClosedRange<Duration> = .milliseconds(100) ... .seconds(3600)
    public var certificateValidity: Duration
    /// Counts the root rotations that users have requested.
    public var forceRotate: UInt64
    public var protections = Protections()

    public init(
        labels: [String: String] = [:], taskHistoryLimit: UInt64 = 5, heartbeatPeriod: Duration = .seconds(5),
        certificateValidity: Duration = .seconds(90 * 86_400), forceRotate: UInt64 = 0
    ) {
        self.labels = labels
        self.taskHistoryLimit = taskHistoryLimit
        self.heartbeatPeriod = heartbeatPeriod
        self.certificateValidity = certificateValidity
        self.forceRotate = forceRotate
    }
}

extension ClusterSpec: StructMessage {
    public static let blank = ClusterSpec()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        var stored = labels
        protections.store(in: &stored)
        try coder.map(1, "labels", &stored)
        if coder.isReading {
            protections = Protections(takenFrom: &stored)
            labels = stored
        }
        try coder.field(2, "task_history_limit", &taskHistoryLimit)
        try coder.field(3, "heartbeat_period", &heartbeatPeriod)
        try coder.field(4, "certificate_validity", &certificateValidity)
        try coder.field(10, "force_rotate", &forceRotate)
    }
}

/// The secrets with which a machine requests a worker or manager certificate.
public struct JoinTokens: Hashable, Sendable {
    public var workerSecret: String
    public var managerSecret: String

    public init(workerSecret: String = "", managerSecret: String = "") {
        self.workerSecret = workerSecret
        self.managerSecret = managerSecret
    }
}

extension JoinTokens: StructMessage {
    public static let blank = JoinTokens()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "worker_secret", &workerSecret)
        try coder.field(2, "manager_secret", &managerSecret)
    }
}
