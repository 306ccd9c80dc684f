public import ClusterModel
public import Primitives

/// Announces that the calling node leaves the cluster. It is marked down at once, not after missed heartbeats, and is
/// removed from Raft.
public struct LeaveRequest: StructMessage {
    /// Shows that the caller is not a clone, which does not know the marks of the node's sessions. See
    /// ``Registration/mark``.
    public var mark: [UInt8]
    public var earlierMarks: [[UInt8]]
    /// Asks to also remove the node from the node list, because it was admitted but failed to join.
    public var takesBack: Bool

    public init(mark: [UInt8], earlierMarks: [[UInt8]], takesBack: Bool = false) {
        self.mark = mark
        self.earlierMarks = earlierMarks
        self.takesBack = takesBack
    }

    public static let blank = LeaveRequest(mark: [], earlierMarks: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "mark", &mark)
        try coder.list(2, "earlier_marks", &earlierMarks)
        try coder.field(3, "takes_back", &takesBack)
    }
}

public struct LeaveAnswer: StructMessage {
    /// Whether the node has left. The caller retries until it has, because a manager must leave Raft first.
    public var isGone: Bool
    /// Set if the caller must ask another manager: `HOST:PORT` of the leader, or empty if no leader is known.
    public var leader: String?
    /// Another machine with this node's identity is alive, so the node stays in the cluster.
    public var isCopy: Bool
    /// Together with ``isGone``: the node was also removed from the node list.
    public var isTakenBack: Bool

    public init(isGone: Bool = false, leader: String? = nil, isCopy: Bool = false, isTakenBack: Bool = false) {
        self.isGone = isGone
        self.leader = leader
        self.isCopy = isCopy
        self.isTakenBack = isTakenBack
    }

    public static let blank = LeaveAnswer()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "is_gone", &isGone)
        var notLeader = leader.map { ValueMessage($0) }
        try coder.field(2, "not_leader", &notLeader)
        leader = notLeader?.value
        try coder.field(3, "is_copy", &isCopy)
        try coder.field(4, "is_taken_back", &isTakenBack)
    }
}

/// Tells a node where it can fetch an image that it lacks.
public struct ImageLocation: StructMessage {
    /// A node that may have the image, and its `HOST:PORT`.
    public struct Holder: StructMessage {
        public var node: NodeID
        public var address: String
        /// For messages.
        public var hostname: String
        /// See ``NodeContact/privateAddress``.
        public var privateAddress: String

        public init(node: NodeID, address: String, hostname: String = "", privateAddress: String = "") {
            self.node = node
            self.address = address
            self.hostname = hostname
            self.privateAddress = privateAddress
        }

        public static let blank = Holder(node: NodeID(value: 0), address: "")

        public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "node", &node)
            try coder.field(2, "address", &address)
            try coder.field(3, "hostname", &hostname)
            try coder.field(4, "private_address", &privateAddress)
        }
    }

    /// The `sha256:…` digest that the name resolves to.
    public var digest: String
    /// Whether the repository was pushed to the cluster, so the image may not exist in any registry.
    public var isOfCluster: Bool
    public var holders: [Holder]
    /// The caller's services that have already run the image.
    public var services: [ServiceID] = []

    public init(digest: String, isOfCluster: Bool, holders: [Holder]) {
        self.digest = digest
        self.isOfCluster = isOfCluster
        self.holders = holders
    }

    public static let blank = ImageLocation(digest: "", isOfCluster: false, holders: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "digest", &digest)
        try coder.field(2, "is_of_cluster", &isOfCluster)
        try coder.list(3, "holders", &holders)
        try coder.list(4, "services", &services)
    }
}

/// Raft ids of the managers that the leader is in contact with, including its own.
public struct ActiveManagers: StructMessage {
    public var members: [UInt64]

    public init(members: [UInt64]) { self.members = members }

    public static let blank = ActiveManagers(members: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.packed(1, "members", &members)
    }
}

/// Requests a byte range of a manifest, configuration or layer of an image that the node has completely.
public struct BlobRequest: StructMessage {
    public var digest: String
    public var offset: Int64
    /// At most 4 MiB are sent. 0 only checks whether the blob exists.
    public var count: UInt32

    public init(digest: String, offset: Int64, count: UInt32) {
        self.digest = digest
        self.offset = offset
        self.count = count
    }

    public static let blank = BlobRequest(digest: "", offset: 0, count: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "digest", &digest)
        try coder.field(2, "offset", &offset)
        try coder.field(3, "count", &count)
    }
}
