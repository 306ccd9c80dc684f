import ClusterModel
import ClusterState
import Consensus
import Placing
import Primitives

/// The facts that explain waits, besides those on the workers' disks.
struct WaitFacts {
    var checker = WaitChecker()
    /// The leader whose time the checker counts.
    weak var leader: SimulatedLeader?
    var restoredAt: Timestamp?
    /// The workers of the restored backup that have not been in touch since.
    var unheard: Set<NodeID> = []
    /// The databases that have started a task from after the restore.
    var resumed: Set<String> = []
}

/// Tells ``WaitChecker`` what waits, and finds the reasons on the workers' disks. It calls none of the product's rules.
extension Simulation {
    private typealias Place = (node: NodeID, folder: SimulatedVolumes.Folder)

    /// The manual's 25 s from the loss of a node, and the 55 s without a lease from the copy's node, each with the time
    /// for reports.
    private static let leasedTakeover: Microseconds = 25_000_000 + WaitChecker.reportTime
    private static let unleasedTakeover: Microseconds = 55_000_000 + WaitChecker.reportTime

    func checkWaits(after elapsed: Microseconds) throws(Violation) {
        guard let process = leader, let duties = process.duties, !duties.isOver else { return }
        if waits.leader !== duties { waits.checker.reset() }
        waits.leader = duties
        waits.unheard = waits.unheard.filter { !isInTouch($0) }
        let tables = process.tables
        var pending: [ClusterTask] = []
        tables.tasks.forEachUnordered { task in
            guard task.nodeID == nil, task.desiredState <= .running, task.status.state == .pending else { return }
            if task.spec.database != nil, tables.services[task.serviceID] != nil { pending.append(task) }
        }
        let found = pending.sorted { $0.id < $1.id }.map {
            WaitChecker.Wait(
                subject: "task \($0.id) of \($0.serviceName).\($0.slot)", text: $0.status.error,
                reason: isBackingOff($0, tables, at: wallClock(of: process.id)) ? .backoff : reason(toWait: $0, tables))
        }
        // A leader whose decisions are not committed yet is not to blame.
        let isFree = process.pausedUntil <= now && process.node.lastIndex == tables.index
        try waits.checker.check(
            found + tables.transfers.compactMap { dueTakeover(by: $0, tables) }, elapsed: isFree ? elapsed : 0, coverage
        )
    }

    private func isInTouch(_ node: NodeID) -> Bool {
        guard let agent = agent(node), let session = agent.session, let duties = waits.leader else { return false }
        return session.leads(to: duties) && !agent.isEnding && !agent.isParted(from: duties.manager)
    }

    private func isOpen(_ node: NodeID, _ tables: ClusterTables) -> Bool {
        tables.nodes[node]?.spec.availability == .active && isInTouch(node)
    }

    /// Whether the node belongs to the cluster, and takes no task.
    private func isAway(_ node: NodeID, _ tables: ClusterTables) -> Bool {
        tables.nodes[node] != nil && !isOpen(node, tables)
    }

    // MARK: Tasks without a node

    private func isBackingOff(_ task: ClusterTask, _ tables: ClusterTables, at time: Timestamp) -> Bool {
        guard let end = task.notBefore, end > time else { return false }
        return tables.tasks(in: VolumeTransfer.Slot(of: task)).contains { $0.status.state == .rejected }
    }

    private func reason(toWait task: ClusterTask, _ tables: ClusterTables) -> WaitChecker.Reason? {
        guard let service = tables.services[task.serviceID], agents.contains(where: { isOpen($0.id, tables) }) else {
            return .noNode
        }
        if let owner = task.spec.networkOwner, tables.service(named: owner) == nil { return .ownerMissing }
        for transfer in tables.transfers where transfer.phase != .cancelled && transfer.slots.contains(.init(of: task))
        {
            if transfer.phase != .standby, isAway(transfer.target, tables) { return .nodeAway }
            if transfer.phase.isMoving, task.spec.isLooseReplica { return .moving }
            // A new volume is created only where the slot's others stay.
            if transfer.phase == .switching, task.dataMounts.count > transfer.volumes.count { return .moving }
        }
        if task.spec.isLooseReplica, service.spec.mode != .replicated(1) {
            return reason(toWaitAsReplica: task, tables)
        }
        // A volume that an operator has chosen to be empty is on no disk yet.
        var homes = Set(service.volumeBindings.filter { $0.slot == task.slot && $0.choice != nil }.map(\.node))
        for mount in task.dataMounts {
            let places = places(of: mount.database)
            if waits.restoredAt != nil, isInDoubt(mount, places, tables) { return .restored }
            let latest = latest(among: places, of: mount, task).filter { tables.nodes[$0.node] != nil }
            if let reason = reason(toWait: task, at: mount, latest: latest, among: places, tables) { return reason }
            homes.formUnion(latest.map(\.node))
        }
        // The sidecars of one task need their volumes on one node too.
        let others = tables.services.sorted.filter { $0.id != service.id && $0.spec.task.networkOwner != nil }
            .filter { $0.spec.task.networkOwner == task.spec.networkOwner }.flatMap(\.volumeBindings).map(\.node)
        if !homes.isEmpty, others.contains(where: { !homes.contains($0) }) { return .scattered }
        return homes.count > 1 && task.dataMounts.count > 1 && badDay.hasBegun ? .scattered : nil
    }

    /// A replica without `x-sticky` waits only for a node that has one of its volumes, and is away on purpose or has
    /// yet to find the restored managers.
    private func reason(toWaitAsReplica task: ClusterTask, _ tables: ClusterTables) -> WaitChecker.Reason? {
        let holders = task.dataMounts.flatMap { places(of: $0.database) + lostPlaces(of: $0.database) }
        let isAwaited = holders.compactMap { tables.nodes[$0.node] }.contains { node in
            node.status.state == .down
                ? node.status.cause == .shutDown && !isInTouch(node.id)
                : node.spec.availability == .drain || waits.unheard.contains(node.id)
        }
        return isAwaited ? .nodeAway : nil
    }

    private func reason(
        toWait task: ClusterTask, at mount: DataMount, latest: [Place], among places: [Place], _ tables: ClusterTables
    ) -> WaitChecker.Reason? {
        if latest.contains(where: { isAway($0.node, tables) }) { return .nodeAway }
        let choices = (tables.services[task.serviceID]?.volumeBindings ?? []).filter {
            $0.slot == task.slot && $0.choice != nil
        }
        let choice = choices.first
        if let choice, isAway(choice.node, tables) { return .nodeAway }
        if choices.contains(where: { isMissing($0, tables) }) { return .dataMissing }
        // A task that the managers cannot reach may create the volume, or write to the data that an operator has left.
        if choice != nil || dueContent(of: mount, task)?.writes.isEmpty != false {
            let isUnsettled = tables.tasks.sorted.contains { other in
                guard let node = other.nodeID, other.dataMounts.contains(where: { $0.database == mount.database })
                else { return false }
                return isAway(node, tables)
                    || choice != nil && tables.nodes[node] != nil
                        && agent(node)?.containers[other.id]?.state == .running
            }
            if isUnsettled { return .nodeAway }
        }
        if latest.isEmpty { return isMissed(mount, by: task, besides: places, tables) ? .dataMissing : nil }
        // A task that is slow to stop keeps a volume in its place, although a copy on a removed node has taken it over.
        let isReplaced = tables.transfers.contains { transfer in
            transfer.phase == .takenOver && tables.nodes[transfer.target] == nil
                && latest.contains { $0.node == transfer.source && transfer.volumes.contains($0.folder.volume.name) }
        }
        if isReplaced { return .dataMissing }
        if isChoiceLost(at: mount, of: task, besides: latest, tables) { return .dataMissing }
        if latest.contains(where: \.folder.isFromSnapshot) { return .dataMissing }
        let isRenamed = latest.contains { _, folder in
            folder.isAnonymous ? folder.volume.service != task.serviceID : folder.volume.name != mount.name
        }
        if isRenamed, !choices.contains(where: { $0.target == mount.target }) { return .renamed }
        // A restore has brought back the question about a renamed service, which an operator answered after the backup.
        let isAskedAgain = tables.services[task.serviceID]?.volumeBindings.contains {
            $0.slot == task.slot && $0.kind == .proposed && $0.restore != nil
        }
        if isAskedAgain == true { return .restored }
        let namesakes = places.filter { place in
            place.folder.isOriginal && latest.contains { $0.folder.content.origin == place.folder.content.origin }
        }
        return namesakes.count > 1 && badDay.hasBegun ? .branches : nil
    }

    /// Whether the data that an operator has chosen is gone. Only the operator may choose other data in its stead. A
    /// node that was removed before it answered may have run a task on the chosen data, even on an empty volume.
    private func isMissing(_ chosen: VolumeBinding, _ tables: ClusterTables) -> Bool {
        guard tables.nodes[chosen.node] != nil else { return true }
        guard let source = chosen.choice?.source, !source.isEmpty else { return false }
        if agent(chosen.node)?.volumes.oldCopies[source] != nil { return false }
        return agent(chosen.node)?.volumes.sorted.contains { folder in
            guard folder.isComplete, let identity = folder.identity else { return false }
            return identity.continues(chosen.identity)
                || folder.volume.name == source && chosen.identity.continues(identity)
        } != true
    }

    /// Whether chosen data was lost with its disk before a task wrote to it. The data that the operator has left for it
    /// still has all writes, but only the operator may return to that.
    private func isChoiceLost(
        at mount: DataMount, of task: ClusterTask, besides latest: [Place], _ tables: ClusterTables
    )
        -> Bool
    {
        let bindings = tables.services[task.serviceID]?.volumeBindings ?? []
        guard let bound = bindings.first(where: { $0.slot == task.slot && $0.target == mount.target })?.identity,
            let due = dueContent(of: mount, task),
            !latest.contains(where: { $0.folder.identity?.continues(bound) == true })
        else { return false }
        return lostPlaces(of: mount.database).contains {
            $0.folder.identity == bound && $0.folder.creation > due.lastWrite.number
        }
    }

    /// Whether a task may wait for data that no node has as a volume of its own.
    private func isMissed(_ mount: DataMount, by task: ClusterTask, besides left: [Place], _ tables: ClusterTables)
        -> Bool
    {
        if left.contains(where: { tables.nodes[$0.node] != nil }) { return true }
        let origin = dueContent(of: mount, task)?.origin
        let gone = (left + lostPlaces(of: mount.database)).filter {
            $0.folder.content.origin == origin ?? $0.folder.content.origin
        }
        // The removal of a copy that took over by force says nothing about the writes on the node of the last task.
        let last = tables.tasks(in: TaskSlot(of: task)).filter { $0.status.container != nil }
            .max { $0.meta.createdAt < $1.meta.createdAt }
        if gone.contains(where: { $0.node == last?.nodeID && isAway($0.node, tables) }) { return true }
        let isGivenUp = gone.contains { node, folder in
            isInTouch(node) && agent(node)?.volumes.removed.contains { $0 == folder.identity } == true
        }
        // Except for caches, every store has had a database server, which protects its volumes.
        let isProtected = task.spec.container.labels[TaskSpec.databaseLabel] != nil && !task.spec.isCache
        // Data that has moved to a node which a restored cluster never knew is missing on its former one.
        return !isGivenUp
            && gone.contains {
                isProtected || tables.nodes[$0.node] != nil || dataChecker.limit.unseen.contains($0.node)
            }
    }

    /// Whether a restored cluster has yet to hear from a node, or its backup may know other data than the latest.
    private func isInDoubt(_ mount: DataMount, _ places: [Place], _ tables: ClusterTables) -> Bool {
        if waits.unheard.contains(where: { tables.nodes[$0] != nil }) { return true }
        if waits.resumed.contains(mount.database) { return false }
        let creations = Set((places + lostPlaces(of: mount.database)).map(\.folder.creation))
        return !waits.unheard.isEmpty || creations.count > 1
    }

    private func dueContent(of mount: DataMount, _ task: ClusterTask) -> WriteHistory? {
        task.spec.isLooseReplica ? replicas.homes[mount.database]?.content : dataChecker.content(of: mount.database)
    }

    /// The volumes that have all of the database's writes, or were created, restored or chosen after the last one.
    private func latest(among places: [Place], of mount: DataMount, _ task: ClusterTask) -> [Place] {
        let due = dueContent(of: mount, task)
        return places.filter { _, folder in
            folder.isOriginal
                && due.map { folder.content.contains($0) || folder.creation > $0.lastWrite.number } ?? true
        }
    }

    /// The database's volumes, copies and aside volumes on all machines.
    private func places(of database: String) -> [Place] {
        agents.flatMap { agent in agent.volumes.sorted.map { (agent.id, $0) } }
            .filter { facts.databases[$0.folder.content.origin] == database }
    }

    private func lostPlaces(of database: String) -> [Place] {
        facts.lost.sorted { $0.key < $1.key }.flatMap { node, folders in folders.map { (node, $0) } }
            .filter { facts.databases[$0.folder.content.origin] == database }
    }

    // MARK: Takeovers

    /// A complete standby copy on a node in service, whose source has lost its network while its tasks ran.
    private func dueTakeover(by transfer: VolumeTransfer, _ tables: ClusterTables) -> WaitChecker.Wait? {
        guard transfer.phase == .standby, let source = agent(transfer.source), let target = agent(transfer.target),
            source.cutOffUntil > now, !source.reachesWorkers, isOpen(target.id, tables),
            let node = tables.nodes[source.id], node.spec.availability == .active,
            node.status.state == .ready || node.status.cause == .heartbeatFailure, !waits.unheard.contains(source.id)
        else { return nil }
        let tasks = transfer.slots.flatMap { tables.tasks(in: $0) }.filter { $0.desiredState <= .running }
        let isCopied = transfer.volumes.allSatisfy { name in
            guard let copy = target.volumes.folders[name], let original = source.volumes.folders[name] else {
                return false
            }
            return copy.volume.copy?.transfer == transfer.id && copy.isComplete && !copy.isFromSnapshot
                && copy.creation == original.creation && original.content.contains(copy.content)
        }
        let isCovered = tasks.allSatisfy { task in
            task.nodeID == source.id && task.status.state == .running
                && source.volumes.claims[task.id]?.names.allSatisfy(transfer.volumes.contains) == true
        }
        guard isCopied, isCovered, tasks.contains(where: { tables.services[$0.serviceID]?.spec.standbyInterval != nil })
        else { return nil }
        let isLeased = transfer.slots.allSatisfy { slot in
            tables.cluster?.leases.contains {
                $0.slot == slot && $0.node == source.id && $0.isAcknowledged && $0.grantor != nil
            } == true
        }
        // A source that has not acknowledged a shorter lease may go on under the one for a reboot of the copy's node.
        let leases = (tables.cluster?.leases ?? []).filter { $0.node == source.id && transfer.slots.contains($0.slot) }
        if leases.contains(where: { $0.duration == LeaseLimits.rebootDuration }),
            leases.contains(where: { $0.duration < LeaseLimits.rebootDuration && !$0.isAcknowledged })
        {
            return nil
        }
        // The source may have got a lease without a grantor, although its acknowledgement has not arrived.
        let isQuick = isLeased && leases.allSatisfy { $0.grantor != nil }
        coverage.note(.takeoverAwaited)
        return WaitChecker.Wait(
            subject: "the takeover of \(transfer.volumes) by node \(target.id)", text: transfer.fault, reason: nil,
            limit: isQuick ? Self.leasedTakeover : Self.unleasedTakeover)
    }
}
