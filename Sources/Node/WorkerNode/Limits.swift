import Primitives

enum WorkerLimits {
    /// How long a shutdown waits for tasks to be replaced, and how often it asks the leader.
    static let handoverTimeout = Duration.seconds(180)
    static let handoverInterval = Duration.milliseconds(250)
    static let handoverAnswerPoll = Duration.milliseconds(10)
    /// Timeout of the leader's first answer, and of later ones, as in an election.
    static let firstHandoverAnswer = Duration.seconds(3)
    static let nextHandoverAnswer = Duration.seconds(20)
    /// How long a command's container waits for its client, and how often each checks for the other.
    static let commandAttachTimeout = Duration.seconds(60)
    static let commandPollInterval = Duration.milliseconds(10)
    /// How long after swarmd's start a container waits for its CDI devices, and how often it looks for them.
    static let lateDeviceTime: Duration = .seconds(180)
    static let lateDeviceInterval: Duration = .seconds(1)
    /// Interval between checks whether a CDI file has changed.
    static let deviceWatchInterval: Duration = .seconds(2)
    /// Delay between attempts to open a session with a manager.
    static let sessionBackoff = Duration.milliseconds(250)
    /// How long the agent stands still for the write of a task's record.
    static let recordWaitMilliseconds: Int32 = 1_000
    /// Interval between checks whether an overdue write has returned.
    static let diskPoll = Duration.milliseconds(200)
    /// How long a task waits for the deletion of the files with which its predecessor has filled the disk.
    static let discardTimeout = Duration.seconds(120)
    /// How long the successor in an update waits for the replacement of another task that has filled the disk.
    static let roomTimeout: Duration = .seconds(60)
    /// A disk that takes this much has room for the files of a new container.
    static let roomProbeBytes = 1 << 20
    /// The age of that write from which new tasks are rejected.
    static let hungDiskSeconds = 15
    /// Longest wait of a starting task for the node's routes to its dependencies. They usually take milliseconds.
    static let dependencyRoutesTimeout = Duration.seconds(5)
    static let dependencyRoutesPollInterval = Duration.milliseconds(5)
    /// A task starts if the search for other servers of its database takes longer.
    static let serverSearchTimeout = Duration.seconds(10)
    /// The search compares a server's first descriptors, which include its locks and logs, with the data's topmost entries.
    static let (serverDescriptors, databaseEntries) = (128, 4096)
    /// Interval between checks for an unresponsive manager.
    static let silenceCheck = Duration.milliseconds(200)
    /// Retry delay after a manager has rejected this node: it may be readmitted, or its clone may be gone.
    static let refusedBackoff = Duration.seconds(5)
    /// Minimum interval between identical log messages, and the number of distinct messages tracked.
    static let complaintPeriod = Duration.seconds(60)
    static let knownComplaints = 64
    /// The size of a session's random mark.
    static let markBytes = 16
    /// Marks of unanswered sessions that are sent with the next registration.
    static let openMarks = 8
    /// Queued messages to a manager; beyond this the session is restarted.
    static let outgoingMessages = 10_000
    /// Task statuses per message.
    static let statusesPerMessage = 200
    /// Interval between reports of what preparing tasks are doing, and how long a step lasts before it is reported.
    static let preparationReportInterval = Duration.seconds(1)
    static let slowStepTime = Duration.milliseconds(750)
    /// Heartbeat intervals vary by this fraction, so that a thousand agents do not send at once.
    static let heartbeatJitter = 0.1
    /// Maximum size of a task's record.
    static let recordBytes = 4 << 20
    /// A container can write to its /etc/hosts; a file larger than this is not updated.
    static let hostsBytes = 1 << 20
    /// Polling interval while waiting for a container to be unpaused.
    static let unpausePollInterval = Duration.seconds(1)
    /// Interval between reads of the node's resolv.conf, for each container in the host's network.
    static let resolverPollInterval = Duration.seconds(5)
    /// The polling intervals while a task that has to stop still has requests of the front door.
    static let requestPolls = Backoff(first: .milliseconds(10), ceiling: .milliseconds(250))
    /// Timeout of a post_start hook; its task cannot be stopped until the hook has exited.
    static let startHookTime = Duration.seconds(300)
    /// Timeout of a pre_start step, and the interval at which its task is checked for being wanted meanwhile.
    static let startStepTime = Duration.seconds(3600)
    static let startStepPollInterval = Duration.milliseconds(250)
    /// The end of a step's output that its task's log gets. It has to fit into a pipe.
    static let startStepLines = 200
    static let startStepBytes = 16 << 10
    /// How long to wait for a container's exit to be reported, after an exec may have died with it.
    static let containerEndWait = Duration.milliseconds(200)
    /// The minimum grace period left to a program after its pre_stop hooks.
    static let graceAfterHooks = Duration.seconds(1)
    /// Output kept from a hook, a health check or a readiness probe.
    static let programOutputBytes = 4096
    /// Health check results that `docker inspect` shows.
    static let healthLogProbes = 5
    /// Maximum bytes per message when sending a blob to another node.
    static let blobPieceBytes = 256 << 10
}
