public import Primitives

public enum LineageTag: Sendable {}
public typealias LineageID = Identifier<LineageTag>
/// A handover by a transfer has the transfer's id. Restores and users' choices get a random one.
public typealias HandoverID = TransferID

/// Identifies a volume's data independently of its name and node. It is stored beside the data, and moves, copies and
/// backups carry it.
public struct VolumeIdentity: Hashable, Sendable {
    public enum Relation: Hashable, Sendable {
        case same
        /// The other one was handed over from this one.
        case ancestor
        case descendant
        /// Both continue the same earlier data, or are too many handovers apart to tell. Only a user can choose.
        case branch
        case unrelated
    }

    /// Derived from the volume's first name and creation time, so that copies made by older versions have it too.
    public private(set) var lineage: LineageID
    /// The number of handovers since then.
    public private(set) var generation: UInt64 = 0
    /// The latest handovers, each the parent of the next.
    public private(set) var handovers: [HandoverID] = []

    public init(lineage: LineageID) { self.lineage = lineage }

    /// The identity of a copy, backup or aside volume once it becomes the volume. Repeating a handover changes nothing.
    public func after(_ handover: HandoverID) -> VolumeIdentity {
        if handovers.contains(handover) { return self }
        var next = self
        next.generation &+= 1
        next.handovers = Array((handovers + [handover]).suffix(ModelLimits.handoversPerVolume))
        return next
    }

    /// What this identity is to the other one.
    public func relation(to other: VolumeIdentity) -> Relation {
        guard lineage == other.lineage else { return .unrelated }
        if generation == other.generation { return handovers.last == other.handovers.last ? .same : .branch }
        let (older, newer) = generation < other.generation ? (self, other) : (other, self)
        guard older.handovers.last.map(newer.handovers.contains) ?? true else { return .branch }
        return generation < other.generation ? .ancestor : .descendant
    }

    /// Whether a task that ran on the other one may run on this one.
    public func continues(_ other: VolumeIdentity) -> Bool {
        let relation = relation(to: other)
        return relation == .same || relation == .descendant
    }
}

extension VolumeIdentity: StructMessage {
    public static let blank = VolumeIdentity(lineage: LineageID(value: 0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "lineage", &lineage)
        try coder.field(2, "generation", &generation)
        try coder.list(3, "handovers", &handovers)
    }
}
