public import ClusterModel
public import Primitives

/// A task on this node, with its desired state and phase.
public struct TaskRecord: Hashable, Sendable {
    public enum Phase: Hashable, Sendable {
        case accepted
        case preparing
        /// Created, not started.
        case prepared
        case starting
        case running
        /// Removed from DNS and load balancing; to be stopped at this time.
        case draining(until: Instant)
        case stopping
        /// Not running; the directory with its logs still exists.
        case ended
        case removing
    }

    public var task: ClusterTask
    public var phase: Phase
    /// The status last reported to the managers.
    public var status: TaskStatus
    /// The managers no longer assign the task: remove it once it has exited.
    public var isForgotten: Bool
    /// The effective health check: the service's, with unset fields taken from the image.
    public var healthcheck: Healthcheck?
    /// The effective log driver: the service's, with the node's defaults.
    public var logDriver: LogDriver?
    /// The route's host name with which the readiness probe has last passed; nil if it needed none.
    public var probeHost: String?
    /// The TCP ports that the image exposes. Not saved: a restarted daemon prepares an unstarted task again.
    var imagePorts: Set<UInt16> = []
    /// The container has inherited an anonymous volume that another task of its slot still had. Not saved either.
    var sharesSlotVolume = false
    /// The task is reported as ready, but gets its container only after its predecessor's end. Not saved either.
    var isDeferred = false
    /// A port, or a check that passes after the time for it, shows that the program has prepared its data. Not saved.
    var hasListened: Bool = false
    /// The node's paths of a database server's data, from its start without files until its import is over. Not saved.
    public internal(set) var importFolders: [String] = []
    enum ServerSearch { case due, underWay, foundNone }
    var serverSearch = ServerSearch.due

    public init(task: ClusterTask, phase: Phase, status: TaskStatus, isForgotten: Bool = false) {
        healthcheck = task.spec.container.healthcheck
        logDriver = task.spec.logDriver
        self.task = task
        self.phase = phase
        self.status = status
        self.isForgotten = isForgotten
    }

    /// Whether its container's program runs.
    public var isRunning: Bool {
        switch phase {
        case .running, .draining, .stopping: true
        case .accepted, .preparing, .prepared, .starting, .ended, .removing: false
        }
    }

    /// Whether the record must survive a power cut. Otherwise a job whose start the managers have missed would run twice.
    public var isDurable: Bool { task.isOfJob && phase == .starting && !isMutant("JOB_START_UNSYNCED") }

    var isWantedRunning: Bool { task.desiredState <= .running && !isForgotten }

    /// Resets a task that never ran. It starts over once the managers resend its dependencies.
    mutating func beginAnew(at wallClock: Timestamp) {
        phase = .accepted
        status = TaskStatus(state: .accepted, timestamp: wallClock, message: "accepted")
    }

    /// Marks the task as failed with an unknown exit status.
    mutating func loseContainer(at wallClock: Timestamp) {
        phase = .ended
        status.container?.exitCode = ContainerExit.unknownCode
        status = TaskStatus(
            state: .failed, timestamp: wallClock, message: "lost",
            error: "the task's container is gone from its node", container: status.container)
        status.cause = .containerLost
    }
}

extension Agent {
    /// Whether no task is running or starting.
    public var isAtRest: Bool {
        tasks.allSatisfy { !$0.isRunning && $0.phase != .starting }
    }
}
