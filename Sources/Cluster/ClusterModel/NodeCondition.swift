public import Primitives

/// A fault that a node has measured on itself, although it still sends heartbeats.
public struct NodeCondition: Hashable, Sendable {
    /// A name instead of an enum, so that managers store and show the kinds of newer nodes too.
    public struct Kind: Hashable, Comparable, Sendable, CustomStringConvertible {
        public var name: String

        public init(name: String) { self.name = name }

        /// The disk of the data folder is almost full.
        public static let disk = Kind(name: "disk")
        /// That disk has almost no free inodes.
        public static let inodes = Kind(name: "inodes")
        /// That disk takes no writes: it is read-only, reports errors, or hangs.
        public static let readOnly = Kind(name: "read-only")
        public static let memory = Kind(name: "memory")
        /// None of the probed peers answers through the overlay.
        public static let overlay = Kind(name: "overlay")
        /// The network process hangs, or has just been replaced for that reason.
        public static let networkProcess = Kind(name: "network-process")
        /// The front door's proxy hangs, or has just been replaced for that reason.
        public static let proxy = Kind(name: "proxy")
        /// The node's clock differs from the leader's.
        public static let clock = Kind(name: "clock")
        /// The machine lacks an address that the node advertises or listens on.
        public static let address = Kind(name: "address")
        /// The manager has a new address, and has not reached all workers since.
        public static let moved = Kind(name: "moved")
        /// Layers that were copied with the data folder could not be unpacked again.
        public static let images = Kind(name: "images")

        public static let known: [Kind] = [
            disk, inodes, readOnly, memory, overlay, networkProcess, proxy, clock, address, moved, images,
        ]

        public var description: String { name }

        public static func < (a: Kind, b: Kind) -> Bool { a.name.utf8.lexicographicallyPrecedes(b.name.utf8) }
    }

    public var kind: Kind
    /// When a leader first heard of it, by the leader's clock. Agents leave it zero.
    public var since: Timestamp
    /// What the node measured when the condition began, or lately for a disk. It is for people, and decides nothing.
    public var measured: String
    /// For ``Kind/overlay``: the peers that do not answer, sorted.
    public var silentPeers: [NodeID]
    /// Whether the network or the process answers again. The condition is still listed, in case the fault returns.
    public var isRecovering = false
    /// For ``Kind/disk`` and ``Kind/inodes``: the largest users that a command can remove, largest first.
    public var diskUsers: [DiskUser] = []

    public init(kind: Kind, since: Timestamp = .zero, measured: String = "", silentPeers: [NodeID] = []) {
        self.kind = kind
        self.since = since
        self.measured = measured
        self.silentPeers = silentPeers
    }
}

extension NodeCondition: StructMessage {
    public static let blank = NodeCondition(kind: Kind(name: ""))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "kind", &kind.name)
        try coder.field(2, "since", &since)
        try coder.field(3, "measured", &measured)
        try coder.list(4, "silent_peers", &silentPeers)
        try coder.field(5, "is_recovering", &isRecovering)
        try coder.list(6, "disk_users", &diskUsers)
    }
}

/// Files on a node's short disk: a running task's own, outside of volumes and binds, a volume, or data that was kept
/// aside.
public struct DiskUser: Hashable, Sendable {
    /// The most that one condition names.
    public static let limit = 5

    public var task: TaskID?
    /// The name of the task or of a volume, or the absolute path of a bind's former files.
    public var name: String
    /// Allocated bytes, so the holes of sparse files do not count.
    public var bytes: UInt64
    public var inodes: UInt64
    /// True for a volume that is not kept aside. No message may advise its removal.
    public var isLive: Bool

    public init(task: TaskID? = nil, name: String, bytes: UInt64, inodes: UInt64, isLive: Bool = false) {
        (self.task, self.name, self.bytes, self.inodes, self.isLive) = (task, name, bytes, inodes, isLive)
    }
}

extension DiskUser: StructMessage {
    public static let blank = DiskUser(name: "", bytes: 0, inodes: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "task", &task)
        try coder.field(2, "name", &name)
        try coder.field(3, "bytes", &bytes)
        try coder.field(4, "inodes", &inodes)
        try coder.field(5, "is_live", &isLive)
    }
}

extension Node {
    /// Sorted and unique by kind. Empty unless the node is ready, because its last report may be outdated.
    public var conditions: [NodeCondition] { status.state == .ready ? description?.conditions ?? [] : [] }

    public func has(_ kind: NodeCondition.Kind) -> Bool { conditions.contains { $0.kind == kind } }
}
