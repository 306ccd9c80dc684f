/// The parameters of a run, drawn from its seed. Each kind of fault is disabled in many runs, so that no fault masks
/// another's effects (swarm testing).
public struct SimulationOptions: Sendable {
    public let seed: UInt64
    /// Whether a ``Script`` replaces the random faults and operators. Such runs have one manager and three workers.
    public let isScripted: Bool
    /// The initial number of voters.
    public let managers: Int
    /// Managers that may join later.
    public let joiners: Int
    /// Whether learners are promoted as soon as they have caught up, rather than by an operator.
    public let promotesLearners: Bool
    public let clients: Int
    public let keys: Int
    public internal(set) var faultSeconds: Int
    /// Machines that run tasks. With 0, the run tests only the managers and no control loops run.
    public let workers: Int
    public let services: Int
    /// The managers' states are compared at every multiple of this index.
    var entriesBetweenComparisons: UInt64 { isBadDay ? 512 : workers > 0 ? 64 : 16 }
    /// Operator actions on services and nodes, per minute.
    public let operations: Int
    public let heartbeatSeconds: Int
    public let taskFailuresPerMille: Int
    public let agentKills: Int
    public let agentReboots: Int
    public let agentCutOffs: Int
    public let readPercent: Int
    public let thinkMilliseconds: Int
    public let valueBytes: Int

    public let entriesBetweenSnapshots: UInt64
    public let entriesKeptBehindSnapshot: UInt64
    public let segmentBytes: Int
    public let isStorageAsynchronous: Bool
    public let isApplicationAsynchronous: Bool
    public let syncMicroseconds: Int

    public let delayMicroseconds: Int
    public let isNetworkOrdered: Bool
    public let lossPerMille: Int
    public let doublePerMille: Int
    public let latePerMille: Int

    // Rates per minute.
    public let partitions: Int
    public let kills: Int
    public let pauses: Int
    public let powerCuts: Int
    public let powerCutsEverywhere: Int
    public let directiveCrashes: Int
    public let diskCrashes: Int
    public let fullDisks: Int
    public let slowDisks: Int
    public let corruptions: Int
    public let clockJumps: Int
    public let suspensions: Int
    public let usesLeases: Bool
    public let appendBytes: Int
    /// The percentage of newly elected leaders that crash soon after.
    public let newLeaderCrashPercent: Int
    /// The percentage of newly elected leaders that are cut off immediately or shortly after.
    public let newLeaderCutOffPercent: Int
    public let membershipChanges: Int
    public let transfers: Int
    /// The maximum drift of each clock, in either direction.
    public let driftPerMille: Int
    /// Partitions between an agent and one manager, per minute.
    public let agentPartitions: Int
    public let nodeRemovals: Int
    /// Disk losses, promotions and demotions per minute. Only in runs without other membership changes.
    public let replacements: Int
    /// Initial workers that may become managers, in runs with replacements.
    public let spareMachines: Int
    /// Whether leaders reconcile the Raft membership with the nodes' specs and promote learners that have caught up.
    var keepsRoles: Bool { promotesLearners || replacements > 0 }
    /// The percentage of restarts that are shorter than the time for which a lease can bind a vote.
    public let quickRestartPercent: Int
    /// Restarts of a voter just as another voter, cut off from the leader, requests its vote.
    public let restartsUnderLease: Int
    /// The longest pause between two disk operations of a background snapshot write.
    public let snapshotPaceMicroseconds: Int
    /// The percentage of operator actions that concern networks.
    public let networkPercent: Int
    /// The percentage of new services that are jobs.
    public let jobPercent: Int
    /// Whether there is always a job, and each has a schedule with a timeout.
    var hasSchedules: Bool { kind == .services && seed % 5 == 4 }
    /// The percentage of new services, other than jobs, that have one task with a volume.
    public let volumePercent: Int
    /// Whether services have binds whose folders are created once. No node is removed in such runs.
    public let hasFolders: Bool
    /// The percentage of endpoint withdrawals that a machine applies seconds late.
    public let lateWithdrawalPercent: Int
    /// Whether nodes list the tasks that they have dropped. Otherwise each drain takes its full time, as with 0.9.0.
    var listsDroppedTasks: Bool { seed % 24 == 17 }
    /// Moves, cancellations and other operator actions on volumes, per minute.
    public let volumeOperations: Int
    /// Losses of a worker that are long enough for a standby copy to take over, per minute.
    public let agentOutages: Int
    /// Whether replicated services have a limit of replicas per node, so that some replicas wait for a node.
    public let limitsReplicas: Bool
    /// Updates to a version that never listens, or back from it, per minute.
    public let listenerOperations: Int
    /// New sidecars, and restarts and crashes of them or their owners, per minute.
    public let sidecarOperations: Int
    /// Whether the following events may occur. Such runs have no registers and no changes of the managers, whose histories
    /// a restore of the cluster would undo.
    public let isBadDay: Bool
    // Rates per minute.
    public let shutdowns: Int
    /// Shutdowns that wait for the replacement of their tasks.
    public let handovers: Int
    public let dataDiskLosses: Int
    /// `leave`, and `node rm` of a node that may be up.
    public let departures: Int
    public let renames: Int
    public let volumeRestores: Int
    public let volumeRemovals: Int
    public let clusterRestores: Int
    /// The maximum error of each worker's wall clock, in either direction.
    public let agentClockErrorSeconds: Int
    /// The percentage of databases that write until the end of a long grace period.
    public let stubbornPercent: Int
    /// Whether the managers' machines and their network are left alone, so that more happens to the volumes.
    public let sparesManagers: Bool
    /// Whether the nodes of databases with standby copies are lost one after the other, and operators only watch.
    public let isOfTakeovers: Bool
    /// Workers that fall sick, per minute.
    public let ailments: Int
    /// Whether databases have several replicas, each with volumes of its own.
    public let hasReplicas: Bool
    /// The percentage of new databases that have several mounts.
    public let mountPercent: Int
    /// Whether programs begin with only an anonymous volume, to which most write only when they are stopped.
    var hasSavers: Bool { seed % 144 == 87 }
    /// Workers' data disks that fill up, per minute.
    public let fullDataDisks: Int
    /// Deployments of stacks, and changes by hand or cancellations meanwhile, per minute.
    public let deployments: Int
    public let interventions: Int
    /// Updates of all members of an `x-quorum`, and drains of several nodes, per minute.
    public let quorumOperations: Int
    /// The number of those members that may be away at a time.
    public let quorumBudget: UInt64

    public init(seed: UInt64, isScripted: Bool = false) {
        let chance = Chance(seed: seed)
        func rate(_ most: Int) -> Int { isScripted || chance.percent(45) ? 0 : chance.pick(1...most) }
        self.seed = seed
        self.isScripted = isScripted
        // Runs about volumes need several workers, and minutes for a takeover. They are chosen by the seed itself, so
        // that all other runs draw the same options.
        let (hasReplicas, hasMounts) = (seed % 24 == 8, seed % 24 == 15)
        self.hasReplicas = hasReplicas
        // A third of those are bad days, and a third are about takeovers.
        let third = hasReplicas || hasMounts ? seed / 24 % 3 : nil
        let isBadDay = seed % 12 == 4 || third == 1
        self.isBadDay = isBadDay
        let isOfTakeovers = seed % 24 == 11 || third == 2
        self.isOfTakeovers = isOfTakeovers
        let isOfVolumes = seed % 12 == 10 || isBadDay || isOfTakeovers || third == 0
        limitsReplicas = seed % 12 == 5
        let isOfListeners = seed % 24 == 23
        let isOfSickness = seed % 24 == 20
        let isOfStacks = [0, 19].contains(seed % 48)
        let isOfQuorums = seed % 24 == 9
        let isOfSidecars = seed % 48 == 13
        let isOfHandovers = seed % 48 == 30
        let hasFolders = seed % 48 == 45
        self.hasFolders = hasFolders
        let isLong = hasFolders || isOfSidecars || isOfListeners || isOfSickness || isOfStacks || isOfQuorums
        managers = isScripted ? 1 : chance.pick(isBadDay ? [1, 1, 3] : [1, 2, 3, 3, 3, 3, 3, 4, 5, 5]) ?? 1
        let changesMembership = chance.percent(50) && !isBadDay && !isScripted
        joiners = changesMembership ? chance.pick(1...3) : 0
        promotesLearners = chance.percent(60)
        clients = isBadDay || isScripted ? 0 : chance.pick(2...6)
        keys = chance.pick(1...4)
        faultSeconds = chance.pick(20...60) * (isOfVolumes ? 4 : isLong ? 2 : 1)
        let needsWorkers: Bool = isOfVolumes || limitsReplicas || isLong || isOfHandovers
        workers = isScripted ? 3 : needsWorkers ? chance.pick(2...4) : chance.percent(60) ? 0 : chance.pick(1...4)
        services = chance.pick(1...3) + (isOfQuorums ? 1 : 0)
        operations = isOfTakeovers || isOfStacks ? 0 : chance.pick(5...(isOfListeners || isBadDay ? 15 : 60))
        heartbeatSeconds = chance.pick(1...4)
        taskFailuresPerMille = rate(60)
        agentKills = rate(isOfTakeovers ? 1 : 10)
        agentReboots = rate(isOfTakeovers ? 1 : 6)
        agentCutOffs = isOfTakeovers ? 0 : rate(8)
        readPercent = chance.pick(20...70)
        thinkMilliseconds =
            chance.pick(10...400) + (isOfVolumes || isLong ? 2_000 : 0)
        valueBytes = chance.pick(0...200)
        entriesBetweenSnapshots = UInt64(chance.pick(8...150) + (isBadDay ? 100 : 0))
        entriesKeptBehindSnapshot = UInt64(chance.percent(30) ? 0 : chance.pick(0...40))
        segmentBytes = chance.pick(1...8) << 10
        isStorageAsynchronous = chance.percent(35)
        isApplicationAsynchronous = chance.percent(25)
        syncMicroseconds = chance.pick(50...8_000)
        delayMicroseconds = chance.pick(100...30_000)
        isNetworkOrdered = chance.percent(50)
        lossPerMille = rate(120)
        doublePerMille = rate(100)
        latePerMille = rate(80)
        partitions = rate(20)
        kills = rate(15)
        pauses = rate(10)
        powerCuts = rate(20)
        powerCutsEverywhere = rate(4)
        directiveCrashes = rate(15)
        diskCrashes = rate(40)
        fullDisks = rate(4)
        slowDisks = rate(8)
        corruptions = rate(4)
        clockJumps = rate(10)
        suspensions = rate(10)
        usesLeases = chance.percent(50)
        appendBytes = chance.percent(50) ? 1 << 20 : chance.pick(1...400)
        newLeaderCrashPercent = rate(70)
        newLeaderCutOffPercent = rate(70)
        membershipChanges = changesMembership ? chance.pick(4...40) : 0
        transfers = rate(8)
        driftPerMille = rate(80)
        agentPartitions = rate(12)
        nodeRemovals = hasFolders || isBadDay || isOfTakeovers || isOfSickness ? 0 : rate(4)
        // The nodes of these runs' managers have no agent, and a folder is created only once all nodes have answered.
        replacements =
            changesMembership || isBadDay || isScripted || chance.percent(40) || hasFolders ? 0 : chance.pick(2...20)
        quickRestartPercent = rate(60)
        restartsUnderLease = usesLeases ? rate(40) : 0
        spareMachines = replacements > 0 ? chance.pick(0...2) : 0
        snapshotPaceMicroseconds = chance.pick(0...([2_000, 2_000, 400_000, 400_000, 3_000_000][chance.pick(0...4)]))
        networkPercent = rate(60)
        jobPercent = isOfSickness ? 40 : isOfQuorums ? 0 : rate(60)
        volumePercent = isOfSickness ? 0 : rate(60)
        lateWithdrawalPercent = rate(100)
        volumeOperations = isOfVolumes ? chance.pick(6...40) : 0
        agentOutages = isOfVolumes && !isOfTakeovers ? rate(2) : 0
        listenerOperations = isOfListeners ? chance.pick(6...20) : 0
        sidecarOperations = isOfSidecars ? chance.pick(10...30) : 0
        func badDayRate(_ most: Int) -> Int { isBadDay ? rate(most) : 0 }
        shutdowns = hasReplicas && !isOfTakeovers ? chance.pick(1...3) : badDayRate(3)
        dataDiskLosses = badDayRate(2)
        departures = badDayRate(2)
        renames = badDayRate(6)
        volumeRestores = badDayRate(30)
        volumeRemovals = badDayRate(10)
        clusterRestores = badDayRate(1)
        agentClockErrorSeconds = badDayRate(1_200)
        stubbornPercent = badDayRate(100)
        sparesManagers = (isBadDay || isOfTakeovers || isOfSickness || isOfStacks || isOfQuorums) && chance.percent(50)
        ailments = isOfSickness ? chance.pick(4...15) : 0
        mountPercent = hasMounts ? 100 : hasReplicas ? rate(60) : 0
        fullDataDisks = third == nil ? 0 : rate(3)
        deployments = isOfStacks ? chance.pick(6...25) : 0
        interventions = isOfStacks ? rate(20) : 0
        quorumOperations = isOfQuorums ? chance.pick(6...25) : 0
        quorumBudget = isOfQuorums && chance.percent(25) ? 2 : 1
        handovers = isOfHandovers ? chance.pick(6...20) : 0
    }
}

extension SimulationOptions: CustomStringConvertible {
    public var description: String {
        Mirror(reflecting: self).children.map { "\($0.label ?? "?")=\($0.value)" }.joined(separator: " ")
    }
}
