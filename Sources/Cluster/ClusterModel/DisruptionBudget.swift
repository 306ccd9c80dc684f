/// The limits of a drain's wait for ``ServiceSpec/disruptionBudget``.
public enum DrainDelay {
    /// How long a replica runs on while no absent one can return.
    public static let timeout = Duration.seconds(120)
    /// How long it runs on while an absent one is moving or starting.
    public static let startTimeout = Duration.seconds(600)
}

/// The services of a stack whose replicas are the members of one cluster, and share their disruption budget.
public enum MemberGroup {
    /// Its value is the group's name.
    public static let label = OwnLabel.quorum.name
}

extension ServiceSpec {
    /// The name of its ``MemberGroup``.
    public var memberGroup: String? { mode.kind == .replicated ? labels[MemberGroup.label] : nil }

    /// How many replicas may be away at a time through updates, drains and rebalances together. Nil if drains need not
    /// wait: the replicas have neither data of their own nor a ``MemberGroup``, or the parallelism has no limit.
    public var disruptionBudget: Int? {
        guard update.parallelism > 0 else { return nil }
        if memberGroup != nil { return Int(clamping: update.parallelism) }
        guard case .replicated(2...) = mode else { return nil }
        let hasSlotVolume = task.container.mounts.contains { mount in
            if case .volume(let name, _, _) = mount.source { Mount.isOfSlot(name) } else { false }
        }
        return isSticky || hasSlotVolume && labels[SlotHomes.label] == nil ? Int(clamping: update.parallelism) : nil
    }
}
