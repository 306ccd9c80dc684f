import ClusterModel
import ClusterState
import LoopCore
import Primitives

extension ServiceValidation {
    /// Unchanged labels are accepted, since older versions stored them unchecked.
    static func checkAutoscaling(
        _ spec: ServiceSpec, _ former: ServiceSpec?, _ tables: ClusterTables
    ) throws(Failure) {
        let rule: AutoscaleRule
        do throws(AutoscaleRule.Fault) {
            guard let found = try AutoscaleRule(labels: spec.labels, task: spec.task) else { return }
            rule = found
        } catch {
            if let former, former.autoscaling == nil, former.autoscaleLabels == spec.autoscaleLabels { return }
            throw refuse(
                "the label\(error.label.map { " \($0.name)" } ?? "s \(AutoscaleRule.labelPrefix)…"): \(error.text)")
        }
        guard case .replicated(let count) = spec.mode else {
            if former?.autoscaleLabels == spec.autoscaleLabels { return }
            throw refuse(
                "the labels \(AutoscaleRule.labelPrefix)… have no effect on a service of the mode \(spec.mode.kind.rawValue)"
            )
        }
        try checkBounds(spec, rule, tables)
        if rule.requests != nil, !spec.hasRoutes { throw needsRoute(AutoscaleRule.Label.requests.name) }
        // If only the bounds changed, the autoscaler moves the replica count into them.
        if count > 0, !rule.replicas.contains(count), count != former?.replicas {
            throw refuse(
                "service \"\(spec.name)\" autoscales: it has \(rule.replicas.lowerBound) to \(rule.replicas.upperBound) replicas, or 0 "
                    + "while it is stopped, not \(count)")
        }
    }

    private static func checkBounds(
        _ spec: ServiceSpec, _ rule: AutoscaleRule, _ tables: ClusterTables
    ) throws(Failure) {
        let limit = spec.isSticky ? ModelLimits.homesPerService : OrchestrationLimits.replicasPerService
        if rule.replicas.upperBound > limit {
            throw refuse(
                "the label \(AutoscaleRule.Label.maximum.name): \(rule.replicas.upperBound) replicas are above the limit of \(limit)"
            )
        }
        // Catches `70` meant as a percentage.
        let largest = tables.nodes.sorted.compactMap { $0.description?.resources.nanoCPUs }.max() ?? 0
        if let target = rule.nanoCPUs, largest > 0, target > largest {
            throw refuse(
                "the label \(AutoscaleRule.Label.cpu.name): no node has \(target / 1_000_000_000) processors for a task; a percentage "
                    + "ends with %, as 70%")
        }
    }
}

extension ServiceSpec {
    fileprivate var autoscaleLabels: [String: String] {
        labels.filter { $0.key.hasPrefix(AutoscaleRule.labelPrefix) }
    }

    fileprivate var replicas: UInt64? {
        if case .replicated(let count) = mode { count } else { nil }
    }
}
