public import Primitives

public enum LinkLane: UInt8, FieldEnum, Hashable {
    case unspecified = 0
    /// All Raft messages except heartbeats, in order.
    case messages = 1
    /// Heartbeats have their own link, so that a large append never delays them.
    case heartbeats = 2
    /// Proposals for the leader and their results, in any order.
    case proposals = 3
    /// The caller announces its address and disconnects.
    case introduction = 4
}

/// The first frame that the caller sends on a link.
public struct LinkHello: StructMessage, Hashable {
    public var lane: LinkLane
    /// Raft id of the caller; 0 if it does not announce itself.
    public var member: UInt64
    /// The caller's current `HOST:PORT`.
    public var address: String

    public init(lane: LinkLane, member: UInt64 = 0, address: String = "") {
        self.lane = lane
        self.member = member
        self.address = address
    }

    public static let blank = LinkHello(lane: .unspecified)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "lane", &lane)
        try coder.field(2, "member", &member)
        try coder.field(3, "address", &address)
    }
}
