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

    public init(startedAt: Timestamp? = nil, decidedUntil: Timestamp, obstacle: String = "") {
        self.startedAt = startedAt
        self.decidedUntil = decidedUntil
        self.obstacle = obstacle
    }
}

extension JobStatus: StructMessage {
    public static let blank = JobStatus(decidedUntil: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "started_at", &startedAt)
        try coder.field(2, "decided_until", &decidedUntil)
        try coder.field(3, "obstacle", &obstacle)
    }
}
