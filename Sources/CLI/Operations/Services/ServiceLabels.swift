import ClusterModel
package import DockerSchema
package import Primitives
import SwarmClient

extension Docker.ServiceSpec {
    /// - Parameter value: an option's value: nil keeps the label, and an empty one removes it.
    package mutating func setLabel(_ name: String, to value: String?) {
        guard let value else { return }
        var labels = Labels ?? [:]
        labels[name] = value.isEmpty ? nil : value
        Labels = labels
    }

    package var isAutoscaled: Bool { Labels?[AutoscaleRule.Label.maximum.name] != nil }

    package mutating func stopAutoscaling() {
        Labels = Labels?.filter { !$0.key.hasPrefix(AutoscaleRule.labelPrefix) }
    }
}

extension Docker.Service {
    /// Nil unless its stack is stopped.
    package var stopNote: String? { isStopped ? Spec.Labels?[ClusterTask.stackLabel].map(Self.note(onStopped:)) : nil }

    /// Explains why a sleeping or stopped service has no running tasks; nil for other services.
    package func sleepNote(now: Timestamp) -> String? {
        if let stopNote { return stopNote }
        return AsleepSince.map {
            "\(Spec.Name ?? ID): fell asleep \(Humanize.ago($0, now: now).lowercasedFirst); the next request wakes it"
        }
    }
}
