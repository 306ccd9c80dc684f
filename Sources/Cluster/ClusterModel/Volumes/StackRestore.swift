public import Primitives

/// The return of a stack's volumes and folders to earlier data, which the leader carries out: for all of them or none.
public struct StackRestore: Hashable, Sendable {
    public enum Phase: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// Nodes put the backups next to the data, while the stack runs.
        case downloading
        case stopping
        /// Nodes rename the data, and give the downloads its names.
        case swapping
        /// Nodes take the swaps back after a failure.
        case reverting
        /// Nodes delete the downloads after a failure, while the stack runs.
        case discarding
        case done
        case failed
    }

    public struct Item: Hashable, Sendable {
        /// Has no snapshot in an undo.
        public var data = LostData()
        /// The volume or folder that gets the data's name.
        public var source = ""
        /// The name or path under which the replaced data is kept.
        public var aside = ""

        public init() {}
    }

    /// Counts the cluster's restores, from 1.
    public var number: UInt64 = 0
    public var stack = ""
    /// ``Cluster/lineage``. A cluster that comes from a backup does not continue the restores in it.
    public var lineage: UInt64 = 0
    public var items: [Item] = []
    public var phase = Phase.downloading
    /// The index of the phase's next item. While reverting, the number of items that are left.
    public var position: UInt32 = 0
    /// The time of the last step.
    public var since = Timestamp.zero
    public var fault = ""

    public init() {}

    public var isFinished: Bool { phase == .done || phase == .failed }
    public var holdsTasks: Bool { [.stopping, .swapping, .reverting].contains(phase) }
}

extension StackRestore: StructMessage {
    public static let blank = StackRestore()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "number", &number)
        try coder.field(2, "stack", &stack)
        try coder.fixed(3, "lineage", &lineage)
        try coder.list(4, "items", &items)
        try coder.field(5, "phase", &phase)
        try coder.field(6, "position", &position)
        try coder.field(7, "since", &since)
        try coder.field(8, "fault", &fault)
    }
}

extension StackRestore.Item: StructMessage {
    public static let blank = StackRestore.Item()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "data", &data)
        try coder.field(2, "source", &source)
        try coder.field(3, "aside", &aside)
    }
}

/// A node's part in a restore. All except `whole` belong to a ``StackRestore``, and change nothing when repeated.
public enum RestoreAction: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
    case whole, download, swap, revert, discard
}

extension Cluster {
    /// The unfinished restore of a stack. There is one at a time.
    public var openRestore: StackRestore? {
        stackRestores.last.flatMap { $0.isFinished || $0.lineage != lineage ? nil : $0 }
    }
}
