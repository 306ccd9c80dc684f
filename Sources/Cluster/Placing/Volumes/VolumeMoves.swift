public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// Users' requests about transfers. Each returns the cluster object to propose; `VolumesLoop` does the rest.
public enum VolumeMoves {
    /// Begins to move a volume, together with those that its tasks use too.
    ///
    /// - Parameter isForced: if the source is down, the target's standby copy takes over, however old it is.
    /// - Returns: also the transfer, which has the id of a standby copy on the target if there is one.
    public static func start(
        _ volume: String, from: NodeID, to: NodeID, bytesPerSecond: UInt64, isForced: Bool, id: TransferID,
        in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> (cluster: Cluster, transfer: VolumeTransfer) {
        var (cluster, source, target, group) = try subjects(volume, from, to, tables)
        func refuse(_ text: String) -> Failure {
            Failure(.failedPrecondition, "the volume \(volume) cannot move to node \(target.hostname): \(text)")
        }
        var move = VolumeTransfer(
            id: id, volumes: group.volumes, source: from, target: to, phase: .copying, since: now, slots: group.slots,
            bytesPerSecond: bytesPerSecond)
        let related = cluster.transfers.filter { $0.overlaps(move) }
        let standby = related.first { $0.phase == .standby && $0.target == to }
        if source.status.state != .ready {
            // A move that began as a standby copy has a complete copy too.
            guard
                let standby = related.first(where: {
                    ($0.phase.isSending || $0.keepsCopy) && $0.target == to && target.copy(for: $0)?.dataTime != nil
                }),
                let dataTime = target.copy(for: standby)?.dataTime
            else {
                throw refuse(
                    "node \(source.hostname) is down, and \(wayOut(for: volume, of: source, related, tables))")
            }
            guard target.description?.restoredAt == nil else {
                throw refuse("it has not reported since the cluster was restored, and may no longer have the copy")
            }
            guard isForced else {
                throw refuse(
                    "node \(source.hostname) is down; --force continues with the standby copy, which lacks what was "
                        + "written after \(dataTime.rfc3339)")
            }
            cluster.overruleLeases(of: from, volumes: standby.volumes, in: tables)
            move = standby.takenOver(withDataOf: dataTime, at: now)
            // Since its last report, the target may have made a held copy part of a newer transfer. It promotes a copy
            // only by the order of the transfer that has it, so both are handed over.
            let newer = related.filter {
                $0.id != move.id && $0.phase.isSending && $0.target == to && $0.volumes == move.volumes
            }
            cluster.transfers = cluster.transfers.filter { !newer.contains($0) }.flatMap { other in
                other.id == move.id ? newer.map { $0.takenOver(withDataOf: dataTime, at: now) } + [move] : [other]
            }
            return (cluster, move)
        }
        for volume in group.volumes.compactMap(source.volumes.named) {
            if let problem = tables.reversion(of: volume, on: source) { throw refuse(problem.text) }
        }
        for service in tables.services.sorted {
            for binding in service.volumeBindings where binding.node == from && group.volumes.contains(binding.volume) {
                if binding.choice == nil { continue }
                throw refuse(
                    "\(Remedy.useVolume) has chosen other data for \(service.spec.name): wait until its task has started"
                )
            }
        }
        var choice = TargetChoice(tables, now: now)
        if let other = related.first(where: { $0.phase.isMoving }) {
            // The same request again only follows the move.
            if other.target == to { return (cluster, other) }
            guard other.isOfDrain, other.phase == .copying else {
                let name = tables.nodes[other.target]?.hostname ?? "\(other.target)"
                throw refuse("it is moving to node \(name); \(Remedy.cancelMove(volume)) ends that")
            }
            cluster.transfers = cluster.transfers.map { $0.id == other.id ? tables.withdrawn($0, "", at: now) : $0 }
        }
        if let obstacle = group.obstacle ?? choice.obstacle(to: group, from: source, on: target) {
            throw refuse(obstacle + adviceOnFormerVersion(in: group, on: target, tables))
        }
        if let obstacle = rival(of: move, on: target, tables) { throw refuse(obstacle) }
        if let standby, standby.volumes == move.volumes { (move.id, move.sender) = (standby.id, standby.sender) }
        cluster.transfers.removeAll { $0.id == standby?.id }
        keepAside(move.volumes, on: to, &cluster, now: now)
        return (try adding(move, to: cluster), move)
    }

    /// Ends a move that is not decided yet. The tasks stay on the source, or return to it.
    public static func cancel(
        _ volume: String, on source: NodeID, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> Cluster {
        let move = tables.transfers.first { $0.phase.isMoving && $0.source == source && $0.volumes.contains(volume) }
        guard let move, var cluster = tables.cluster else {
            throw Failure(.failedPrecondition, "the volume \(volume) is not moving, or has arrived already")
        }
        guard !move.isOfDrain else {
            let name = tables.nodes[source]?.hostname ?? "\(source)"
            throw Failure(
                .failedPrecondition,
                "the volume \(volume) moves because node \(name) is drained: "
                    + "\(Remedy.makeNodeAvailable(name)) ends that")
        }
        cluster.transfers = cluster.transfers.map {
            $0.id == move.id ? tables.withdrawn($0, "it was cancelled on request", at: now) : $0
        }
        return cluster
    }

    /// Declares that a volume restored on `target` replaces that of a lost node, which keeps its own under another name
    /// if it returns.
    public static func replace(
        _ volume: String, of lost: NodeID, by target: NodeID, dataTime: Timestamp, id: TransferID,
        in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> Cluster {
        var (cluster, _, node, group) = try subjects(volume, lost, target, tables)
        if let missing = group.volumes.first(where: { $0 != volume && !node.hasOriginal($0) }) {
            throw Failure(
                .failedPrecondition,
                "the tasks of \(volume) also use \(missing), and wait for it: "
                    + "\(Remedy.restoreVolume("\(node.hostname)/\(missing)")) lets them start")
        }
        keepAside(group.volumes, on: target, &cluster, now: now)
        let transfer = VolumeTransfer(
            id: id, volumes: group.volumes, source: lost, target: target, phase: .takenOver, since: now,
            slots: group.slots,
            dataTime: dataTime)
        return try adding(transfer, to: cluster)
    }

    /// Says how to move to a node that only a service's new version fits, after the update to it has paused.
    private static func adviceOnFormerVersion(in group: VolumeGroup, on target: Node, _ tables: ClusterTables) -> String
    {
        let former = group.newestTasks.map(tables.withCurrentPlacement).first { task in
            guard task.slot > 0, let service = tables.services[task.serviceID] else { return false }
            return !target.satisfies(task.spec.placement) && target.satisfies(service.spec.task.placement)
        }
        guard let name = former?.serviceName else { return "" }
        return "; only its new version can: run \(Remedy.scale(name, 0)), move the volume, and scale back"
    }

    /// Says how to go on without a down node, for a user who has named a target without a complete copy.
    private static func wayOut(
        for volume: String, of source: Node, _ transfers: [VolumeTransfer], _ tables: ClusterTables
    ) -> String {
        for transfer in transfers where transfer.phase.isSending || transfer.keepsCopy {
            guard let node = tables.nodes[transfer.target], node.copy(for: transfer)?.dataTime != nil else { continue }
            return "the standby copy is on node \(node.hostname): "
                + "\(Remedy.forceMove("\(source.hostname)/\(volume)", node.hostname)) uses it"
        }
        return "there is no standby copy; \(Remedy.restoreVolume) uses a backup, and "
            + "\(Remedy.useVolume("SERVICE")) lists all that is left"
    }

    private static func subjects(
        _ volume: String, _ from: NodeID, _ to: NodeID, _ tables: ClusterTables
    ) throws(Failure) -> (Cluster, source: Node, target: Node, VolumeGroup) {
        guard let cluster = tables.cluster, let source = tables.nodes[from], let target = tables.nodes[to] else {
            throw Failure(.notFound, "node \(tables.nodes[from] == nil ? from : to) is not in the cluster")
        }
        guard from != to else {
            throw Failure(.invalidArgument, "the volume \(volume) is on node \(target.hostname) already")
        }
        guard let group = Residents(of: source, tables).group(around: [volume]) else {
            throw Failure(.notFound, "node \(source.hostname) has no volume \(volume) that is a folder of its own")
        }
        return (cluster, source, target, group)
    }

    /// Why the target cannot take volumes of these names. Unused ones of its own it keeps under other names.
    static func rival(of move: VolumeTransfer, on target: Node, _ tables: ClusterTables) -> String? {
        if let user = Residents(of: target, tables).tasks.first(where: {
            $0.volumes.contains(where: move.volumes.contains)
        }) {
            return "a task of \(user.task.serviceName) uses a volume of the same name there"
        }
        if let mounted = move.volumes.first(where: { target.volumes.named($0)?.isMounted == true }) {
            return "it has a volume \(mounted) with a driver or options; remove that one first"
        }
        let other = tables.transfers.first { other in
            other.phase.isSending && other.source != move.source && other.volumes.contains(where: move.volumes.contains)
                && (other.target == target.id || other.source == target.id)
        }
        return other.map { _ in "it is copying another volume of the same name" }
    }

    /// Volumes return to a node that still keeps their former data for a task that never ran: it keeps that aside.
    private static func keepAside(_ volumes: [String], on node: NodeID, _ cluster: inout Cluster, now: Timestamp) {
        cluster.transfers = cluster.transfers.map { other in
            let isFormer = other.phase == .switched && other.source == node
            return isFormer && other.volumes.contains(where: volumes.contains)
                ? other.entering(.takenOver, at: now) : other
        }
    }

    private static func adding(_ transfer: VolumeTransfer, to cluster: Cluster) throws(Failure) -> Cluster {
        guard cluster.transfers.count < ModelLimits.transfers else {
            throw Failure(
                .resourceExhausted,
                "the cluster has \(ModelLimits.transfers) moves and standby copies, which is the limit")
        }
        var cluster = cluster
        cluster.transfers.append(transfer)
        return cluster
    }
}
