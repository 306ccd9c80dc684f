public import ClusterModel
public import NodeExchange
public import Primitives

/// A message from the source of a transfer to its target: `begin`, then any number of rounds. A round is one or more
/// passes of `changes`, each closed by `endOfPass`, and a `commit`.
public enum CopyMessage: Hashable, Sendable {
    case begin(CopyStart)
    /// A batch of differences between directory trees.
    case changes([UInt8])
    case endOfPass
    /// The state that the copy has once the round is applied.
    case commit(VolumeCopy)
}

extension CopyMessage: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .begin(let start): coder.write(1, start)
        case .changes(let bytes): coder.write(2, bytes)
        case .endOfPass: coder.write(3, EmptyMessage())
        case .commit(let copy): coder.write(4, copy)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: return .begin(try coder.next("begin"))
        case 2: return .changes(try coder.next("changes"))
        case 3:
            let _: EmptyMessage = try coder.next("end_of_pass")
            return .endOfPass
        case 4: return .commit(try coder.next("commit"))
        default: return nil
        }
    }
}

/// Opens a session of a transfer.
public struct CopyStart: Hashable, Sendable {
    /// The record of a volume on the source.
    public struct Volume: Hashable, Sendable {
        public var name: String
        public var labels: [String: String]
        public var createdAt: Timestamp?
        /// See ``NodeVolume/usedBy``.
        public var usedBy: String
        public var identity: VolumeIdentity?
        /// See ``RefreshMark``.
        public var refreshes: UInt64?

        public init(
            name: String, labels: [String: String], createdAt: Timestamp?, usedBy: String,
            identity: VolumeIdentity? = nil, refreshes: UInt64? = nil
        ) {
            self.name = name
            self.labels = labels
            self.createdAt = createdAt
            self.usedBy = usedBy
            self.identity = identity
            self.refreshes = refreshes
        }
    }

    public var transfer: TransferID
    /// In the order of ``VolumeTransfer/volumes``.
    public var volumes: [Volume]
    /// The disk space that the volumes take on the source.
    public var bytes: UInt64
    /// The session's random key for the hashes of blocks.
    public var key: [UInt8]

    public init(transfer: TransferID, volumes: [Volume], bytes: UInt64, key: [UInt8]) {
        self.transfer = transfer
        self.volumes = volumes
        self.bytes = bytes
        self.key = key
    }
}

extension CopyStart: StructMessage {
    public static let blank = CopyStart(transfer: TransferID(value: 0), volumes: [], bytes: 0, key: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "transfer", &transfer)
        try coder.list(2, "volumes", &volumes)
        try coder.field(3, "bytes", &bytes)
        try coder.field(4, "key", &key)
    }
}

extension CopyStart.Volume: StructMessage {
    public static let blank = CopyStart.Volume(name: "", labels: [:], createdAt: nil, usedBy: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.map(2, "labels", &labels)
        try coder.field(3, "created_at", &createdAt)
        try coder.field(4, "used_by", &usedBy)
        try coder.field(5, "identity", &identity)
        try coder.field(6, "refreshes", &refreshes)
    }
}

/// A message from the target of a transfer to its source.
public enum CopyAnswer: Hashable, Sendable {
    /// A batch of the files that the copy has already.
    case inventory([UInt8])
    /// The copy's state, which is on the disk: after the inventory, and after each commit.
    case state(VolumeCopy)
    /// The only answer to a source whose count is lower than the copy's.
    case newer(RefreshMark)
}

extension CopyAnswer: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .inventory(let bytes): coder.write(1, bytes)
        case .state(let copy): coder.write(2, copy)
        case .newer(let mark): coder.write(3, mark)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: .inventory(try coder.next("inventory"))
        case 2: .state(try coder.next("state"))
        case 3: .newer(try coder.next("newer"))
        default: nil
        }
    }
}
