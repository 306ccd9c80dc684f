/// The faults that a run can inject.
public enum Fault: Int, CaseIterable, Sendable {
    case messageLost, messageLate, messageReordered, messageDoubled, messageBlocked, peerReportedUnreachable,
        snapshotTransferFailed
    case partitionSplit, partitionLeaderAlone, partitionOneWay, partitionBridge, partitionRing
    case processKilled, processPaused, powerCut, powerCutEverywhere, crashAtDirective, newLeaderDoomed, newLeaderCutOff,
        crashAtDiskOperation, restartedUnderLease, diskLost
    case unsyncedWriteLost, unsyncedWriteSurvived, tornWrite, folderEntryLost
    case diskFull, slowSync, corruptedWrite
    case clockDrift, wallClockJump, machineSuspended
    case agentKilled, agentRebooted, agentCutOff, agentSessionBroken, containerFailed, agentRecordLost
    case agentPartedFromManager, agentSessionHalfOpen, agentWithdrawalLate, agentOutage
    case agentShutDown, dataDiskLost, dataDiskReverted, agentClockWrong, stopSignalIgnored, sickNodeRejectedTask
    case refreshFoundFullDisk, moveFoundFullDisk
}

/// The kinds of directive that a member gives its shell.
public enum DirectiveKind: Int, CaseIterable, Sendable {
    case status, send, persist, persistTruncating, persistSnapshot, sendSnapshot, installSnapshot, apply, serveReads
}

/// Situations in which a checker had something to check. A run without them proves nothing.
public enum Interest: Int, CaseIterable, Sendable {
    case leaderElected, leaderHadToHoldHistory, rivalJudged, sameEntryAppliedElsewhere, sameEntryWrittenElsewhere,
        statesCompared, stateComparedAfterSnapshot
    case restarted, tornTailCut, damageRefused, snapshotTaken, logCompacted
    case snapshotAdoptedBehindLaterEntries, asideSnapshotDiscarded, asideSnapshotFailed, asideSnapshotInterrupted
    case receivedSnapshotRefused, receivedSnapshotDiscarded, receivedSnapshotFailed, receivedSnapshotInterrupted
    case writeAcknowledged, writeRefusedAsStale, writeOfUnknownOutcome, writeRepeated
    case earlierAttemptFound, earlierAttemptRefuted
    case readByLeader, readByFollower, readByLease
    case readOverlappedWrite, keyHistoryChecked
    case learnerAdded, learnerPromoted, voterRemoved, voterDemoted, changedJointly, membershipsCompared,
        leadershipTransferred, lostManagerReplaced, managerDemotedAndPromoted, promotedAgainAtOnce,
        voteAskedAfterRestart
    case managersPromotedTogether, managersDemotedTogether, managersSwapped, leaderGaveWay, demotionRefused,
        removalTakenBack,
        nodeRetired
    case loopWrote, loopWasRefused, agentRegistered, assignmentsSent, containerStarted, taskWentOn, slotHandedOver
    case addressesChecked, virtualIPGiven, stableNameGiven, addressReused, vniReused, portReused, removedNetworkHeld
    case slotsChecked, nodeLost, nodeDrained, drainedTaskRelieved, servingTaskRelieved, nodeRemoved,
        removedNodeTurnedAway, serviceScaled, serviceUpdated, serviceRebalanced, serviceRemoved
    case updateCompleted, updatedBesideWaitingReplica, rollbackCompleted, jobSlotDone, servingTaskStopped,
        volumeFoundAgain, folderFoundAgain, writtenFolderKept, deafVersionStopped, stoppedFirstForRoom,
        sidecarStarted
    case drainEndedEarly
    case backupAwaited, drillPassedOver, leaderDiedInRecovery
    case lateFailureTakenBack, probationOutlivedOutage, leaderDiedInProbation
    case jobTimedOut, relievedBeforeShutdown
    case volumeMoved, moveCancelled, standbyTookOver, fencingChecked, startedOnHandedOverData, completeDataDeleted
    case startedOnOlderCopy, startedOnRestoredData, startedEmptyOnRequest, metLimitOfRestore, startedAfterNamedLoss,
        leaseRanOut, restoredWithOtherWorkers
    case waitingTaskAnswered, choiceCarriedOut, agentRefusedOtherData, copyOutlivedBySuccessor
    case serviceRenamed, volumeRenamed, anonymousVolumeNamed, volumeRemoved, restoredForLostNode, clusterRestored
    case nodeLeft, nodeVacated, lastRefreshFailed, tookOverAfterOrderlyEnd
    case sickNodeAvoided, rejectingNodeAvoided, handedOverBesideFirewall
    case stickyReplicaKeptData, replicaKeptData, replicaLeftData, replicaMoved, replicaTookOver
    case stickyReplicaKeptAddress, replicaDrainedWithinBudget, memberDrainedInTurn, memberUpdatedInTurn
    case startedOnOneInstant, anonymousVolumeKeptBesideOthers, volumesMovedTogether, volumesTookOverTogether
    case movedOffFullDisk, fullDiskAvoided, longWaitExplained, takeoverAwaited
    case deploymentEndedWhole, deploymentRolledBack, deploymentTakenOver, deploymentCancelled, deploymentRetried
    case clientEndedWhole, imageAwaitedHook, storeRolledBack, rollbackUndone
    case writtenAfterHook, dependencyAwaited, deployedBesideRival, rollbackKeptScaling
    case fullDiskFreedByUpdate, fullDiskKeptOldTasks
    case stackStopped, stackStartedInOrder
    case addressComparedWithView, replicaJoinedVolume
    case formatRaised
    case clusterConverged, servicesConverged
}

/// Counts of faults, directives and checked situations.
public struct Coverage: Sendable {
    public private(set) var faults = [Int](repeating: 0, count: Fault.allCases.count)
    public private(set) var directives = [Int](repeating: 0, count: DirectiveKind.allCases.count)
    public private(set) var interests = [Int](repeating: 0, count: Interest.allCases.count)

    public init() {}

    mutating func note(_ fault: Fault) { faults[fault.rawValue] += 1 }
    mutating func note(_ directive: DirectiveKind) { directives[directive.rawValue] += 1 }
    mutating func note(_ interest: Interest, _ times: Int = 1) { interests[interest.rawValue] += times }

    public subscript(interest: Interest) -> Int { interests[interest.rawValue] }
    public subscript(fault: Fault) -> Int { faults[fault.rawValue] }

    public static func += (sum: inout Coverage, other: Coverage) { sum.add(other.counts) }

    /// The name and count of every item that should occur, in a fixed order.
    public var lines: [(group: String, name: String, count: Int)] {
        Fault.allCases.map { ("fault", "\($0)", faults[$0.rawValue]) }
            + DirectiveKind.allCases.map { ("directive", "\($0)", directives[$0.rawValue]) }
            + Interest.allCases.map { ("case", "\($0)", interests[$0.rawValue]) }
    }

    /// The items that never occurred.
    public var missing: [String] { lines.filter { $0.count == 0 }.map { "\($0.group) \($0.name)" } }

    /// Only the counts, for passing to another process.
    public var counts: [Int] { faults + directives + interests }

    /// Adds another process's counts; ignores an array of the wrong length.
    public mutating func add(_ counts: [Int]) {
        guard counts.count == self.counts.count else { return }
        for index in faults.indices { faults[index] += counts[index] }
        for index in directives.indices { directives[index] += counts[faults.count + index] }
        for index in interests.indices { interests[index] += counts[faults.count + directives.count + index] }
    }
}

/// A run's counts, shared by all its parts.
final class CoverageCounter {
    private(set) var value = Coverage()

    func note(_ fault: Fault) { value.note(fault) }
    func note(_ directive: DirectiveKind) { value.note(directive) }
    func note(_ interest: Interest, _ times: Int = 1) { value.note(interest, times) }
}
