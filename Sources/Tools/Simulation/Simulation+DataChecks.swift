import ClusterModel
import ClusterState
import Placing
import Primitives

/// The facts about a run's volumes that ``DataChecker`` is told from.
struct DataFacts {
    var lastWrite = 0
    /// Translates the nodes' reports.
    var origins: [LineageID: WriteHistory.Write] = [:]
    var databases: [WriteHistory.Write: String] = [:]
    /// The databases whose volume has had a protected record since its last `volume rm`, or choice of other data.
    var protected: Set<String> = []
    /// The data that the present managers have bound a slot to, without an open choice.
    var confirmed: Set<LineageID> = []
    /// Complete folders that went with a disk or a machine, or by `volume rm`; oldest first.
    var lost: [NodeID: [SimulatedVolumes.Folder]] = [:]
    /// When each transfer got its present order, and in which state.
    var decisions: [TransferID: (time: Microseconds, tables: ClusterTables)] = [:]
    /// When the managers last decided to delete a copy of the data because no service asked for one, or a full disk
    /// last deleted one.
    var unprotectedAt: [WriteHistory.Write: Microseconds] = [:]
    /// The takeovers that operators have asked for.
    var requested: Set<TransferID> = []
    var clockOffsets: [NodeID: Microseconds] = [:]
}

/// Tells ``DataChecker`` what happens.
extension Simulation {
    func nextWrite() -> WriteHistory.Write {
        facts.lastWrite += 1
        return WriteHistory.Write(number: facts.lastWrite, time: now)
    }

    /// An empty volume. An anonymous one has a target.
    func newFolder(_ name: String, for database: String, target: String, lineage: LineageID? = nil)
        -> SimulatedVolumes.Folder
    {
        let origin = nextWrite()
        let identity = VolumeIdentity(lineage: lineage ?? LineageID(using: &volumeChance.random))
        // A node obeys the same `volume use --empty` again if its disk was lost before it had confirmed the first time.
        if let first = facts.origins[identity.lineage], !facts.confirmed.contains(identity.lineage),
            !agents.contains(where: { $0.volumes.sorted.contains { $0.content.origin == first } })
        {
            dataChecker.note(.empty, to: database, at: now)
        }
        facts.origins[identity.lineage] = origin
        facts.databases[origin] = database
        return .init(
            volume: NodeVolume(name: name, usedAt: .zero, data: VolumeData(identity: identity, target: target)),
            content: WriteHistory(origin: origin), creation: origin.number)
    }

    /// A node's complete folders, followed by those that it has lost, the latest first.
    func folders(on node: NodeID) -> [SimulatedVolumes.Folder] {
        (agent(node)?.volumes.sorted.filter(\.isComplete) ?? []) + (facts.lost[node] ?? []).reversed()
    }

    private func origin(of volume: NodeVolume) -> WriteHistory.Write? {
        volume.data.flatMap { facts.origins[$0.identity.lineage] }
    }

    /// The origins of the complete, written data among reported volumes.
    private func origins(in volumes: [NodeVolume]) -> [WriteHistory.Write] {
        volumes.filter {
            $0.data?.isWritten == true && $0.copy?.stage ?? .final >= .consistent
        }
        .compactMap(origin)
    }

    private func disks(of agents: [SimulatedAgent]) -> [NodeID: [WriteHistory]] {
        Dictionary(
            uniqueKeysWithValues: agents.filter { !$0.isLeaving }.map {
                ($0.id, $0.volumes.sorted.filter(\.isComplete).map(\.content))
            })
    }

    // MARK: The managers

    /// Records when tasks are placed, and the state in which transfers get their orders.
    func noteProposal(_ changes: [Change], in tables: ClusterTables) {
        for change in changes {
            switch change {
            case .update(.task(let task), _), .create(.task(let task)):
                guard task.spec.database != nil, task.nodeID != nil, tables.tasks[task.id]?.nodeID == nil else {
                    continue
                }
                dataChecker.notePlacement(of: task.id, at: now)
                // An unprotected volume does not wait for every node that is unheard since a restore.
                let spec = tables.services[task.serviceID]?.spec
                let isProtected = task.spec.isServer || spec?.isSticky == true || spec?.standbyInterval != nil
                for mount in task.dataMounts {
                    let awaited = agents.filter { agent in
                        guard let node = tables.nodes[agent.id], let restoredAt = node.description?.restoredAt else {
                            return true
                        }
                        // Nor does any volume wait for a node that was down in the backup, and did not have it.
                        let held = (node.description?.volumes ?? []).compactMap(origin).map { facts.databases[$0] }
                        let wasDown = node.status.state == .down && node.status.since < restoredAt
                        return isProtected && (!wasDown || held.contains(mount.database))
                    }
                    dataChecker.noteSearch(for: mount.database, on: disks(of: awaited))
                }
            case .update(.cluster(let cluster), _):
                for new in cluster.transfers
                where !tables.transfers.contains(where: {
                    ($0.id, $0.phase, $0.keepsCopy) == (new.id, new.phase, new.keepsCopy)
                }) {
                    facts.decisions[new.id] = (now, tables)
                }
            default: break
            }
        }
    }

    /// A move that an operator has asked for stops no task whose successor would then wait for `volume use`.
    func checkSwitches(_ changes: [Change], in tables: ClusterTables) throws(Violation) {
        for case .update(.task(let task), _) in changes where task.desiredState > .running && task.status.isServing {
            let isMoved = tables.transfers.contains {
                $0.phase == .switching && !$0.isOfDrain && $0.source == task.nodeID
                    && $0.slots.contains(.init(of: task))
            }
            let waiting = tables.tasks(in: TaskSlot(of: task)).filter {
                $0.nodeID == nil && $0.desiredState <= .running
            }
            if isMoved, waiting.contains(where: { tables.volumeWait(of: $0)?.cause == .volumeRenamed }) {
                throw .safety("a move stops task \(task.id), whose successor needs a choice of data")
            }
        }
    }

    /// Notes that an operator goes on without a node. Its leases hold all the same, unless the operator forces them.
    func noteOverruling(of node: NodeID, for database: String, unlessLeasedIn tables: ClusterTables?) {
        let first = DataMount.first(besides: database)
        let isLeased = tables?.cluster?.leases.contains {
            $0.node == node && $0.isAcknowledged
                && tables?.services[$0.slot.service]?.spec.task.dataMounts(ofSlot: $0.slot.number).first?.database
                    == String(first)
        }
        if isLeased == true { return }
        for other in [database] + facts.databases.values.filter({ DataMount.first(besides: $0) == first }) {
            dataChecker.noteOverruling(of: node, for: other, at: now)
        }
    }

    /// Notes the losses that `status` has begun to name. For a protected volume, that excuses nothing.
    private func noteLosses(of service: Service, since before: Service) {
        let spec = service.spec
        for loss in service.dataLosses where !before.dataLosses.contains(loss) && loss.dataTime == nil {
            trace("status: \(spec.name).\(loss.slot) goes on without \(loss.volume)")
            guard !spec.mode.isJob, !spec.task.isServer, !spec.isSticky, spec.standbyInterval == nil else { continue }
            for mount in spec.task.dataMounts(ofSlot: loss.slot)
            where mount.name ?? loss.volume == loss.volume && !facts.protected.contains(mount.database) {
                dataChecker.note(.namedLoss, to: mount.database, at: now)
            }
        }
    }

    /// A record protects data, not its name: other data that an operator chooses needs a protected record of its own.
    private func noteChoices(of service: Service, since before: Service, _ tables: ClusterTables) {
        for chosen in service.volumeBindings where chosen.choice != nil && !before.volumeBindings.contains(chosen) {
            let lineage = chosen.identity.lineage
            if tables.volumes.sorted.contains(where: { $0.isProtected && $0.binding.identity.lineage == lineage }) {
                continue
            }
            for mount in service.spec.task.dataMounts(ofSlot: chosen.slot) where mount.target == chosen.target {
                facts.protected.remove(mount.database)
            }
        }
    }

    /// `node rm` ends an unprotected volume that no present service has used, as `volume rm` does. Its first write need
    /// not have been reported.
    private func noteEndOfUnusedVolumes(on node: Node, _ tables: ClusterTables) {
        let users = tables.services.sorted.filter { service in
            !service.volumeBindings.isEmpty || tables.tasks(of: service.id).contains { $0.nodeID != nil }
        }
        for origin in tables.ownVolumes(of: node).compactMap(origin) {
            guard let database = facts.databases[origin], !facts.protected.contains(database),
                dataChecker.content(of: database)?.origin == origin,
                !users.contains(where: { $0.spec.task.database.map(database.hasPrefix) == true })
            else { continue }
            dataChecker.note(.empty, to: database, at: now)
        }
    }

    func checkData(_ changes: [StateChange], _ tables: ClusterTables) throws(Violation) {
        for change in changes {
            traceData(change)
            switch (change.before, change.after) {
            case (.node(let node), nil):
                badDay.hasBegun = true
                if tables.cluster?.unheardRemovals.last?.hostname == node.hostname {
                    dataChecker.limit.unseen.insert(node.id)
                }
                for database in facts.databases.values {
                    noteOverruling(of: node.id, for: database, unlessLeasedIn: tables)
                }
                noteEndOfUnusedVolumes(on: node, tables)
            case (.service(let before), .service(let after)):
                noteLosses(of: after, since: before)
                noteChoices(of: after, since: before, tables)
                facts.confirmed.formUnion(after.volumeBindings.filter { $0.choice == nil }.map(\.identity.lineage))
            case (_, .volume(let record)) where record.isProtected:
                let database = facts.origins[record.binding.identity.lineage].flatMap { facts.databases[$0] }
                if let database { facts.protected.insert(database) }
            case (.cluster(let before), .cluster(let after)):
                for transfer in after.transfers {
                    let former = before.transfers.first { $0.id == transfer.id }?.phase
                    if former == .switching, transfer.phase == .cancelled { coverage.note(.moveCancelled) }
                    guard transfer.phase.isHandedOver, former?.isHandedOver == false else { continue }
                    // A forced move may hand one copy over by two transfers. It is offered once.
                    let isTwin = after.transfers.contains {
                        facts.requested.contains($0.id) && $0.phase == .takenOver && $0.since == transfer.since
                            && ($0.target, $0.volumes) == (transfer.target, transfer.volumes)
                    }
                    if isTwin, !facts.requested.contains(transfer.id) { continue }
                    for name in transfer.volumes { try checkHandover(of: name, by: transfer) }
                }
            default: break
            }
        }
    }

    private func checkHandover(of name: String, by transfer: VolumeTransfer) throws(Violation) {
        let received = folders(on: transfer.target).filter { $0.volume.name == name || $0.volume.data?.asideOf == name }
        guard let copy = (received.first { $0.volume.copy?.transfer == transfer.id } ?? received.first)?.content,
            let database = facts.databases[copy.origin]
        else { throw .safety("\(name) is \(transfer.phase) to node \(transfer.target), which has no complete copy") }
        let source = facts.decisions[transfer.id]?.tables.nodes[transfer.source]
        func instant(_ time: Timestamp) -> Microseconds {
            now + Int((time - self.time).wholeNanoseconds / 1000) - (facts.clockOffsets[transfer.source] ?? 0)
        }
        let original = folders(on: transfer.source).first { $0.volume.name == name && $0.content.origin == copy.origin }
        let kind: DataChecker.Handover =
            if transfer.phase != .takenOver, let original {
                .move(of: original.content)
            } else if facts.requested.contains(transfer.id) {
                .requested
            } else if let status = source?.status, status.state == .down, !status.isUnheard {
                .afterOrderlyEnd(at: now)
            } else if source?.spec.availability == .drain,
                let idle = source?.description?.volumes?.named(name)?.sender?.idleSince
            {
                .afterOrderlyEnd(at: instant(idle))
            } else {
                .takeover(dataTime: transfer.dataTime.map(instant) ?? now)
            }
        try dataChecker.check(kind, of: database, to: copy, at: now, coverage)
    }

    // MARK: The nodes

    func checkStart(of writer: DataChecker.Writer) {
        trace("task \(writer.task) of \(writer.database) starts on node \(writer.node) with \(writer.content)")
        let before = coverage.value[Interest.metLimitOfRestore]
        dataChecker.noteSearch(for: writer.database, on: disks(of: agents))
        do throws(Violation) {
            try dataChecker.checkAlone(writer, among: agents.flatMap(\.writers), coverage)
            try dataChecker.checkStart(of: writer, coverage)
        } catch { fail(error) }
        if coverage.value[Interest.metLimitOfRestore] > before { trace("that is within the limit of a restore") }
    }

    /// Checks by the node's disk alone that a transfer has deleted no written data. No late report excuses that.
    func checkOldCopy(of folder: SimulatedVolumes.Folder, on agent: SimulatedAgent) {
        guard folder.isComplete, !folder.content.writes.isEmpty, agent.fullDisk == nil else { return }
        do throws(Violation) {
            try dataChecker.checkOldCopy(
                of: folder.content, at: "\(folder.volume.name) on \(agent.description.hostname)",
                among: agent.volumes.oldCopies.values.map(\.content))
        } catch { fail(error) }
    }

    /// Checks the leader's decision to do without a folder. Old copies expire, and so justify none.
    ///
    /// - Parameter transfer: the one whose order ends the folder; nil if the node overwrites it.
    func checkRemoval(of folder: SimulatedVolumes.Folder, on agent: SimulatedAgent, by transfer: TransferID?) {
        guard folder.isComplete, !folder.content.writes.isEmpty else { return }
        let place = "\(folder.volume.name) on \(agent.description.hostname)"
        trace("\(place) is removed")
        let decision = transfer.flatMap { facts.decisions[$0] }
        func wasReported(on node: NodeID) -> Bool {
            origins(in: decision?.tables.nodes[node]?.description?.volumes ?? []).contains(folder.content.origin)
        }
        // The leader can decide only by reports. `checkOldCopy` covers the data and the losses that it had not heard of.
        if decision != nil, !wasReported(on: agent.id) { return }
        let others = Set(agents.map(\.id)).union(facts.lost.keys).map { node in
            (wasReported(on: node) ? folders(on: node) : self.agent(node)?.volumes.sorted.filter(\.isComplete) ?? [])
                .map(\.content)
        }
        let isProtected = decision?.tables.services.sorted.contains { service in
            service.spec.standbyInterval != nil && service.spec.task.names(folder.volume.name)
        }
        // A node may obey late, after the service was removed and the copy that replaced this one was deleted too.
        let origin = folder.content.origin
        if let decision, isProtected == false {
            facts.unprotectedAt[origin] = max(decision.time, facts.unprotectedAt[origin] ?? 0)
        }
        // So may a full disk have deleted another copy, which it had no room to keep.
        if transfer == nil, agent.fullDisk != nil { facts.unprotectedAt[origin] = now }
        let isOvertaken = (facts.unprotectedAt[origin] ?? .min) > (decision?.time ?? .max)
        do throws(Violation) {
            try dataChecker.checkRemoval(
                of: folder.content, at: place, others: others,
                needsCopy: isProtected == true && !isOvertaken, coverage)
        } catch { fail(error) }
    }

    /// Describes a transfer or a volume that has not come to rest; nil if all have.
    func volumesProblem(_ tables: ClusterTables) -> String? {
        for transfer in tables.transfers {
            let stage = tables.nodes[transfer.target]?.copy(for: transfer)?.stage
            // Records that only inform users stay for minutes.
            let isHistory =
                transfer.phase == .cancelled || transfer.phase.isHandedOver && tables.nodes[transfer.source] == nil
            if isHistory ? stage == nil : transfer.phase == .standby && stage == .consistent { continue }
            return
                "the transfer of \(transfer.volumes) is \(transfer.phase), its copy \(stage.map { "\($0)" } ?? "missing"): \(transfer.fault)"
        }
        for agent in agents {
            for folder in agent.volumes.sorted {
                let place = "\(folder.volume.name) on \(agent.description.hostname)"
                if folder.isLocked { return "\(place) is locked" }
                if let copy = folder.volume.copy, !tables.transfers.contains(where: { $0.id == copy.transfer }) {
                    return "\(place) is a copy without a transfer"
                }
            }
            for writer in agent.writers where !dataChecker.isApart(writer) {
                guard let due = dataChecker.content(of: writer.database), due.origin == writer.content.origin else {
                    continue
                }
                if due != writer.content { return "task \(writer.task) still writes to a branch of \(writer.database)" }
            }
        }
        return nil
    }
}
