import ClusterModel
public import NodeExchange
public import Primitives

/// Applies the managers' network views to a node one at a time, and retries after a failure. Without the retry DNS
/// would stay stale, and tasks on other nodes would wait for this node's acknowledgement before they stop.
///
/// An Instance: the shell applies the views.
public struct NetworkUpdates: Sendable {
    public enum Step: Hashable, Sendable {
        /// Apply this view → ``onApplied()`` or ``onFailure(now:)``.
        case apply(NetworkView)
        /// The node already routes according to the view.
        case done
    }

    private var applied: NetworkView?
    private var underWay: NetworkView?
    private var endedCount = 0
    private var backoff = Backoff(first: AgentLimits.networkRetryPause, ceiling: AgentLimits.networkRetryCeiling)
    /// When to retry even without a new view.
    public var retryAt: Instant? { backoff.retryAt }

    public init() {}

    public var isUnderWay: Bool { underWay != nil }

    /// Whether the applied view has a task that stops.
    public var hasStoppingTask: Bool { applied?.endpoints.contains(where: \.isStopping) == true }

    /// Stands for the managers' present view in ``hasPassed(_:)``. The update in progress may have an older view, so
    /// the one after it counts.
    public var mark: Int { endedCount + 2 }

    /// Whether the view of that mark, or a later one, has been applied or has failed. The shell must begin each update
    /// as soon as the previous one is applied.
    public func hasPassed(_ mark: Int) -> Bool { !isUnderWay || endedCount >= mark }

    /// Call with the managers' current view, only while no update is in progress.
    public mutating func step(to view: NetworkView) -> Step {
        backoff.begin()
        if view == applied { return .done }
        underWay = view
        return .apply(view)
    }

    public mutating func onApplied() {
        (applied, underWay) = (underWay, nil)
        endedCount += 1
        backoff.reset()
    }

    /// The view may be partially applied.
    ///
    /// - Returns: the backoff until the next attempt.
    @discardableResult
    public mutating func onFailure(now: Instant) -> Duration {
        (applied, underWay) = (nil, nil)
        endedCount += 1
        return backoff.onFailure(now: now)
    }
}
