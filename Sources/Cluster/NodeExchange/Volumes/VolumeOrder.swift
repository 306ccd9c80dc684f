public import ClusterModel
public import Primitives

/// An assignment about a node's volumes.
public enum VolumeOrder: Hashable, Sendable {
    case transfer(TransferOrder)
    case backup(BackupOrder)

    /// Unique among a node's orders.
    public var key: String {
        switch self {
        case .transfer(let order): "transfer/\(order.transfer.id)"
        case .backup(let order): "\(order.isOfKit ? "kit" : "backup")/\(order.volume)/\(order.service)"
        }
    }
}

extension VolumeOrder: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .transfer(let order): coder.write(1, order)
        case .backup(let order): coder.write(2, order)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: .transfer(try coder.next("transfer"))
        case 2: .backup(try coder.next("backup"))
        default: nil
        }
    }
}

/// A transfer as its source and its target get it.
public struct TransferOrder: Hashable, Sendable {
    public var transfer: VolumeTransfer
    /// The other node's host name; its id if it was removed.
    public var peerName: String
    /// `HOST:PORT` of the other node's listener; empty if unknown.
    public var peerAddress: String
    /// See ``NodeContact/privateAddress``.
    public var peerPrivateAddress = ""
    /// For the target of a standby copy: stand-ins for the tasks that would start there, with only their images and
    /// registry accounts.
    public var standIns: [ClusterTask] = []
    /// For the source: the counts that the target's copies have reached.
    public var marks: [RefreshMark] = []

    public init(transfer: VolumeTransfer, peerName: String, peerAddress: String) {
        self.transfer = transfer
        self.peerName = peerName
        self.peerAddress = peerAddress
    }

    /// - Parameter peer: the transfer's other node.
    public func contact(of peer: NodeID) -> NodeContact {
        NodeContact(node: peer, address: peerAddress, privateAddress: peerPrivateAddress)
    }
}

extension TransferOrder: StructMessage {
    public static let blank = TransferOrder(transfer: .blank, peerName: "", peerAddress: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "transfer", &transfer)
        try coder.field(2, "peer_name", &peerName)
        try coder.field(3, "peer_address", &peerAddress)
        try coder.field(4, "peer_private_address", &peerPrivateAddress)
        try coder.list(40, "stand_ins", &standIns)
        try coder.list(41, "marks", &marks)
    }
}

/// Tells a node to back up a volume or folder of its own. Only such nodes learn a repository's credentials.
public struct BackupOrder: Hashable, Sendable {
    /// With placeholders expanded. The path of a created bind begins with a slash.
    public var volume: String
    /// The service that mounts the volume. Its task runs ``BackupPolicy/before``.
    public var service: ServiceID
    /// The volume's labels for ``BackupPolicy``.
    public var labels: [String: String]
    public var repository: BackupRepository
    /// The id of the recovery kit that asks for the backup; empty if a service or a user does.
    public var kit = ""
    /// The folder is a confined service's, so no part of its path may be a symbolic link.
    public var isConfined = false

    public var isOfKit: Bool { !kit.isEmpty }
    public var isOfFolder: Bool { volume.hasPrefix("/") }
    /// See ``Cluster/incarnation``.
    public var incarnation: String

    public init(
        volume: String, service: ServiceID, labels: [String: String], repository: BackupRepository,
        incarnation: String = ""
    ) {
        self.incarnation = incarnation
        self.volume = volume
        self.service = service
        self.labels = labels
        self.repository = repository
        // A check is no reason to send the order again.
        self.repository.check = nil
    }
}

extension BackupOrder: StructMessage {
    public static let blank = BackupOrder(volume: "", service: ServiceID(value: 0), labels: [:], repository: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "volume", &volume)
        try coder.field(2, "service_id", &service)
        try coder.map(3, "labels", &labels)
        try coder.field(4, "repository", &repository)
        try coder.field(10, "kit", &kit)
        try coder.field(11, "is_confined", &isConfined)
        try coder.field(20, "incarnation", &incarnation)
    }
}
