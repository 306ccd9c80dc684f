import Primitives

/// Controls what happens to a service's tasks when their node loses contact with the managers.
///
/// Configured with service labels, which every client passes through unchanged. The values are durations such as `5m`.
public enum Disconnect: String, Hashable, Sendable, CaseIterable {
    /// How long the managers wait for a node that is down before they replace its tasks.
    case replaceAfter = "replace-after"
    /// How long the tasks keep running on the disconnected node; by default until the managers are reachable again.
    case stopAfter = "stop-after"

    public static let labelPrefix = OwnLabel.disconnect.keyPrefix

    /// The full label name. Literals avoid building a string, because the label is looked up for every task of a node.
    public var label: String {
        switch self {
        case .replaceAfter: "swarm.disconnect.replace-after"
        case .stopAfter: "swarm.disconnect.stop-after"
        }
    }

    public func duration(in labels: [String: String]) -> Duration? {
        labels[label].flatMap { Duration(goNotation: $0) }
    }
}

extension ServiceSpec {
    /// The duration in the service's label; without one, the default for a service with a standby copy.
    public func disconnect(_ setting: Disconnect) -> Duration? {
        if let duration = setting.duration(in: labels) { return duration }
        guard standbyInterval != nil else { return nil }
        return setting == .stopAfter ? Standby.stopAfter : Standby.replaceAfter
    }

    /// The time without managers after which a node kills the tasks; nil unless they must end before they are replaced.
    public var killAfter: Duration? {
        guard let stop = disconnect(.stopAfter), let replace = disconnect(.replaceAfter), stop < replace else {
            return nil
        }
        return max(stop, replace - LeaseLimits.killTime)
    }
}
