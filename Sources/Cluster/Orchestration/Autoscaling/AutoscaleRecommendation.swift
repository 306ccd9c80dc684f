import ClusterModel
import LoopCore

/// The recommended number of replicas for a service's current resource usage.
struct AutoscaleRecommendation: Hashable, Sendable {
    /// The resource usage of one slot.
    struct Use: Hashable, Sendable {
        var nanoCPUs: Int64
        var memoryBytes: Int64
    }

    var replicas: UInt64
    /// The explanation shown to users.
    var reason: String

    init(replicas: UInt64, reason: String) {
        self.replicas = replicas
        self.reason = reason
    }

    /// - Parameters:
    ///   - current: the service's replicas.
    ///   - used: the usage of the slots that have reported it.
    ///   - requests: the service's requests a second, and whether all entry nodes have reported theirs.
    /// - Returns: nil if the rule has no target.
    init?(_ rule: AutoscaleRule, current: UInt64, used: [Use], requests: (rate: Double, isComplete: Bool)? = nil) {
        var wishes: [AutoscaleRecommendation] = []
        if let target = rule.requests, let (rate, isComplete) = requests {
            let replicas = Self.replicas(for: rate / Double(target), current, unknown: isComplete ? 0 : Double(current))
            let each = Int64(min(rate / Double(current), 1e9).rounded())
            wishes.append(
                AutoscaleRecommendation(
                    replicas: replicas, reason: "its tasks get \(each) requests a second each, the target is \(target)")
            )
        }
        if let target = rule.nanoCPUs {
            wishes.append(AutoscaleRecommendation(target, used.map(\.nanoCPUs), current, Self.processors))
        }
        if let target = rule.memoryBytes {
            wishes.append(AutoscaleRecommendation(target, used.map(\.memoryBytes), current, Self.memory))
        }
        guard let most = wishes.max(by: { $0.replicas < $1.replicas }) else { return nil }
        self = most
    }

    /// The recommendation for one resource.
    private init(_ target: Int64, _ used: [Int64], _ current: UInt64, _ text: (Double) -> String) {
        let sum = used.reduce(0.0) { $0 + Double(max(0, $1)) }
        // The number of tasks that the total usage needs if each uses the target amount.
        let needed = sum / Double(target)
        // Tasks without a report have just started, or their node is unreachable. They count as idle when scaling up
        // and as busy when scaling down.
        let unknown = Double(current) - Double(min(current, UInt64(used.count)))
        replicas = Self.replicas(for: needed, current, unknown: unknown)
        reason = "its tasks use \(text(sum / Double(max(1, used.count)))) each, the target is \(text(Double(target)))"
    }

    private static func replicas(for needed: Double, _ current: UInt64, unknown: Double) -> UInt64 {
        if needed > Double(current) * (1 + AutoscaleRule.tolerance) { return whole(needed) }
        return needed + unknown < Double(current) * (1 - AutoscaleRule.tolerance) ? whole(needed + unknown) : current
    }

    private static func whole(_ tasks: Double) -> UInt64 {
        UInt64(min(tasks.rounded(.up), Double(OrchestrationLimits.replicasPerService)))
    }

    /// `0.45 processors`.
    private static func processors(_ billionths: Double) -> String {
        let hundredths = Int64((billionths / 1e7).rounded())
        let fraction = hundredths % 100
        return "\(hundredths / 100).\(fraction < 10 ? "0" : "")\(fraction) processors"
    }

    private static func memory(_ bytes: Double) -> String { "\(Int64((bytes / 1_048_576).rounded())) MiB" }

    /// Limits one scaling step: up to twice as many or four more, down to half. This bounds the harm of a wrong
    /// measurement.
    static func step(from current: UInt64, toward wanted: UInt64) -> UInt64 {
        if wanted > current { return min(wanted, max(current * 2, current + OrchestrationLimits.autoscaleStep)) }
        return max(wanted, (current + 1) / 2)
    }
}
