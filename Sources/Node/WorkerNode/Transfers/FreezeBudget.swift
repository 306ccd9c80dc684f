import ClusterModel
import Primitives
import VolumeStore

/// Bounds the share of time for which the refreshes of one transfer freeze containers, and decides when to report it.
struct FreezeBudget {
    /// Nil unless freezes keep being long. It follows only large changes, because the managers store each one.
    private(set) var cost: FreezeCost?
    /// The time at which all freezes so far amount to their allowed share.
    private var balancedAt = Instant(nanoseconds: 0)
    private var lastStart = Instant(nanoseconds: 0)
    /// Successive refreshes that contradict the presence or absence of ``cost``.
    private var contradictions = 0

    /// - Parameter request: when a refresh was last asked for, as for a shutdown. Each request gets a freeze at once.
    func allowsFreeze(at now: Instant, request: Instant? = nil) -> Bool {
        if let request, request >= lastStart { return true }
        return balancedAt <= now + VolumeLimits.freezeBurst * FreezeCost.timeShare
    }

    /// Records a freeze, also one whose refresh has failed.
    mutating func note(_ freeze: Range<Instant>, readsWholeFiles: Bool, interval: Duration) {
        let duration = freeze.upperBound - freeze.lowerBound
        lastStart = freeze.lowerBound
        // A machine that was suspended during a freeze must not go without refreshes for ten times as long.
        balancedAt = max(balancedAt, lastStart) + min(duration, ModelLimits.freeze) * FreezeCost.timeShare
        let postpones = duration * FreezeCost.timeShare > interval && !allowsFreeze(at: lastStart + interval)
        let threshold = cost != nil || postpones ? VolumeLimits.longFreeze / 2 : VolumeLimits.longFreeze
        let found = FreezeCost(duration: duration, readsWholeFiles: readsWholeFiles)
        observe(duration >= threshold ? found : nil)
    }

    mutating func noteRefreshWithoutFreeze() { observe(nil) }

    private mutating func observe(_ found: FreezeCost?) {
        contradictions = (found == nil) == (cost == nil) ? 0 : contradictions + 1
        if contradictions >= VolumeLimits.freezesUntilReport { (cost, contradictions) = (found, 0) }
        guard let found, let reported = cost else { return }
        let isSimilar = max(found.duration, reported.duration) < min(found.duration, reported.duration) * 3 / 2
        if !isSimilar || found.readsWholeFiles != reported.readsWholeFiles { cost = found }
    }
}
