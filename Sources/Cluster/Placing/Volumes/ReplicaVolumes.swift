public import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Keeps a replica with volumes of its own from starting on empty ones while their node is away on purpose.
struct ReplicaWait {
    let text: String
    /// Nil if the end of a move ends the wait.
    let end: Timestamp?

    /// Nil if the task need not wait.
    ///
    /// - Parameters:
    ///   - steadySince: see ``SteadyClock``. The time during which the whole cluster was off does not count.
    ///   - isCovered: whether another replica keeps the service up meanwhile.
    init?(
        of task: ClusterTask, for home: Node, _ tables: ClusterTables, now: Timestamp, steadySince: Timestamp,
        isCovered: Bool
    ) {
        let isDown = home.status.state == .down
        let isShutDown = home.status.cause == .shutDown && !isMutant("SHUTDOWN_TAKEN_FOR_LOSS")
        // After a restore of the cluster, the node may still run the replica while it looks for the managers.
        let isStranded = home.status.state == .disconnected && !isMutant("STRANDED_NODE_LEFT")
        let isDrained = !isDown && home.spec.availability == .drain
        guard isDown ? isShutDown || isMutant("LOST_NODE_AWAITED") : isDrained || isStranded else { return nil }
        let own = task.slotVolumes.compactMap(home.volumes.named).filter { tables.isOwn($0, of: home.id) }
        let isMoving = tables.transfers.contains { move in
            move.phase.isMoving && move.source == home.id && own.contains { move.volumes.contains($0.name) }
        }
        let state = isDown ? "was shut down" : isDrained ? "is drained" : "is disconnected"
        let place = "its volumes are on node \(home.hostname), which \(state)"
        if isMoving, isDrained {
            (text, end) = (place + "; it starts once they have moved", nil)
            return
        }
        let since = (isDown ? home.status.since : task.meta.createdAt).past(at: now)
        let limit = max(since, steadySince) + OrchestrationLimits.replicaHomeTimeout
        // A volume that is reported as unwritten counts too: many programs first save their data when they are stopped.
        guard limit > now, !own.isEmpty, home.satisfies(task.spec.placement), isCovered else { return nil }
        end = limit
        text =
            "\(place); after \(OrchestrationLimits.replicaHomeTimeout.inWords) it starts elsewhere, on empty ones. "
            + "With the label \(SlotHomes.label)=true it waits without a limit, with false not at all"
    }
}

extension ClusterTables {
    /// Whether a task leaves the node on which its version keeps failing. A broken version would take every replica to
    /// empty volumes, so these stay unless the version has served on another node throughout the last attempt.
    func mayLeave(failing task: ClusterTask, on home: NodeID) -> Bool {
        guard services[task.serviceID]?.spec.hasReplicaVolumes == true else { return true }
        let same = tasks(of: task.serviceID).filter { $0.serviceVersion == task.serviceVersion }
        let since = same.filter { $0.slot == task.slot && $0.hasFailed }.map(\.meta.createdAt).max()
        return same.contains {
            $0.isActive && $0.nodeID != home && $0.status.isServing
                && $0.status.stateSince <= since ?? task.meta.createdAt
        }
    }
}

extension ClusterTask {
    /// The names of the local volumes that only this task's slot mounts.
    public var slotVolumes: [String] {
        spec.container.mounts.compactMap(\.folderName).filter(Mount.isOfSlot).map {
            expanded($0, on: NodeNames(NodeID(value: 0), nil))
        }
    }
}

extension TransferPass {
    /// Whether a drain has to let other replicas return before it stops these tasks; see ``DrainBudget``.
    mutating func awaitsOtherReplicas(_ tasks: [ClusterTask]) -> Bool {
        guard tasks.contains(where: { budget.delays($0, tables, now: now) }) else { return false }
        _ = hasPassed(OrchestrationLimits.drainBudgetInterval, since: now)
        return true
    }
}

extension ServiceSpec {
    /// Says once, when the replicas get volumes of their own, in which cases they start without them.
    public func warningsOfReplicaVolumes(replacing former: ServiceSpec?) -> [String] {
        guard hasReplicaVolumes, former?.hasReplicaVolumes != true else { return [] }
        return [
            "a replica of \(name) starts on an empty volume if its node is lost, or is shut down for more than "
                + "\(OrchestrationLimits.replicaHomeTimeout.inWords): to let it wait for its data, set `x-sticky: true` "
                + "(the label \(SlotHomes.label)=true)"
        ]
    }
}
