public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// The step that a prepared task needs because its predecessor has left an anonymous volume on another node.
///
/// Many images declare a volume that their program never writes. Such a volume ties no task to its node, so an update
/// or a drain prepares the next task anywhere. But a program may first write when it stops, as Redis does. The next
/// task then returns to that node, if it fits there and needs no other image or mounts. Otherwise it might not start
/// there, so the volume follows it. An unwritten volume causes no move and no wait.
public enum LateWrite {
    /// Store the cluster with this new move. No task uses the volume, so the move begins with its last round.
    case move(Cluster)
    /// The move is under way. It has the limits of every switch.
    case wait
    /// The move has ended, cannot be made, or is not needed. Replace the task by one on this node, which has the data.
    case placeAgain(NodeID)

    /// Nil if the task can start.
    ///
    /// - Parameter slot: the tasks of the slot, oldest first. None of them runs.
    public init?(
        missedBy task: ClusterTask, in slot: [ClusterTask], _ tables: ClusterTables, now: Timestamp,
        random: inout SeededRandom
    ) {
        guard task.slot > 0, !task.isUnassigned, let node = task.nodeID, !isMutant("LATE_WRITE_LEFT"),
            let tie = tables.services[task.serviceID]?.spec.localVolumeTie
        else { return nil }
        let key = VolumeTransfer.Slot(of: task)
        let move = tables.transfers.last { move in
            guard move.target == node, move.slots.contains(key), let source = tables.nodes[move.source] else {
                return false
            }
            return tables.unboundVolumes(of: task, on: source).contains(where: move.volumes.contains)
        }
        if move?.phase == .switching {
            self = .wait
            return
        }
        // No task is placed again twice: its successor has a binding, or does not await a predecessor.
        guard tie == .firm || tie == .preferred && task.awaitsPredecessor else { return nil }
        if let move, move.phase == .switched, move.volumes.allSatisfy({ tables.ownVolume($0, on: node) != nil }) {
            self = .placeAgain(node)
            return
        }
        // A task on a removed node may only have been prepared, and has left nothing to return to.
        let former = slot.last {
            $0.status.container != nil && $0.desiredState != .remove && $0.id != task.id
                && ($0.nodeID.flatMap { tables.nodes[$0] } != nil || isMutant("ORPHAN_HIDES_LATE_WRITE"))
        }
        guard let home = former?.nodeID.flatMap({ tables.nodes[$0] }), home.id != node, home.isHeard else { return nil }
        let volumes = tables.unboundVolumes(of: task, on: home).filter { tables.ownVolume($0, on: home.id) != nil }
        // A rollback of a changed constraint needs the data where it is.
        guard let volume = volumes.first, let former, home.satisfies(task.spec.placement) else { return nil }
        let fits = task.preferredNode == nil && tables.hasRoom(for: task, now: now, on: { $0.id == home.id })
        // One of several replicas also leaves a volume that the scheduler knows of, if its node cannot take the task.
        guard tie == .firm || fits else { return nil }
        let (new, old) = (task.spec.container, former.spec.container)
        if fits, new.image == old.image, new.mounts == old.mounts, tie != .firm || tables.home(of: task) == home.id {
            self = .placeAgain(home.id)
            return
        }
        // Without a binding, the task's node would choose an older volume that it has of the slot.
        let hasOlder = tie != .firm && tables.nodes[node].map { tables.unboundVolumes(of: task, on: $0) } != []
        guard move?.phase != .cancelled, !hasOlder,
            var (cluster, next) = try? VolumeMoves.start(
                volume, from: home.id, to: node, bytesPerSecond: 0, isForced: false, id: TransferID(using: &random),
                in: tables, now: now)
        else {
            // A task whose other volumes are on its node stays with those.
            guard tie == .preferred || tables.home(of: task) == home.id else { return nil }
            self = .placeAgain(home.id)
            return
        }
        next = next.entering(.switching, at: now)
        (next.volumes, next.slots) = (Set(next.volumes + volumes).sorted(), Set(next.slots + [key]).sorted())
        next.isOfDrain = home.spec.availability == .drain
        cluster.transfers = cluster.transfers.map { $0.id == next.id ? next : $0 }
        self = .move(cluster)
    }
}

extension TransferPass {
    /// Another attempt to move the anonymous volumes of a task that waits for this drained node; nil if none is due.
    func retriedLateMove(from node: Node, _ random: inout SeededRandom) -> VolumeTransfer? {
        for failed in transfers where failed.source == node.id && failed.phase == .cancelled && failed.isOfDrain {
            let related = transfers.filter { $0.overlaps(failed) }
            let tasks = failed.slots.flatMap(tables.tasks(in:)).filter(\.isActive)
            guard related.count < OrchestrationLimits.drainMoveAttempts,
                related.allSatisfy({ $0.phase == .cancelled && !$0.fault.isEmpty }), let task = tasks.first,
                tasks.allSatisfy(\.isUnassigned), tables.home(of: task) == node.id,
                failed.volumes.allSatisfy({ tables.ownVolume($0, on: node.id)?.isAnonymous == true })
            else { continue }
            let open = tables.nodes.sorted.filter { other in
                other.isAvailable && other.satisfies(task.spec.placement)
                    && !related.contains(where: other.hasAnyCopy)
            }
            guard let target = open.first(where: { $0.id != failed.target }) ?? open.first else { continue }
            return VolumeTransfer(
                id: TransferID(using: &random), volumes: failed.volumes, source: node.id, target: target.id,
                phase: .copying, since: now, slots: failed.slots, isOfDrain: true)
        }
        return nil
    }
}

extension ClusterTables {
    /// The volumes on a move's source that the task needs. One that another move has handed over is not among them, and
    /// neither is one that a ``LateWrite`` brings afterwards.
    func volumesToMove(for task: ClusterTask, from source: Node) -> [String] {
        let isAhead = !task.isUnassigned && task.nodeID != source.id
        let bound = services[task.serviceID]?.volumeBindings.map(\.volume) ?? []
        let late = isAhead ? unboundVolumes(of: task, on: source).filter { !bound.contains($0) } : []
        return volumeNames(of: task, on: source).filter { name in
            !late.contains(name) && source.volumes.named(name).map { isOwn($0, of: source.id) } == true
        }
    }

    /// The slot's written anonymous volumes on the node, at paths where the task has neither a binding nor another mount.
    fileprivate func unboundVolumes(of task: ClusterTask, on node: Node) -> [String] {
        let user = "\(task.serviceName).\(task.slot)"
        return node.volumes.filter { volume in
            guard volume.service == task.serviceID, volume.usedBy == user, let data = volume.data, data.isWritten,
                !data.target.isEmpty, !task.volumeBindings.contains(where: { $0.target == data.target })
            else { return false }
            return task.spec.container.mounts.first { $0.bindingTarget == data.target }?.isAnonymous ?? true
        }.map(\.name)
    }
}
