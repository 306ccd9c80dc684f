public import Primitives

public enum OrchestrationLimits {
    /// How long a failed move stays at least, so that the command that follows it can tell why.
    public static let faultNoticeTime = Duration.seconds(5)
    /// A service must fit into one transaction. Slots beyond this size find their volumes by name.
    public static let bindingBytesPerService = 512 << 10
    /// The former histories of a volume that a restore notes. Any further one makes the slot wait for `volume use`.
    public static let knownHistories = 16
    /// The time between SIGTERM and SIGKILL for a command whose client has gone.
    public static let commandGracePeriod = Duration.seconds(5)
    /// How often a rebalance checks whether the move of a replica's volumes has ended.
    public static let volumeMoveCheckInterval = Duration.seconds(1)
    /// How many starts without a slot's data a service keeps, and how long users are told of each.
    public static let dataLossesPerService = 16
    public static let dataLossRetention = Duration.seconds(86_400)
    /// How many nodes a cluster remembers that were removed before their first report after a restore, and how many
    /// services of each.
    public static let unheardRemovals = 8
    public static let servicesPerUnheardRemoval = 128
    /// Maximum changes that one loop proposes per round; the rest follows in the next. Assignments and statuses are
    /// exchanged with each node once per round, so smaller rounds cause more messages, while larger ones delay other
    /// loops.
    public static let changesPerRound = 10_000
    /// Maximum tasks created for one service per round, so that a huge service does not starve the others.
    public static let newTasksPerServiceAndRound = 2_000
    /// Tasks that one run of a loop reads for a rescan, as on a new leader; the rest follows in later runs.
    static let rescannedTasksPerRun = 5_000
    public static let replicasPerService: UInt64 = 20_000
    /// Maximum concurrent runs of one scheduled job; further ones are skipped.
    public static let runsAtOnce = 10
    /// Maximum number of earlier runs whose tasks a schedule may keep.
    public static let runsKept: UInt64 = 100
    /// How far a former leader's clock may have been ahead before a schedule restarts from this leader's time.
    public static let scheduleClockTolerance = Duration.seconds(600)
    /// How late the first run of a schedule may start after the clock has gone back.
    public static let scheduleWakeTolerance = Duration.seconds(15)
    /// How long a node is down before its tasks are orphaned (SwarmKit's value).
    public static let orphanDelay = Duration.seconds(24 * 3600)
    /// Failures of a service's version on one node within `failureWindow` that make the node the last choice.
    public static let failuresPerNode = 5
    public static let failureWindow = Duration.seconds(300)
    /// How long jobs prefer other nodes to one that has rejected a task of any service, and accepted none since.
    public static let rejectionWindow = Duration.seconds(3600)
    /// How often the tasks of a node that is cut off from the overlay are checked for successors to withdraw.
    public static let cutOffNodeInterval = Duration.seconds(5)
    /// How often a node is asked for the round trip that a handover waits for.
    public static let reachQuestionInterval = Duration.seconds(1)
    /// How long that question and its answer are kept after a loop last needed them.
    public static let reachRetention = Duration.seconds(10)
    /// How long the handover waits at most. A node that reports no condition by then gets answers to its regular probes.
    public static let reachTimeout = Duration.seconds(120)
    /// Nodes that are asked first whether a task would find room, before the tasks of all nodes are counted.
    public static let sampledNodes = 16
    /// The assumed usage of a task without reservations, when nodes are compared by free resources.
    public static let usualTaskNanoCPUs: Int64 = 100_000_000
    public static let usualTaskMemoryBytes: Int64 = 200 << 20
    /// Failures of one slot, within `failureWindow` of running time, after which each further one doubles the restart
    /// delay.
    public static let failuresBeforeBackoff = 3
    /// The doublings that lead from `backoffBase` past `backoffCeiling`.
    public static let backoffDoublings = 6
    /// Maximum estimated size of a task spec, so that three tasks fit in one transaction.
    public static let taskSpecBytes = 256 << 10
    /// Maximum estimated size of a whole service spec. The first update writes it four times in one transaction: as the
    /// new spec, the previous spec, and two revisions.
    public static let serviceSpecBytes = 380 << 10
    public static let backoffBase = Duration.seconds(1)
    public static let backoffCeiling = Duration.seconds(60)
    /// Minimum time from a task's creation to its successor's start. Bounds a crash loop that has no restart delay.
    public static let restartIntervalMinimum = Duration.milliseconds(500)
    /// Minimum interval between updates of the free amounts in a pending task's status message.
    public static let shortageInterval = Duration.seconds(30)
    /// How long an update waits for a new task to be placed before that counts as a failure.
    public static let placementTimeout = Duration.seconds(120)
    /// How long start-first waits for the room of stopping tasks before it gives way, and how often it checks.
    public static let freedRoomTimeout = Duration.seconds(30)
    public static let freedRoomInterval = Duration.seconds(1)
    /// How often a successor that needs its predecessor's address is checked for room. The scheduler does not see it.
    public static let addressHandoverInterval = Duration.seconds(5)
    /// Nodes that may reject a slot's new task before an update fails, while no node has accepted the new version.
    public static let toleratedRejections = 2
    /// Timeout and polling interval for a service that waits for its dependencies in a stack rollback.
    public static let rollbackOrderTimeout = Duration.seconds(600)
    public static let rollbackOrderInterval = Duration.milliseconds(500)
    /// Delay, per task of a service, before changed ports are compared. A comparison reads all its tasks, so this
    /// keeps the cost per second independent of the service's size.
    public static let portReviewDelayPerTask = Duration.milliseconds(1)
    /// How often a new service's task checks whether a removed service still uses its volume.
    public static let volumeUseInterval = Duration.milliseconds(500)
    /// Maximum slots of a service whose completed work is carried over in a stack rollback; all are written in one
    /// transaction.
    public static let completedSlotsKept = 10
    /// How long a task on a drained node keeps running without a successor that serves, or that is assigned and ready
    /// to start.
    public static let drainHandoverTimeout = Duration.seconds(120)
    /// How long a task waits for dependencies after its stack's start or a reboot; after a reboot longer if its restarts
    /// are limited.
    public static let dependencyTimeout = Duration.seconds(120)
    public static let dependencyTimeoutWithAttempts = Duration.seconds(600)
    public static let dependencyInterval = Duration.milliseconds(500)
    /// How long the tasks of a stopped stack wait for those of their dependants to end, and how often that is checked.
    public static let stopOrderTimeout = Duration.seconds(600)
    public static let stopOrderInterval = Duration.milliseconds(100)
    /// Interval between the checks of a node that hands its tasks over before a shutdown.
    public static let shutdownInterval = Duration.milliseconds(100)
    /// How often a drain that ``DrainBudget`` delays is checked.
    public static let drainBudgetInterval = Duration.seconds(1)
    /// How far beyond the next free address the allocator looks for two adjacent virtual IPs.
    public static let addressesSearchedForPair: UInt32 = 256
    /// The leader stores this fraction of a network's forgotten addresses in advance, up to ``addressesPerBlock``.
    public static let addressBlockDivisor: Int = 16
    public static let addressesPerBlock: Int = 1_024
    /// Separate sets of addresses that a network keeps for absent nodes. Further nodes share the last one.
    public static let addressHolds: Int = 4
    /// How long a replica waits for the node with its own volumes, if that was shut down or is drained.
    public static let replicaHomeTimeout = Duration.seconds(600)
    /// How long a rebalance waits for a moved task to serve, and a task on a drained node for its successor to be
    /// prepared. Allows for an image pull.
    public static let moveTimeout = Duration.seconds(600)
    public static let movesPerRound = 100
    /// Minimum time between a node change and an automatic rebalance.
    public static let rebalancePauseMinimum = Duration.seconds(60)
    /// Delay before retrying a stopped rebalance if nothing has changed since.
    public static let stoppedRebalanceBackoff = Duration.seconds(3600)
    /// Minimum time without managers before tasks stop by themselves. Longer than a leader election or an update of
    /// swarmd.
    public static let stopAfterMinimum = Duration.seconds(30)
    /// How long the tasks of a moved volume must have run on its new node before the old node deletes its data.
    public static let runBeforeDeletion = Duration.seconds(10)
    /// How long the target of a transfer may be down before another node is chosen, or the move is cancelled.
    public static let targetAbsence = Duration.seconds(300)
    /// How long a move may fail to send its last changes before its tasks return to their old node.
    public static let switchFaultTime = Duration.seconds(60)
    /// How long a drained node may fail to send its volumes before the move is cancelled.
    public static let drainFaultTime = Duration.seconds(300)
    /// How long a drain waits for the node that volumes have just left to give up its old ones, and take them back.
    public static let formerSourceTimeout = Duration.seconds(60)
    /// How long a failed move stays in the state.
    public static let transferMemory = Duration.seconds(600)
    /// A node that returns has reported the ends of its tasks within this time.
    public static let firstReportsTime = Duration.seconds(30)
    public static let transferFaultBytes = 500
    /// Failed moves after which a drain stops the task instead.
    public static let drainMoveAttempts = 3
    /// How often a drained node's task is checked while its volumes are copied.
    public static let movingTaskInterval = Duration.seconds(5)
    /// How much older than its interval a standby copy may be at the loss of its source, and still take over by itself.
    public static let standbyLag = Duration.seconds(300)
    /// How often a node is searched for a standby copy that has none, or for tasks that cannot run on theirs.
    public static let standbySearchInterval = Duration.seconds(30)
    /// How long a standby copy has been on a manager, and a worker has been up, before the copy moves to that worker.
    public static let relocationDelay = Duration.seconds(60)
    /// Interval between two evaluations of an autoscaled service's usage.
    public static let autoscaleInterval = Duration.seconds(15)
    /// Replicas that a small service may gain in one step; a larger one at most doubles.
    public static let autoscaleStep: UInt64 = 4
    /// How long a node's usage report stays valid, or three heartbeat periods if that is longer.
    public static let usageReportLifetime = Duration.seconds(60)
    /// How long an entry node's traffic report counts, and the most reports that are kept of one node.
    public static let trafficWindow = Duration.seconds(15)
    public static let trafficReports = 200
    /// A canary is taken back for no fewer errors, and only if they exceed its allowance by this many standard
    /// deviations.
    public static let canaryErrors: UInt64 = 3
    public static let canaryDeviations = 3.0
    /// Response times are compared only with this many requests on both sides, and only if they differ by this much.
    public static let canaryRequests: UInt64 = 20
    public static let canaryMilliseconds = 50.0
    /// How long a trial waits for the old tasks of a service that has slept.
    public static let canaryWakeTime = Duration.seconds(120)
    /// How often the figures in the status of a canary's update are rewritten.
    public static let canaryStatusInterval = Duration.seconds(10)
    /// A task's usage counts only after it has run this long.
    public static let warmUp = Duration.seconds(30)
    /// The first VXLAN network identifier allocated, as in Docker.
    public static let firstVNI: UInt32 = 4096
    public static let lastVNI: UInt32 = 0xff_ffff
    /// The ingress network needs an address for each node and each task that publishes ports. This gives 4,093, if the
    /// pools have room.
    public static let ingressPrefixLength: UInt8 = 20
    /// One in this many addresses of a network is reserved for tasks when virtual IPs are allocated.
    public static let taskReserveDivisor = 8
    /// Like `taskReserveDivisor`, for a service's further virtual IPs in a network.
    public static let extraVirtualIPReserveDivisor = 2
    /// The range for published ports without a requested number.
    public static let dynamicPorts: ClosedRange<UInt16> = 30_000...32_767
    /// Maximum accounts of a service's revisions that a pull tries. Registries lock a user out after many failures.
    static let earlierAccounts = 2
    /// Maximum new tasks in one trial placement.
    public static let trialTasks = 20_000
    /// Maximum passes in which a trial retries services with an affinity to others.
    public static let trialPasses = 10
    /// The events of a plan, in all and in one transaction. A deployment must fit into a transaction with all of them.
    public static let planEventBytes = 900 << 10
    public static let planEventBytesPerTransaction = 64 << 10
    public static let planEventsPerTransaction = 200
    public static let warningsPerPlanEvent = 32
    /// Revisions kept per service and stack, including the current one.
    public static let revisions = 10
    /// Deployments of other services that a failed version may outlast before rollbacks no longer skip it.
    public static let deploymentsPastFailure = 2
    public static let memoryMinimumBytes: Int64 = 4 << 20
    public static let cpuMinimumNanoCPUs: Int64 = 1_000_000
    /// Consecutive runs with all transactions refused after which a loop backs off. The backoff doubles with each
    /// further one.
    public static let refusedRunsBeforeBackoff = 3
    public static let refusedLoopBackoff = Backoff(first: .milliseconds(100), ceiling: .milliseconds(6400))
    /// A leader's wall clock has jumped if it gains or loses more than this between two runs of the loops.
    static let clockJump = Duration.seconds(1)
    /// Maximum nodes named in an error message; the others are only counted.
    public static let namedNodes = 5
    /// Maximum lag, in entries, at which a Raft learner may be promoted or a voter may take over leadership.
    public static let followerLagEntries: UInt64 = 100
}
