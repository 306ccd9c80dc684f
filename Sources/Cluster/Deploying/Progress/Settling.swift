import ClusterModel
public import Primitives

/// Decides when converged services have been stable for ``WaitLimits/settleTime``. The time counts while a wait goes on for
/// other reasons, such as the managers' watch of an update.
public struct Settling: Sendable {
    private let isUnchanged: Bool
    /// The tasks of the newest specs at the last poll, by service.
    private var tasks: [String: [TaskFacts]]?
    private var stableSince = Duration.zero
    /// Whether a task of an earlier spec still runs. A start-first update withdraws its last one only as it completes, and
    /// the nodes lead clients there until they learn of that.
    private var mayServeOutdated = false

    /// - Parameter isUnchanged: whether the command has changed or removed no service. Only then does the time before the
    ///   first poll count, since that needs a comparison with the nodes' clocks.
    public init(isUnchanged: Bool = false) { self.isUnchanged = isUnchanged }

    /// Call at each poll.
    ///
    /// - Parameters:
    ///   - now: the time since the wait began.
    ///   - date: the wall clock's time.
    public mutating func note(_ services: [ServiceFacts], at now: Duration, date: Timestamp) {
        mayServeOutdated = services.contains { $0.tasks.contains { !$0.isCurrent && $0.state == .running } }
        var found: [String: [TaskFacts]] = [:]
        for service in services { found[service.id] = service.tasks.filter(\.isCurrent) }
        if found == tasks { return }
        stableSince = now
        if tasks == nil, isUnchanged, !services.contains(where: { $0.isFailing(at: date) }) {
            var ages: [Duration] = found.values.joined().map { date - ($0.since ?? date) }
            // A detached command may have just changed ports or routes, which the nodes have yet to learn.
            ages += services.compactMap(\.updatedAt).map { date - $0 }
            stableSince -= max(.zero, ages.min() ?? WaitLimits.settleTime)
        }
        tasks = found
    }

    /// Tasks that keep changing, such as those of a scheduled job, prolong the wait by at most the settling time.
    public func isOver(convergedSince: Duration, at now: Duration) -> Bool {
        now - (mayServeOutdated ? convergedSince : min(convergedSince, stableSince)) >= WaitLimits.settleTime
    }
}
