public import ClusterModel
public import Primitives

/// A container that a user of this node asked for, no service: what is wanted of it and how far it is.
public struct PlainContainer: Hashable, Sendable {
    /// What outlives the daemon and the machine: nobody else knows it.
    public struct Record: Hashable, Sendable {
        public var id: ContainerID
        public var name: String
        public var created: Timestamp
        public var rule: RestartRule
        /// It goes once it has ended (`--rm`).
        public var isRemovedAtEnd: Bool
        public var wish = Wish.created
        /// It ran or was being started when this was written.
        public var isUp = false
        /// By the rule, since a user started it.
        public var restarts = 0
        /// Nil: never.
        public var startedAt: Timestamp?
        public var end: ContainerExit?
        /// Of the user, and for what that leaves open of the image.
        public var healthcheck: Healthcheck?
        /// What the checks of this run have found; nil before the first result.
        public var health: HealthState?

        public init(id: ContainerID, name: String, created: Timestamp, rule: RestartRule, isRemovedAtEnd: Bool) {
            self.id = id
            self.name = name
            self.created = created
            self.rule = rule
            self.isRemovedAtEnd = isRemovedAtEnd
        }
    }

    /// What was last asked for.
    public enum Wish: String, Hashable, Sendable, Codable {
        /// Nobody has started it yet.
        case created
        case running
        /// An end, then running.
        case restarted
        /// It has ended by itself, or could not be started.
        case ended
        /// A user's signal should end it; once it has, it stays so.
        case leaving
        case stopped
        case removed, removedWithVolumes

        /// - Parameter withVolumes: those that have no name.
        static func removal(withVolumes: Bool) -> Wish { withVolumes ? .removedWithVolumes : .removed }
        var isRemoval: Bool { self == .removed || self == .removedWithVolumes }
    }

    public enum Phase: Hashable, Sendable {
        /// Nothing runs.
        case resting
        case starting
        case running
        /// Told to end.
        case stopping
        /// Ended, and started again at this time.
        case waiting(until: Instant)
        case removing
    }

    public internal(set) var record: Record
    public internal(set) var phase = Phase.resting
    public internal(set) var isPaused = false
    /// Nil where nothing asks for its health.
    public internal(set) var health: HealthMonitor?
    /// How it is to be told to end.
    var order = StopOrder()
    /// Whoever started it hears when that fails; what the rule starts is tried again.
    public internal(set) var isStartedByUser = false
    var upSince: Instant?
    /// Between its ends and the starts that follow by the rule.
    var restart = Backoff(
        first: .milliseconds(AgentLimits.restartMilliseconds),
        ceiling: .milliseconds(AgentLimits.restartCeilingMilliseconds))
    /// After a stop or removal that failed.
    var retry = Backoff.ofContainer

    /// It runs, or is about to; what waits to be started again does not.
    public var isUp: Bool { [.starting, .running, .stopping].contains(phase) }

    var hasProcess: Bool { phase == .running || phase == .stopping }

    /// It could not be removed so far.
    public var isRemovalFailing: Bool { phase == .removing && retry.failures > 0 }

    /// When it has waited long enough for the next step; nil where it waits for nothing, or for an event.
    var wakeUp: Instant? {
        if case .waiting(let until) = phase { return until }
        // What ends, or stands still, is not asked for its health.
        let probe = phase == .running && !isPaused ? health?.nextProbeAt : nil
        return [probe, retry.retryAt].compactMap { $0 }.min()
    }

    init(_ record: Record) { self.record = record }
}

/// How a container is told to end; what is left open is as the container says.
public struct StopOrder: Hashable, Sendable {
    /// `SIGTERM`, `TERM` or `15`.
    public var signal: String?
    /// Until it is killed; a negative number is without end.
    public var seconds: Int?

    public init(signal: String? = nil, seconds: Int? = nil) {
        self.signal = signal
        self.seconds = seconds
    }

    public static let kill = StopOrder(signal: "KILL", seconds: 0)
}
