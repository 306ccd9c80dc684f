public import Primitives

/// Stops a service's tasks while the front door has no requests for them. The next request starts them again.
public enum Sleep {
    /// A service label: the time without requests after which the service sleeps.
    public static let label = OwnLabel.sleep.name

    /// - Returns: nil for a service without the label.
    /// - Throws: ``Failure`` `invalidArgument`, naming the label.
    public static func idleTime(in labels: [String: String]) throws(Failure) -> Duration? {
        guard let text = labels[label] else { return nil }
        guard let time = Duration(goNotation: text), ModelLimits.trafficTimes.contains(time) else {
            throw Failure(label: label, "\(text.debugDescription) is not a duration from 1s to 720h, such as 15m")
        }
        return time
    }
}

extension ServiceSpec {
    /// Nil if the service never sleeps. Ignores errors, because stored specs have been validated.
    public var sleepsAfter: Duration? { hasRoutes ? try? Sleep.idleTime(in: labels) : nil }
}

extension Service {
    public var isAsleep: Bool { asleepSince != nil }

    /// The mode of its spec, but without replicas while it sleeps.
    public var wantedMode: ServiceMode { isAsleep ? .replicated(0) : spec.mode }
}
