import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import Primitives
import SwarmClient

/// The autoscaling options of a service, which are stored in its labels.
struct AutoscaleOptions: ParsableArguments {
    @Option(help: "Minimum number of replicas (default: 1)", transform: FlagValue.absolute) var autoscaleMin: String?
    @Option(
        help: "Turn on autoscaling with this maximum number of replicas; needs a CPU, memory or request target",
        transform: FlagValue.absolute)
    var autoscaleMax: String?
    @Option(
        help: "Target for the average CPU use of a task: 70% of its limit or reservation, or CPUs such as 0.5",
        transform: FlagValue.absolute)
    var autoscaleCpu: String?
    @Option(
        help: "Target for the average memory use of a task: 80% of its limit or reservation, or a size such as 256M",
        transform: FlagValue.absolute)
    var autoscaleMemory: String?
    @Option(
        help: "Target for the requests to a task through the reverse proxy, such as 100/s",
        transform: FlagValue.absolute)
    var autoscaleRequests: String?
    @Option(help: "Time for which there must be too many replicas before some are removed (default: 5m)")
    var autoscaleDownAfter: String?

    /// Must be called before the replica count is evaluated. An empty value removes the setting.
    func apply(to spec: inout Docker.ServiceSpec) {
        let given: [(AutoscaleRule.Label, String?)] = [
            (.minimum, autoscaleMin), (.maximum, autoscaleMax), (.cpu, autoscaleCpu), (.memory, autoscaleMemory),
            (.requests, autoscaleRequests), (.downAfter, autoscaleDownAfter),
        ]
        for (label, value) in given { spec.setLabel(label.name, to: value) }
    }
}

extension Docker.AutoscaleStatus {
    /// `web: autoscaled from 2 to 4 replicas: its tasks use … (3 minutes ago)`; nil if the service was never
    /// autoscaled.
    func text(of service: String, now: Timestamp) -> String? {
        guard let message = Message, let changedAt = ChangedAt else { return nil }
        return "\(service): autoscaled \(message) (\(Humanize.ago(changedAt, now: now)))"
    }
}
