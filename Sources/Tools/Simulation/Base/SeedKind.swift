/// What a run is about.
public enum SeedKind: String, Sendable {
    case managers, services, volumes, badDay, takeovers, waitingReplicas, closedPorts, sickNodes, replicas, mounts
    case deployments, quorums, sidecars, folders
}

extension SimulationOptions {
    /// Whether clients run commands in new containers of services.
    var hasCommands: Bool { seed % 24 == 2 && kind == .services && !hasSchedules }

    public var kind: SeedKind {
        if deployments > 0 { return .deployments }
        if quorumOperations > 0 { return .quorums }
        if hasFolders { return .folders }
        if hasReplicas { return .replicas }
        if mountPercent > 0 { return .mounts }
        if isBadDay { return .badDay }
        if isOfTakeovers { return .takeovers }
        if volumeOperations > 0 { return .volumes }
        if limitsReplicas { return .waitingReplicas }
        if listenerOperations > 0 { return .closedPorts }
        if sidecarOperations > 0 { return .sidecars }
        if ailments > 0 { return .sickNodes }
        return workers > 0 ? .services : .managers
    }
}
