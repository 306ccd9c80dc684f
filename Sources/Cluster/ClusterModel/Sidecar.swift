/// A service whose tasks run in the network namespaces of another service of its stack, the *owner*.
///
/// A sidecar is in the network `none` and names its owner in a container label. All clients keep both through an update,
/// and a sidecar that loses the label has no way out.
public enum Sidecar {
    /// The owner's full name.
    public static let ownerLabel = OwnLabel.networkOf.name
    /// `true` if each task starts only after its owner's task has passed its health check.
    public static let healthLabel = OwnLabel.networkOfHealthy.name
}

extension TaskSpec {
    /// The name of a ``Sidecar``'s owner; nil for other services.
    public var networkOwner: String? {
        guard networks.count == 1, networks[0].network == PredefinedNetwork.loopback.id else { return nil }
        return container.labels[Sidecar.ownerLabel]
    }

    public var awaitsHealthyOwner: Bool { container.labels[Sidecar.healthLabel] == "true" }
}

extension ClusterTask {
    /// The task whose network namespace a ``Sidecar``'s task joins, and with which it ends. Set by the scheduler.
    public var ownerTask: TaskID? { box.fields.ownerTask }
}
