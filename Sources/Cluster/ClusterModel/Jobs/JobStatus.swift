public import Primitives

/// The managers' state of a job, apart from its tasks. The tasks of a run carry the service's `taskVersion` at the time
/// of that run.
public struct JobStatus: Hashable, Sendable {
    /// Start of the run of the current `taskVersion`; nil if there is none, as while a new job waits for its schedule,
    /// or after a rollback with its stack.
    public var startedAt: Timestamp?
    /// All runs due up to this time have been started or skipped.
    public var decidedUntil: Timestamp
    /// Why the schedule starts no runs; empty if nothing is wrong.
    public var obstacle: String
    public var setback: JobSetback?
    public var lease: CommandLease?

    public init(
        startedAt: Timestamp? = nil, decidedUntil: Timestamp, obstacle: String = "", setback: JobSetback? = nil,
        lease: CommandLease? = nil
    ) {
        self.startedAt = startedAt
        self.decidedUntil = decidedUntil
        self.obstacle = obstacle
        self.setback = setback
        self.lease = lease
    }
}

extension JobStatus: StructMessage {
    public static let blank = JobStatus(decidedUntil: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "started_at", &startedAt)
        try coder.field(2, "decided_until", &decidedUntil)
        try coder.field(3, "obstacle", &obstacle)
        try coder.field(4, "setback", &setback)
        try coder.field(5, "lease", &lease)
    }
}

/// The failures of a scheduled job since its last successful run. The managers keep too few tasks to derive it.
public struct JobSetback: Hashable, Sendable {
    public var since: Timestamp
    /// The version of the latest run that had a failure.
    public var run: UInt64
    /// Whether one of these runs was stopped at its timeout.
    public var hasTimedOut: Bool

    public init(since: Timestamp, run: UInt64, hasTimedOut: Bool) {
        self.since = since
        self.run = run
        self.hasTimedOut = hasTimedOut
    }
}

extension JobSetback: StructMessage {
    public static let blank = JobSetback(since: .zero, run: 0, hasTimedOut: false)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "since", &since)
        try coder.field(2, "run", &run)
        try coder.field(3, "has_timed_out", &hasTimedOut)
    }
}
