public import Primitives

/// A node's report about the data in a volume, copy or aside volume.
public struct VolumeData: Hashable, Sendable {
    public enum Origin: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        /// Created for a task, or used by one since.
        case task = 0
        /// Created by `volume create`, by a plain container or as a folder, and not used by a task yet.
        case user = 1
        /// Restored from a backup, and not used by a task yet.
        case restore = 2
    }

    /// A copy has its source's identity until it is handed over.
    public var identity: VolumeIdentity
    public var origin: Origin
    /// The volume has files other than those that an image filled it with.
    public var isWritten: Bool
    /// For an anonymous volume of a slot: its path in the container.
    public var target: String
    /// For an aside volume: its former name.
    public var asideOf: String
    /// A user's volume that a plain container has mounted, or whose files have not come to rest.
    public var isBeingFilled = false
    /// Set for an old copy: an aside volume that a transfer no longer needs. Its node deletes it from this time on.
    public var expiresAt: Timestamp?

    public init(
        identity: VolumeIdentity, origin: Origin = .task, isWritten: Bool = false, target: String = "",
        asideOf: String = ""
    ) {
        self.identity = identity
        self.origin = origin
        self.isWritten = isWritten
        self.target = target
        self.asideOf = asideOf
    }
}

extension VolumeData: StructMessage {
    public static let blank = VolumeData(identity: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "identity", &identity)
        try coder.field(2, "origin", &origin)
        try coder.field(3, "is_written", &isWritten)
        try coder.field(4, "target", &target)
        try coder.field(5, "aside_of", &asideOf)
        try coder.field(20, "is_being_filled", &isBeingFilled)
        try coder.field(21, "expires_at", &expiresAt)
        coder.isNew(if: expiresAt != nil)
    }
}
