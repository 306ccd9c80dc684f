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
    /// Set if this is not a volume of the node, but the copy of another node's.
    public var copy: VolumeCopy?
    /// Why the node cannot send the volume to another one; empty if nothing is wrong.
    public var transferFault: String
    /// Nil if the node has never backed it up and has no order to.
    public var backup: BackupStatus?
    /// Nil if the volume is mounted, if a copy's source has sent no identity, and in reports from before 0.5.0.
    public var data: VolumeData?
    /// Set while the node has an order to send the volume.
    public var sender: SenderStatus?
    /// Set while the refreshes of its standby copy freeze its containers for long.
    public var freezeCost: FreezeCost?
    /// Set for a standby copy only.
    public var missingImage: MissingImage?
    /// The stack in the volume's labels; empty if there is none.
    public var stack = ""

    public init(
        name: String, usedAt: Timestamp, usedBy: String = "", isMounted: Bool = false, service: ServiceID? = nil,
        copy: VolumeCopy? = nil, transferFault: String = "", backup: BackupStatus? = nil, data: VolumeData? = nil
    ) {
        self.name = name
        self.usedAt = usedAt
        self.usedBy = usedBy
        self.isMounted = isMounted
        self.service = service
        self.copy = copy
        self.transferFault = transferFault
        self.backup = backup
        self.data = data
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
        try coder.field(6, "copy", &copy)
        try coder.field(7, "transfer_fault", &transferFault)
        try coder.field(8, "backup", &backup)
        try coder.field(9, "data", &data)
        try coder.field(20, "sender", &sender)
        try coder.field(21, "freeze_cost", &freezeCost)
        try coder.field(40, "missing_image", &missingImage)
        try coder.field(41, "stack", &stack)
    }
}

extension [NodeVolume] {
    /// Truncates the list to the per-node limit, preferring volumes of services and then the most recently used. The
    /// result is sorted by name, and its faults are truncated too.
    public var bounded: [NodeVolume] {
        var volumes = self
        if count > ModelLimits.volumesPerNode {
            volumes.sort {
                $0.usedBy.isEmpty == $1.usedBy.isEmpty
                    ? ($1.usedAt, $0.name) < ($0.usedAt, $1.name) : $1.usedBy.isEmpty
            }
            volumes.removeLast(count - ModelLimits.volumesPerNode)
        }
        for index in volumes.indices {
            volumes[index].transferFault = volumes[index].transferFault.cut(to: ModelLimits.volumeFaultBytes)
            let fault = volumes[index].backup?.quotingFault ?? QuotingText("")
            volumes[index].backup?.quotingFault = fault.cut(to: ModelLimits.volumeFaultBytes)
            let keepFault = volumes[index].backup?.keepFault ?? ""
            volumes[index].backup?.keepFault = keepFault.cut(to: ModelLimits.volumeFaultBytes)
        }
        return volumes.sorted { $0.name < $1.name }
    }
}

extension [NodeVolume] {
    /// Uses binary search: a node's volumes are sorted by name.
    public func named(_ name: String) -> NodeVolume? {
        var range = indices
        while let middle = range.isEmpty ? nil : range.lowerBound + range.count / 2 {
            if self[middle].name == name { return self[middle] }
            range = self[middle].name < name ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        return nil
    }
}

extension String {
    /// The text with at most this many bytes, for what a node reports.
    public func cut(to bytes: Int) -> String {
        if utf8.count <= bytes { return self }
        // A character split by the cut becomes U+FFFD.
        return String(decoding: utf8.prefix(bytes - 3), as: UTF8.self) + "…"
    }
}

extension NodeDescription {
    /// Stores the node's report of its volumes, with the old copies apart from the others.
    public mutating func setVolumes(_ reported: [NodeVolume]?) {
        volumes = reported?.filter { $0.data?.expiresAt == nil }
        oldCopies = reported?.filter { $0.data?.expiresAt != nil } ?? []
    }
}
