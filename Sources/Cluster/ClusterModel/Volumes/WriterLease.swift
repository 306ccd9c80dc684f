public import Primitives

public enum LeaseTag: Sendable {}
public typealias LeaseID = Identifier<LeaseTag>

/// A node's permission to run the tasks of a slot whose volumes have a standby copy.
///
/// The leader and the grantor each renew it. The node kills the tasks `duration` after it sent the last request that
/// either of them granted. The terms never change and the phase only advances: anything else takes a new lease.
public struct WriterLease: Hashable, Sendable {
    public enum Phase: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        case granted = 0
        /// The leader renews it no more, nor does the grantor once it knows.
        case revoked = 1
        /// The last renewals of both have run out.
        case ended = 2
    }

    public var id: LeaseID
    public var node: NodeID
    public var slot: VolumeTransfer.Slot
    /// Sorted.
    public var volumes: [String]
    /// The node of a standby copy; nil if only the leader renews.
    public var grantor: NodeID?
    public var duration: Duration
    public var phase = Phase.granted
    /// The node has stored this lease in place of the slot's earlier ones, and enforces it.
    public var isAcknowledged = false

    public init(
        id: LeaseID, node: NodeID, slot: VolumeTransfer.Slot, volumes: [String], grantor: NodeID?, duration: Duration
    ) {
        self.id = id
        self.node = node
        self.slot = slot
        self.volumes = volumes
        self.grantor = grantor
        self.duration = duration
    }

    /// The time after a renewal at which the tasks are certainly dead. Clock rates may differ by 1 %.
    public var expiry: Duration { duration + duration / 100 + LeaseLimits.killTime }
}

extension Cluster {
    /// Forgets which leases are enforced or have ended. For a restored state: nodes may have had later ones since.
    public mutating func reopenLeases() {
        for index in leases.indices {
            leases[index].isAcknowledged = false
            if leases[index].phase == .ended { leases[index].phase = .revoked }
        }
    }
}

public enum LeaseLimits {
    /// The duration of a lease with a grantor.
    public static let duration = Duration.seconds(17)
    /// The duration of a lease that nobody can renew while a manager reboots.
    public static let rebootDuration = Duration.seconds(600)
    /// How long a manager that shuts down waits until the nodes have such leases.
    public static let farewellTimeout = Duration.seconds(10)
    /// The time that a node has for killing the tasks of an expired lease.
    public static let killTime = Duration.milliseconds(1_500)
    public static let renewalInterval = Duration.seconds(1)
    public static let requestTimeout = Duration.seconds(3)
    /// A node counts as silent after this time without a request.
    public static let silence = Duration.seconds(8)
    /// How long a down node keeps a lease that it still renews, if a copy is to take over.
    public static let restartTime = Duration.seconds(18)
    /// The least time between `stop-after` and the end of a lease without a grantor, for an orderly stop.
    public static let stopTime = Duration.seconds(10)
    /// The leader's shortest interval between two reviews of all leases.
    public static let reviewInterval = Duration.milliseconds(200)
}

extension WriterLease: StructMessage {
    public static let blank = WriterLease(
        id: LeaseID(value: 0), node: NodeID(value: 0), slot: .blank, volumes: [], grantor: nil, duration: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "node", &node)
        try coder.field(3, "slot", &slot)
        try coder.list(4, "volumes", &volumes)
        try coder.field(5, "grantor", &grantor)
        try coder.field(6, "duration", &duration)
        try coder.field(7, "phase", &phase)
        try coder.field(8, "is_acknowledged", &isAcknowledged)
    }
}

/// A node's request to the leader, which renews all of its granted leases.
public struct LeaseRequest: StructMessage, Hashable {
    /// The leases that the node has stored and enforces.
    public var held: [LeaseID]
    /// Revoked leases whose last renewal by this grantor has run out.
    public var ended: [LeaseID]
    /// The leases whose containers have ended while swarmd is away, so that nothing restarts them.
    public var idle: [LeaseID]

    public init(held: [LeaseID] = [], ended: [LeaseID] = [], idle: [LeaseID] = []) {
        self.held = held
        self.ended = ended
        self.idle = idle
    }

    public static let blank = LeaseRequest()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "held", &held)
        try coder.list(2, "ended", &ended)
        try coder.list(3, "idle", &idle)
    }
}

/// A lease as its node and its grantor get it.
public struct LeaseOrder: StructMessage, Hashable {
    public var lease: WriterLease
    /// `HOST:PORT` of the grantor's listener; empty if there is none.
    public var grantorAddress: String
    /// See ``NodeContact/privateAddress``.
    public var grantorPrivateAddress: String
    /// `HOST:PORT` of the lease's node, if that is a worker and the grantor is behind NAT; otherwise empty.
    public var holderAddress = ""

    public init(lease: WriterLease, grantorAddress: String = "", grantorPrivateAddress: String = "") {
        self.lease = lease
        self.grantorAddress = grantorAddress
        self.grantorPrivateAddress = grantorPrivateAddress
    }

    public var grantor: NodeContact? {
        lease.grantor.map { NodeContact(node: $0, address: grantorAddress, privateAddress: grantorPrivateAddress) }
    }

    public static let blank = LeaseOrder(lease: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "lease", &lease)
        try coder.field(2, "grantor_address", &grantorAddress)
        try coder.field(3, "grantor_private_address", &grantorPrivateAddress)
        try coder.field(4, "holder_address", &holderAddress)
    }
}
