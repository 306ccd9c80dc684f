public import ClusterModel
public import Primitives

/// A machine's request to join the cluster and get a certificate.
///
/// The connection's self-signed certificate carries the key to certify: the handshake has proven that the joiner holds
/// it. A returning member presents its existing certificate, which may have expired, and keeps its id.
public struct AdmissionRequest: StructMessage {
    /// The secret of the join token; determines the role.
    public var tokenSecret: String
    /// Boxed, because the compiler (6.3.1) corrupts the stack when a struct with many fields is an argument of an async
    /// function.
    public var machine: Shared<NodeDescription>?
    /// `HOST:PORT` of the joiner's own listener.
    public var advertisedAddress: String
    /// Set by a returning manager that has lost its log.
    public var hasLostLog: Bool
    /// Applies to new members only.
    public var availability: NodeAvailability
    public var labels: [String: String]

    public init(
        tokenSecret: String, machine: Shared<NodeDescription>?, advertisedAddress: String, hasLostLog: Bool = false,
        availability: NodeAvailability = .active, labels: [String: String] = [:]
    ) {
        self.tokenSecret = tokenSecret
        self.machine = machine
        self.advertisedAddress = advertisedAddress
        self.hasLostLog = hasLostLog
        self.availability = availability
        self.labels = labels
    }

    public static let blank = AdmissionRequest(tokenSecret: "", machine: nil, advertisedAddress: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "token_secret", &tokenSecret)
        try coder.field(2, "machine", &machine)
        try coder.field(3, "advertised_address", &advertisedAddress)
        try coder.field(4, "has_lost_log", &hasLostLog)
        try coder.field(5, "availability", &availability)
        try coder.map(50, "labels", &labels)
    }
}

/// A member's request for a new certificate. Its current certificate identifies it, and the cluster state determines
/// the role. The key stays the same.
public struct RenewalRequest: StructMessage {
    /// `HOST:PORT` of the node's own listener.
    public var advertisedAddress: String
    /// See ``Registration/lineage``.
    public var lineage: UInt64?

    public init(advertisedAddress: String, lineage: UInt64? = nil) {
        self.advertisedAddress = advertisedAddress
        self.lineage = lineage
    }

    public static let blank = RenewalRequest(advertisedAddress: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "advertised_address", &advertisedAddress)
        try coder.fixed(2, "lineage", &lineage)
    }
}

/// The leader's question whether another manager reaches a node that is to be promoted.
public struct AddressTest: StructMessage {
    public var node: NodeID
    /// The `HOST:PORT` that the node advertises.
    public var address: String

    public init(node: NodeID, address: String) {
        self.node = node
        self.address = address
    }

    public static let blank = AddressTest(node: NodeID(value: 0), address: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "node", &node)
        try coder.field(2, "address", &address)
    }
}

/// A manager's new `HOST:PORT`, and its earlier ones.
public struct ManagerMove: StructMessage {
    public var address: String
    public var former: [String]

    public init(address: String, former: [String]) { (self.address, self.former) = (address, former) }

    public static let blank = ManagerMove(address: "", former: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "address", &address)
        try coder.list(2, "former", &former)
    }
}

/// The credentials and settings that an admitted node needs.
public struct Admission: StructMessage {
    /// PEM.
    public var certificate: String
    /// PEM: the roots, and the intermediates that chain an earlier root to a newer one.
    public var rootCertificates: [String]
    public var managers: [ManagerStatus]
    /// 0 for a worker.
    public var raftID: UInt64
    public var dataPathPort: UInt16

    public init(
        certificate: String, rootCertificates: [String], managers: [ManagerStatus] = [], raftID: UInt64 = 0,
        dataPathPort: UInt16 = 0
    ) {
        self.certificate = certificate
        self.rootCertificates = rootCertificates
        self.managers = managers
        self.raftID = raftID
        self.dataPathPort = dataPathPort
    }

    public static let blank = Admission(certificate: "", rootCertificates: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "certificate", &certificate)
        try coder.list(2, "root_certificates", &rootCertificates)
        try coder.list(3, "managers", &managers)
        try coder.field(4, "raft_id", &raftID)
        try coder.field(5, "data_path_port", &dataPathPort)
        // For 0.9.0: without this field, a joining node warns that its labels were ignored.
        var gaveLabels = true
        try coder.field(50, "gave_labels", &gaveLabels)
    }
}

/// The response to an ``AdmissionRequest`` or a ``RenewalRequest``.
public enum AdmissionAnswer: ChoiceMessage {
    case admission(Admission)
    /// `HOST:PORT` of the leader; empty while none is known.
    case notLeader(leader: String)

    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .admission(let admission): coder.write(1, admission)
        case .notLeader(let leader): coder.write(2, ValueMessage(leader))
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: return .admission(try coder.next("admission"))
        case 2:
            let leader: ValueMessage<String> = try coder.next("not_leader")
            return .notLeader(leader: leader.value)
        default: return nil
        }
    }
}
