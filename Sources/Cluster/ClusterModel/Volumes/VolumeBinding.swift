public import Primitives

/// The data that one mount of a slot runs on. The managers store it in the service, and copy it to the slot's tasks.
public struct VolumeBinding: Hashable, Sendable {
    /// Tells the node to make other data the volume before the task starts, unless the volume already continues the
    /// binding's identity. The node keeps a volume that has the name aside.
    public struct Choice: Hashable, Sendable {
        /// The node's volume, copy or aside volume that gets the binding's name and identity; empty for a new volume.
        public var source: String

        public init(source: String) { self.source = source }
    }

    /// Marks a binding that comes from a backup of the cluster. The slot may have run on other data since.
    public struct Restore: Hashable, Sendable {
        /// Tells one restore from another. It is never compared with a clock.
        public var time: Timestamp
        /// The other histories under the volume's name that the backup has. The slot had left them before.
        public var known: [VolumeIdentity]

        public init(time: Timestamp, known: [VolumeIdentity]) { (self.time, self.known) = (time, known) }
    }

    public enum Kind: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// Applies while the spec mounts a volume with the name, or at the target.
        case declared = 0
        /// Applies without a mount in the spec too: the volume is anonymous, or at a `VOLUME` of the image.
        case inherited = 1
        /// The anonymous volume of a service that seems to have been renamed. The slot waits for a user's choice.
        case proposed = 2
    }

    public var slot: UInt64
    /// The path in the container.
    public var target: String
    /// The volume's name, with placeholders expanded.
    public var volume: String
    /// A task starts only on a volume that continues it.
    public var identity: VolumeIdentity
    /// The node that last had the data.
    public var node: NodeID
    /// Set until the node reports the volume with this identity.
    public var choice: Choice?
    public var kind = Kind.declared
    /// Set until a task that the restored managers have placed runs, or a user replaces the data.
    public var restore: Restore?

    public init(
        slot: UInt64, target: String, volume: String, identity: VolumeIdentity, node: NodeID, choice: Choice? = nil
    ) {
        self.slot = slot
        self.target = target
        self.volume = volume
        self.identity = identity
        self.node = node
        self.choice = choice
    }
}

extension VolumeBinding: StructMessage {
    public static let blank = VolumeBinding(slot: 0, target: "", volume: "", identity: .blank, node: NodeID(value: 0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "slot", &slot)
        try coder.field(2, "target", &target)
        try coder.field(3, "volume", &volume)
        try coder.field(4, "identity", &identity)
        try coder.field(5, "node_id", &node)
        try coder.field(6, "choice", &choice)
        try coder.field(7, "kind", &kind)
        try coder.field(8, "restore", &restore)
    }
}

extension VolumeBinding.Restore: StructMessage {
    public static let blank = VolumeBinding.Restore(time: .zero, known: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "time", &time)
        try coder.list(2, "known", &known)
    }
}

extension VolumeBinding.Choice: StructMessage {
    public static let blank = VolumeBinding.Choice(source: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "source", &source)
    }
}
