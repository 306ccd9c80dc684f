public import ClusterModel
public import Primitives

/// A container created directly on this node, outside any service, with its desired state and phase.
public struct PlainContainer: Hashable, Sendable {
    /// The state that survives daemon restarts and reboots. It is stored only on this node.
    public struct Record: Hashable, Sendable {
        public var id: ContainerID
        public var name: String
        public var created: Timestamp
        public var rule: RestartRule
        /// Remove the container when it exits (`--rm`).
        public var isRemovedAtEnd: Bool
        public var wish = Wish.created
        /// Whether the container was running or starting when the record was written.
        public var isUp = false
        /// Restarts by the policy since a user last started the container.
        public var restarts = 0
        /// Nil if never started.
        public var startedAt: Timestamp?
        public var end: ContainerExit?
        /// The user's health check, with unset fields taken from the image.
        public var healthcheck: Healthcheck?
        /// The health of the current run; nil before the first result.
        public var health: HealthState?

        public init(id: ContainerID, name: String, created: Timestamp, rule: RestartRule, isRemovedAtEnd: Bool) {
            self.id = id
            self.name = name
            self.created = created
            self.rule = rule
            self.isRemovedAtEnd = isRemovedAtEnd
        }
    }

    /// The desired state.
    public enum Wish: String, Hashable, Sendable, Codable {
        /// Never started.
        case created
        case running
        /// Stop, then start again.
        case restarted
        /// Exited by itself, or failed to start.
        case ended
        /// A user's signal is expected to stop it; it then stays stopped.
        case leaving
        case stopped
        case removed, removedWithVolumes

        /// - Parameter withVolumes: also remove anonymous volumes.
        static func removal(withVolumes: Bool) -> Wish { withVolumes ? .removedWithVolumes : .removed }
        var isRemoval: Bool { self == .removed || self == .removedWithVolumes }
    }

    public enum Phase: Hashable, Sendable {
        /// Not running.
        case resting
        case starting
        case running
        /// Told to stop.
        case stopping
        /// Exited, and restarts at this time.
        case waiting(until: Instant)
        case removing
    }

    public internal(set) var record: Record
    public internal(set) var phase = Phase.resting
    public internal(set) var isPaused = false
    /// Nil if no health check is active.
    public internal(set) var health: HealthMonitor?
    /// The signal and timeout to stop it with.
    var order = StopOrder()
    /// If true, a failed start is reported to the user; a failed start by the restart policy is retried.
    public internal(set) var isStartedByUser = false
    var upSince: Instant?
    /// Backoff between an exit and the restart by the policy.
    var restart = Backoff(
        first: .milliseconds(AgentLimits.restartMilliseconds),
        ceiling: .milliseconds(AgentLimits.restartCeilingMilliseconds))
    /// Backoff after a failed stop or removal.
    var retry = Backoff.ofContainer

    /// Whether the container is starting, running or stopping. Waiting for a restart does not count.
    public var isUp: Bool { [.starting, .running, .stopping].contains(phase) }

    var hasProcess: Bool { phase == .running || phase == .stopping }

    /// Whether an attempt to remove the container has failed, and none has succeeded yet.
    public var isRemovalFailing: Bool { phase == .removing && retry.failures > 0 }

    /// When the next timed step is due; nil if there is none.
    var wakeUp: Instant? {
        if case .waiting(let until) = phase { return until }
        // Stopping and paused containers get no health checks.
        let probe = phase == .running && !isPaused ? health?.nextProbeAt : nil
        return [probe, retry.retryAt].compactMap { $0 }.min()
    }

    init(_ record: Record) { self.record = record }
}

/// Options for stopping a container; nil fields default to the container's configuration.
public struct StopOrder: Hashable, Sendable {
    /// `SIGTERM`, `TERM` or `15`.
    public var signal: String?
    /// Grace period before the kill; negative means unlimited.
    public var seconds: Int?

    public init(signal: String? = nil, seconds: Int? = nil) {
        self.signal = signal
        self.seconds = seconds
    }

    public static let kill = StopOrder(signal: "KILL", seconds: 0)
}
