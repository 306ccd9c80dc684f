import Primitives

extension VolumeIdentity {
    private static let reversion = HandoverID(value: 0x7265_7665_7274_6564)

    /// The identity that a node reports for a volume that a ``RefreshMark`` outdates. Its lineage is another one, so that
    /// no task starts on it and no copy gives way to it.
    public var reverted: VolumeIdentity {
        VolumeIdentity(lineage: LineageID(value: lineage.value &+ (handovers.last?.value ?? 0) &+ 3))
            .after(Self.reversion)
    }

    /// False again once a user has chosen the data.
    public var isReverted: Bool { handovers.last == Self.reversion }

    /// The identity of the volume once a user has put earlier data in its place. The handover is derived, so that other
    /// nodes can tell it from one that keeps all writes.
    public var putBack: VolumeIdentity { after(putBackMark) }

    /// Whether this descendant lacks writes of the other one, because a user has put earlier data back.
    public func discards(_ other: VolumeIdentity) -> Bool { handovers.contains(other.putBackMark) }

    private var putBackMark: HandoverID { HandoverID(value: lineage.value &+ (handovers.last?.value ?? 0) &+ 4) }
}

extension NodeVolume {
    public var isReverted: Bool { data?.identity.isReverted == true }
}
