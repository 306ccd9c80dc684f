public enum AssignmentLimits {
    /// Heartbeats missed before a node is down.
    public static let missedHeartbeats = 3
    /// Conditions stored for one node; this leaves room for the kinds of newer versions.
    public static let conditionsPerNode = 16
    public static let silentPeersPerCondition = 16
    /// The most nodes that are marked down in an ``expiryWindow``. So many overdue nodes count as an outage, and so many
    /// registrations in a window as a leader that is catching up.
    static let manyNodes = 20
    static let expiryWindow = Duration.seconds(10)
    /// The time that nodes get after their deadline during an outage.
    static let outageDelay = Duration.seconds(30)
    /// The most time that nodes get after their deadline while the leader is catching up.
    static let catchUpDelay = Duration.seconds(300)
    /// How long workers that may know only outdated manager addresses keep their tasks: an operator has to give each a
    /// new address. In minutes, from the start of each leadership.
    public static let strandedMinutes = 60
    /// Additional minutes that a cluster's only node may be silent. Its agent shares the leader's process, so the machine
    /// is merely slow, and replacing its tasks would only restart them.
    static let soleNodeMinutes = 5
    /// The agent's heartbeat period until a manager sends another.
    public static let firstHeartbeatSeconds = 5
    /// Heartbeats still timed by the longer period after a period change: the agent may first finish its current
    /// interval, and one heartbeat may be in flight.
    public static let heartbeatsByOldPeriod = 2
    /// A tick that comes more than this after the previous one skips the deadline check, since heartbeats may be queued
    /// too. In seconds.
    public static let lateTickSeconds = 1
    /// The number of unchanged tasks after which a flush leaves further nodes to the next one.
    static let tasksPerFlush = 20_000
    /// The number of nodes that get their changed tasks in one flush. The answers to all heartbeats share the network
    /// threads with these messages.
    static let nodesPerFlush = 1_000
    /// Maximum number of updated items in one message.
    public static let itemsPerMessage = 200
    /// Estimated size at which a message is closed. One item may be above it: a task, whose spec is below 256 KiB, or a
    /// config, which is below 1 MiB. gRPC's limit is 4 MiB.
    public static let bytesPerMessage = 1 << 20
    static let bytesPerRemoval = 64
    /// The tag and length of an item, and the state that a complete set adds to a task.
    static let bytesAroundItem = 16
    /// Maximum length of the message or error in a task status; longer text is truncated.
    public static let statusTextBytes = 4_096
    /// Maximum length of the container id in a task status; Docker's ids have 64 bytes.
    public static let containerIDBytes = 128
    /// The longest name or subject of a reported cause.
    static let causeBytes = 64
    /// Statuses written by one transaction.
    public static let statusesPerTransaction = 200
    /// How long a task's stop is delayed for a node that has not confirmed that it no longer routes to the task. Longer
    /// than a restart of `swarmd`. In seconds.
    public static let answerSeconds = 30
    /// Maximum number of a service's tasks that are searched for a serving one when another stops.
    static let tasksSearchedForServer = 100
    /// Unacknowledged messages tracked individually per node; further ones share the last entry.
    static let awaitedAnswers = 16
    /// Heartbeats within this time after a possible clone connects are ignored, since they may already have been in
    /// flight.
    static let contestGraceMilliseconds = 200
    /// Heartbeat periods that a session may be silent before the node's next session replaces it. Allows for jitter.
    static let contestPeriods = 1.5
    /// A clone that has not connected for this long is forgotten. In seconds.
    static let contestMemorySeconds = 60
}
