public import ClusterModel
public import Primitives

/// The number of refreshes that a complete copy has reached.
///
/// A source stores each number with its data before any copy gets it. So a volume with the copy's identity and a lower
/// number has gone back in time, however old the mark is. Only the volume's node compares, because its reports lag.
public struct RefreshMark: Hashable, Sendable {
    public var volume: String
    public var identity: VolumeIdentity
    public var refreshes: UInt64

    public init(volume: String, identity: VolumeIdentity, refreshes: UInt64) {
        self.volume = volume
        self.identity = identity
        self.refreshes = refreshes
    }

    /// Nil unless the volume is a copy that has been counted.
    public init?(of volume: NodeVolume) {
        guard let copy = volume.copy, let data = volume.data, copy.refreshes > 0 || copy.revertedFrom > 0 else {
            return nil
        }
        self.init(volume: volume.name, identity: data.identity, refreshes: max(copy.refreshes, copy.revertedFrom))
    }

    /// A takeover, a restore and a user's choice change the identity, and so end all earlier marks.
    public func outdates(_ identity: VolumeIdentity, refreshes: UInt64) -> Bool {
        if isMutant("OLDER_SOURCE_ACCEPTED") { return false }
        return identity.relation(to: self.identity) == .same && refreshes < self.refreshes
    }
}

extension RefreshMark: StructMessage {
    public static let blank = RefreshMark(volume: "", identity: .blank, refreshes: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "volume", &volume)
        try coder.field(2, "identity", &identity)
        try coder.field(3, "refreshes", &refreshes)
    }
}

extension NodeVolume {
    /// The report as the leader stores it in place of the node's former one. See ``VolumeCopy/revertedFrom``.
    public func succeeding(_ former: NodeVolume?) -> NodeVolume {
        guard let copy, let data, let mark = former.flatMap(RefreshMark.init(of:)),
            mark.outdates(data.identity, refreshes: copy.refreshes)
        else { return self }
        if isMutant("OLDER_COPY_TAKES_OVER") { return self }
        var volume = self
        volume.copy?.revertedFrom = mark.refreshes
        return volume
    }
}

extension VolumeOrder {
    public var marks: [RefreshMark] {
        if case .transfer(let order) = self { order.marks } else { [] }
    }

    /// Marks change at every refresh, which is no reason to interrupt the work on an order.
    public var withoutMarks: VolumeOrder {
        guard case .transfer(var order) = self else { return self }
        order.marks = []
        return .transfer(order)
    }
}
