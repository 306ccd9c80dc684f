public import Primitives

public enum VolumeTag: Sendable {}
public typealias VolumeID = Identifier<VolumeTag>

/// The cluster's record of a local volume that a slot runs on. It is stored before the first task starts, and outlives
/// services, stacks and nodes.
public struct StoredVolume: Hashable, Sendable {
    /// The protection that a service has asked for. It stays until that service asks for less, or another one for any.
    public struct Policy: Hashable, Sendable {
        /// The service's name.
        public var service: String
        public var stack = ""
        /// The ``VolumeDefinition/policyLabels`` of its mount. A standby copy of another mount needs none here.
        public var labels: [String: String] = [:]
        public var isSticky = false

        public init(service: String) { self.service = service }
    }

    public var id: VolumeID
    public var meta = Meta()
    /// The volume's name, identity and home, with the slot and target of its last user. It never has a choice.
    public var binding: VolumeBinding
    /// The name of that slot's service.
    public var service = ""
    /// The home's name, for messages after its removal.
    public var hostname = ""
    public var isAnonymous = false
    public var policy: Policy?
    /// The time of the latest backup that any home has reported.
    public var backedUpAt: Timestamp?
    /// A known database server has run on it.
    public var isOfDatabase = false
    /// The cluster was restored, and no node has reported the data since.
    public var isUnconfirmed = false
    /// The volumes of its name that users had restored or filled on other nodes while a task ran on this one.
    public var passedOver: [VolumeIdentity] = []
    /// Set for the record of a bind. Its name is the source's path, and it has no identity.
    public var folder: BoundFolder?

    public init(id: VolumeID, binding: VolumeBinding) { (self.id, self.binding) = (id, binding) }

    /// Not unique: each node may have a volume of this name.
    public var name: String { binding.volume }
}

extension StoredVolume: StructMessage {
    public static let blank = StoredVolume(id: VolumeID(value: 0), binding: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "meta", &meta)
        try coder.field(3, "binding", &binding)
        try coder.field(4, "service", &service)
        try coder.field(5, "hostname", &hostname)
        try coder.field(6, "is_anonymous", &isAnonymous)
        try coder.field(7, "policy", &policy)
        try coder.field(9, "is_of_database", &isOfDatabase)
        try coder.field(10, "is_unconfirmed", &isUnconfirmed)
        try coder.field(11, "backed_up_at", &backedUpAt)
        try coder.list(12, "passed_over", &passedOver)
        try coder.field(13, "folder", &folder)
    }
}

extension StoredVolume.Policy: StructMessage {
    public static let blank = StoredVolume.Policy(service: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service", &service)
        try coder.field(2, "stack", &stack)
        try coder.map(3, "labels", &labels)
        try coder.field(4, "is_sticky", &isSticky)
    }
}
