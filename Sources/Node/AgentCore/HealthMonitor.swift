public import ClusterModel
public import Primitives

/// Schedules a container's health checks and interprets their results (Docker's HEALTHCHECK).
///
/// Until a new container is healthy, it is probed more often than its interval says. At most one failure per interval
/// counts, so a slow program still has all the time that its interval and retries allow.
public struct HealthMonitor: Hashable, Sendable {
    public enum Directive: Hashable, Sendable {
        /// Run the check now; exceeding the timeout counts as a failure.
        case probe(timeout: Duration)
    }

    private let interval: Duration
    private let timeout: Duration
    /// Probe interval until the container is healthy; nil uses ``StartProbing``.
    private let startInterval: Duration?
    private let retries: Int
    private let startPeriodEnd: Instant
    /// The end of the time in which ``onResult(exitCode:mayPrepareData:now:)`` excuses failures.
    private let conversionEnd: Instant
    /// False from the first result after that time.
    private(set) var hasExcuseLeft: Bool = true
    /// Failures of a starting container count only from this time on.
    private var countsAt: Instant
    /// Consecutive failures.
    public private(set) var failures = 0
    private var excusedFailures = 0
    /// Number of probes completed while starting.
    private var startProbes = 0
    /// Nil while no probe runs.
    private var probingSince: Instant?

    public private(set) var state: HealthState = .starting
    /// When to call ``onTick(now:)``; nil while a probe runs.
    public private(set) var nextProbeAt: Instant?

    /// Returns nil if there is no health check.
    ///
    /// - Parameter known: the health recorded by an earlier run of the daemon. It holds until the next check, which
    ///   runs soon.
    public init?(_ check: Healthcheck?, startedAt now: Instant, known: HealthState? = nil) {
        guard let check, let kind = check.test.first, kind != "NONE" else { return nil }
        func value(_ given: Duration, _ seconds: Int) -> Duration { given > .zero ? given : .seconds(seconds) }
        interval = value(check.interval, AgentLimits.healthIntervalSeconds)
        timeout = value(check.timeout, AgentLimits.healthTimeoutSeconds)
        startInterval = check.startInterval > .zero ? check.startInterval : nil
        retries = check.retries > 0 ? check.retries : AgentLimits.healthRetries
        startPeriodEnd = now + check.startPeriod
        conversionEnd = now + AgentLimits.conversionTimeout
        countsAt = startPeriodEnd + interval
        let first =
            known == nil ? startInterval ?? StartProbing.pause(after: 0, interval: interval) : .healthStartInterval
        nextProbeAt = now + min(first, interval)
        if let known { state = known }
    }

    public mutating func onTick(now: Instant) -> [Directive] {
        guard probingSince == nil, let due = nextProbeAt, due <= now else { return [] }
        probingSince = now
        nextProbeAt = nil
        return [.probe(timeout: timeout)]
    }

    /// Whether the container would be unhealthy if no failure had been excused.
    var isLate: Bool { state == .starting && failures + excusedFailures >= retries }

    /// Handles the check's exit code, which is nil if the check could not run or timed out.
    ///
    /// - Parameter mayPrepareData: whether a failure counts only once the program has had its time.
    public mutating func onResult(exitCode: Int32?, mayPrepareData: Bool = false, now: Instant) {
        hasExcuseLeft = now < conversionEnd
        let isExcused = mayPrepareData && hasExcuseLeft
        let effort = probingSince.map { now - $0 } ?? .zero
        probingSince = nil
        if exitCode == 0 {
            failures = 0
            state = .healthy
        } else if state != .starting || now >= countsAt {
            countsAt = now + interval
            if isExcused { excusedFailures += 1 } else { failures += 1 }
            if failures >= retries { state = .unhealthy }
        }
        nextProbeAt = now + pause(after: effort, now: now)
    }

    private mutating func pause(after effort: Duration, now: Instant) -> Duration {
        guard state == .starting else { return interval }
        if let startInterval { return now < startPeriodEnd ? startInterval : min(startInterval, interval) }
        startProbes = min(startProbes, 16) + 1
        return StartProbing.pause(after: startProbes, effort: effort, interval: interval)
    }
}

extension Healthcheck {
    /// The same check, run no more often than Docker would. Database images pass their check while initializing an
    /// empty volume and then restart, so faster probing would let dependents start too early.
    public var withDockerProbeInterval: Healthcheck {
        guard startInterval == .zero else { return self }
        var check = self
        if startPeriod > .zero {
            check.startInterval = .healthStartInterval
        } else {
            check.startInterval = interval > .zero ? interval : .seconds(AgentLimits.healthIntervalSeconds)
        }
        return check
    }
}

extension Duration {
    fileprivate static var healthStartInterval: Duration { .seconds(AgentLimits.healthStartIntervalSeconds) }
}
