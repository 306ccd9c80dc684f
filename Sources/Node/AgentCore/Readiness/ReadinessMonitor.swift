import ClusterModel
import Primitives

/// Schedules a container's readiness probes and interprets their results.
struct ReadinessMonitor: Hashable, Sendable {
    let readiness: Readiness
    private let startedAt: Instant
    private(set) var isReady: Bool
    /// Why the container is not ready, as reported to the managers.
    private(set) var fault = ""
    /// The HTTP status of the answer that `fault` describes.
    private var httpStatus: UInt16?
    /// How often `fault` has changed since the container was last ready, and when it may change next.
    private var faultsTold = 0
    private var nextFaultAt: Instant
    /// Failures in a row.
    private var failures: UInt32 = 0
    /// Nil while no probe runs.
    private var askedAt: Instant?
    /// Nil while a probe runs.
    private(set) var nextProbeAt: Instant?

    /// - Parameter isReady: the readiness recorded by an earlier run of the agent.
    init(_ readiness: Readiness, isReady: Bool, now: Instant) {
        self.readiness = readiness
        self.isReady = isReady
        (startedAt, nextFaultAt) = (now, now)
        nextProbeAt = now + StartProbing.pause(after: 0, interval: readiness.interval)
    }

    /// Whether the program's HTTP status asks for patience; nil if ``fault`` is not about a status.
    var isUnavailable: Bool? { isReady ? nil : httpStatus.map { (502...504).contains($0) } }

    /// - Returns: whether to run a probe now.
    mutating func onTick(now: Instant) -> Bool {
        guard askedAt == nil, let due = nextProbeAt, due <= now else { return false }
        askedAt = now
        nextProbeAt = nil
        return true
    }

    /// - Parameter answer: nil if the container is ready, otherwise the reason.
    mutating func onAnswer(_ answer: String?, httpStatus: UInt16? = nil, now: Instant) {
        let effort = askedAt.map { now - $0 } ?? .zero
        askedAt = nil
        if let answer {
            failures = min(failures, .max - 1) + 1
            // A ready container tolerates transient failures.
            if !isReady || failures >= readiness.retries { note(answer, httpStatus, now: now) }
        } else {
            (failures, isReady, fault, faultsTold) = (0, true, "", 0)
        }
        nextProbeAt = now + pause(after: effort, now: now)
    }

    /// Updates the reason, with exponential backoff: each change costs the managers a write, and a reason that contains
    /// a timestamp would change with every probe.
    private mutating func note(_ answer: String, _ status: UInt16?, now: Instant) {
        guard isReady || fault != answer && nextFaultAt <= now else { return }
        isReady = false
        (fault, httpStatus) = (answer, status)
        let backoff = Backoff(first: .seconds(1), ceiling: AgentLimits.maxReadinessReportDelay + .seconds(1))
        nextFaultAt = now + (backoff.pause(after: faultsTold + 1) - .seconds(1))
        faultsTold += 1
    }

    private func pause(after effort: Duration, now: Instant) -> Duration {
        guard !isReady, now < startedAt + readiness.patience else { return readiness.interval }
        return StartProbing.pause(after: Int(failures), effort: effort, interval: readiness.interval)
    }
}
