public import Primitives

/// A volume on a node that a future task may use.
public struct NodeVolume: Hashable, Sendable {
    public var name: String
    /// When a container last started or stopped using the volume.
    public var usedAt: Timestamp
    /// The last task that used it, as `SERVICE.SLOT`; empty if unknown.
    public var usedBy: String
    /// The volume has a driver or options instead of being a local directory, so other nodes may see the same data.
    public var isMounted: Bool
    /// The service whose tasks must not write to the volume concurrently: it is an anonymous volume passed from task to
    /// task, or the image keeps its data in it.
    public var service: ServiceID?

    public init(
        name: String, usedAt: Timestamp, usedBy: String = "", isMounted: Bool = false, service: ServiceID? = nil
    ) {
        self.name = name
        self.usedAt = usedAt
        self.usedBy = usedBy
        self.isMounted = isMounted
        self.service = service
    }
}

extension NodeVolume: StructMessage {
    public static let blank = NodeVolume(name: "", usedAt: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "used_at", &usedAt)
        try coder.field(3, "used_by", &usedBy)
        try coder.field(4, "is_mounted", &isMounted)
        try coder.field(5, "service_id", &service)
    }
}

extension [NodeVolume] {
    /// Truncates the list to the per-node limit, preferring volumes of services and then the most recently used. The
    /// result is sorted by name.
    public var bounded: [NodeVolume] {
        var volumes = self
        if count > ModelLimits.volumesPerNode {
            volumes.sort {
                $0.usedBy.isEmpty == $1.usedBy.isEmpty
                    ? ($1.usedAt, $0.name) < ($0.usedAt, $1.name) : $1.usedBy.isEmpty
            }
            volumes.removeLast(count - ModelLimits.volumesPerNode)
        }
        return volumes.sorted { $0.name < $1.name }
    }
}
