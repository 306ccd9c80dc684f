import ClusterModel
import LoopCore
import NodeExchange
import Primitives

/// A leader's figures of one version's canary tasks and of the old tasks beside them. A new leader begins again.
struct CanaryTrial: Hashable, Sendable {
    enum Verdict: Hashable, Sendable {
        case undecided
        case promote
        case takeBack(String)
    }

    /// The `taskVersion` on trial.
    let version: UInt64
    /// Set once a canary task has served. Requests count from then on.
    var since: Timestamp?
    /// Whether all entry nodes report. Otherwise a lack of errors proves nothing, and the trial's time begins anew.
    var isObserved = false
    /// When the update's status last got the ``figures``.
    var shownAt = Timestamp.zero
    private var stable = RequestCounts.blank
    private var canary = RequestCounts.blank
    /// Whether any task has had a request, finished or not.
    private var isInUse = false

    init(version: UInt64) { self.version = version }

    mutating func take(_ traffic: ServiceTraffic) {
        guard since != nil else { return }
        stable.add(traffic.stable)
        canary.add(traffic.canary)
        isInUse = isInUse || traffic.open > 0 || stable.requests > 0
    }

    /// Errors end the trial at once. Response times count only at its end, since new tasks are slow at first. The
    /// trial outlasts its time until the canary's answers are within the allowance, unless the service is idle.
    func verdict(_ rule: CanaryRule, now: Timestamp) -> Verdict {
        let allowed = min(1, stable.errorShare + rule.maxErrors)
        let expected = allowed * Double(canary.requests)
        let chance = OrchestrationLimits.canaryDeviations * (expected * (1 - allowed)).squareRoot()
        if canary.errors >= OrchestrationLimits.canaryErrors, Double(canary.errors) > expected + chance {
            return .takeBack("its errors (\(figures))")
        }
        guard let since, let time = rule.promoteAfter, since + time <= now else { return .undecided }
        // Too few errors to take it back are no proof that it works. One that hangs shows none until its clients give up.
        let hasWorked = canary.errors < canary.requests || rule.maxErrors >= 1
        guard canary.requests == 0 ? !isInUse : hasWorked && Double(canary.errors) <= expected else {
            return .undecided
        }
        let isSlow =
            min(stable.requests, canary.requests) >= OrchestrationLimits.canaryRequests
            && canary.latency
                > max(stable.latency * rule.maxLatency, stable.latency + OrchestrationLimits.canaryMilliseconds)
        return isSlow ? .takeBack("its slow answers (\(figures))") : .promote
    }

    var figures: String { "new: \(canary.summary); old: \(stable.summary)" }
}

extension RequestCounts {
    fileprivate var errorShare: Double { Double(errors) / Double(max(1, requests)) }
    /// The mean, in milliseconds.
    fileprivate var latency: Double { Double(milliseconds) / Double(max(1, requests)) }

    fileprivate var summary: String {
        requests == 0 ? "no answer yet" : "\(errors) of \(requests) failed, \(milliseconds / requests) ms"
    }
}
