import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// The facts about a run's volumes that ``DataChecker`` is told from.
struct DataFacts {
    var lastWrite = 0
    /// Translates the nodes' reports, which tell what the managers could know.
    var origins: [LineageID: WriteHistory.Write] = [:]
    var databases: [WriteHistory.Write: String] = [:]
    /// The raft index of the first report of each origin.
    var reported: [WriteHistory.Write: UInt64] = [:]
    /// The raft index from which each origin has had a record as a named, protected volume.
    var protected: [WriteHistory.Write: UInt64] = [:]
    /// The origins of the data that has belonged to each node.
    var owned: [NodeID: Set<WriteHistory.Write>] = [:]
    /// The origins of data whose node or service an operator has removed.
    var abandoned: Set<WriteHistory.Write> = []
    /// Complete folders that went with a disk or a machine, or by `volume rm`; oldest first.
    var lost: [NodeID: [SimulatedVolumes.Folder]] = [:]
    /// When each transfer got its present order, and in which state.
    var decisions: [TransferID: (time: Microseconds, tables: ClusterTables)] = [:]
    /// When the managers last decided to delete a copy of the data because no service asked for one.
    var unprotectedAt: [WriteHistory.Write: Microseconds] = [:]
    /// For each node and database: the volumes with which the last `node rm` has said that the database continues.
    var announcements: [NodeID: [String: [WriteHistory]]] = [:]
    /// The takeovers that operators have asked for.
    var requested: Set<TransferID> = []
    var clockOffsets: [NodeID: Microseconds] = [:]
    /// The raft index before each new name of a volume was asked for; `.max` once a restore of the cluster has undone that.
    var renames: [String: UInt64] = [:]

    /// Restored managers cannot tell whose data has a name from after their backup.
    func isKnown(_ volume: NodeVolume) -> Bool { renames[volume.name] ?? renames[volume.data?.asideOf ?? ""] != .max }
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

    // MARK: The managers

    /// Records the state from which changes are proposed, which tells the known faults from new ones.
    func noteProposal(_ changes: [Change], in tables: ClusterTables) {
        for change in changes {
            switch change {
            case .update(.task(let task), _), .create(.task(let task)):
                guard task.spec.database != nil, task.nodeID != nil, tables.tasks[task.id]?.nodeID == nil else {
                    continue
                }
                // A rename does not wait for a volume whose first write is not reported yet.
                let unwritten = tables.nodes.sorted.flatMap(tables.ownVolumes).filter {
                    $0.data?.isWritten == false && $0.data?.asideOf == "" && !task.spec.names($0.name)
                }
                let placement = DataChecker.Placement(
                    time: now,
                    reported: Set(facts.reported.filter { $0.value <= tables.index }.keys).subtracting(
                        unwritten.compactMap(origin)),
                    removed: facts.abandoned.subtracting(
                        origins(in: tables.nodes.sorted.flatMap { $0.description?.volumes ?? [] }.filter(facts.isKnown))
                    ), protected: Set(facts.protected.filter { $0.value <= tables.index }.keys))
                dataChecker.note(placement, of: task.id)
                for database in task.dataMounts.map(\.database) {
                    dataChecker.noteSurvivors(agents.flatMap(\.volumes.sorted).map(\.content), of: database, at: now)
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

    /// Notes what a backup lacks at its restore.
    func noteGaps(of backup: ClusterTables, strangers: [NodeID]) {
        dataChecker.gaps.joined.formUnion(strangers)
        for due in Set(facts.databases.values).sorted().compactMap(dataChecker.content) {
            let holders = agents.filter { $0.volumes.sorted.contains { $0.content.contains(due) } }.map(\.id)
            if !holders.isEmpty, holders.allSatisfy(strangers.contains) { dataChecker.gaps.stranded.append(due) }
        }
        dataChecker.gaps.removed.formUnion(agents.filter { $0.isLeaving && backup.nodes[$0.id] != nil }.map(\.id))
        dataChecker.gaps.names.formUnion(facts.renames.filter { $0.value == .max }.keys)
        for writer in agents.flatMap(\.writers) where backup.tasks[writer.task]?.desiredState ?? .new < .running {
            dataChecker.gaps.started.insert(writer.task)
        }
        for node in workers(backup) where node.status.state == .down {
            let listed = (node.description?.volumes ?? []).compactMap(origin)
            for folder in agent(node.id)?.volumes.sorted ?? [] where folder.isComplete {
                let held = folder.content.origin
                guard !listed.contains(held), let database = facts.databases[held] else { continue }
                dataChecker.gaps.overlooked[database, default: []].insert(node.id)
            }
        }
    }

    /// Notes what `swarmctl node rm` prints about the data that slots continue with unasked, by the rules of its
    /// `RemovalNotice` and from the same lists. A start on that data is a known fault, and on other data a violation.
    func announceRemoval(of node: NodeID, in tables: ClusterTables) {
        var announced: [String: [WriteHistory]] = [:]
        let copied = tables.transfers.filter {
            $0.source == node && $0.phase.isSending && tables.nodes[$0.target]?.copy(for: $0)?.dataTime != nil
        }.flatMap(\.volumes)
        for mount in tables.services.sorted.flatMap({ SlotMount.all(of: $0, in: tables) }) {
            guard let database = mount.database,
                !copied.contains(mount.binding?.volume ?? mount.pattern ?? "")
            else { continue }
            let candidates = mount.candidates(in: tables)
            let usable = candidates.filter { $0.kind == .volume && tables.ownVolumes(of: $0.node).contains($0.volume) }
            var left = usable.filter { $0.node.id != node }
            if let binding = mount.binding {
                left.removeAll {
                    $0.volume.name != binding.volume || $0.volume.data?.identity.lineage != binding.identity.lineage
                }
                guard mount.present(in: tables)?.node.id ?? binding.node == node, !left.isEmpty else { continue }
            } else {
                // A slot that has not run yet goes by names. It waits if only copies and aside volumes are left.
                let isTied = tables.tasks(of: mount.service.id).contains { task in
                    let awaited = task.status.cause == .volumeNodeUnavailable ? task.status.causeSubject : nil
                    return task.desiredState <= .running
                        && (task.nodeID == node || awaited != nil && awaited == tables.nodes[node]?.hostname)
                }
                guard isTied, usable.count > left.count, !left.isEmpty || candidates.allSatisfy({ $0.node.id == node })
                else { continue }
            }
            let contents = left.compactMap { found in
                folders(on: found.node.id).first { $0.volume.name == found.volume.name }?.content
            }
            if left.isEmpty || !contents.isEmpty { announced[database, default: []] += contents }
        }
        facts.announcements[node] = announced
    }

    func checkData(_ changes: [StateChange], _ tables: ClusterTables) throws(Violation) {
        for change in changes {
            traceData(change)
            switch (change.before, change.after) {
            case (.node(let node), nil):
                badDay.hasBegun = true
                facts.abandoned.formUnion(facts.owned[node.id] ?? [])
                for (database, contents) in facts.announcements.removeValue(forKey: node.id) ?? [:] {
                    for offer in contents.isEmpty ? [.empty] : contents.map(DataChecker.Offer.copy) {
                        dataChecker.note(offer, to: database, at: now, as: .startOnAnnouncedData)
                    }
                }
                for database in facts.databases.values {
                    noteOverruling(of: node.id, for: database, unlessLeasedIn: tables)
                }
            case (.service(let service), nil):
                facts.abandoned.formUnion(facts.databases.filter { service.spec.task.owns($0.value) }.keys)
            case (_, .volume(let record)):
                guard let origin = facts.origins[record.binding.identity.lineage] else { continue }
                facts.protected[origin] =
                    record.isProtected && !record.isAnonymous ? facts.protected[origin] ?? tables.index : nil
            case (_, .node(let node)):
                for volume in node.description?.volumes ?? [] {
                    guard let origin = origin(of: volume) else { continue }
                    // An incomplete copy is no data. Restored managers may never hear of its original.
                    if facts.isKnown(volume), volume.copy.map({ $0.dataTime != nil }) ?? true {
                        facts.reported[origin] = facts.reported[origin] ?? tables.index
                    }
                    if volume.copy == nil { facts.owned[node.id, default: []].insert(origin) }
                }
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
        facts.owned[transfer.target, default: []].insert(copy.origin)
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
        let before = coverage.value
        do throws(Violation) {
            try dataChecker.checkAlone(writer, among: agents.flatMap(\.writers), coverage)
            try dataChecker.checkStart(of: writer, coverage)
        } catch { fail(error) }
        for known in KnownFault.allCases where coverage.value[known] > before[known] {
            trace("known fault \(known): \(known.explanation)")
        }
    }

    /// - Parameter transfer: the one whose order deletes the folder; nil if the node overwrites it.
    func checkRemoval(of folder: SimulatedVolumes.Folder, on agent: SimulatedAgent, by transfer: TransferID?) {
        guard folder.isComplete, !folder.content.writes.isEmpty else { return }
        let place = "\(folder.volume.name) on \(agent.description.hostname)"
        trace("\(place) is removed")
        let decision = transfer.flatMap { facts.decisions[$0] }
        func wasReported(on node: NodeID) -> Bool {
            origins(in: decision?.tables.nodes[node]?.description?.volumes ?? []).contains(folder.content.origin)
        }
        // Data counts if the managers had not heard of its loss.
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
        let isOvertaken = (facts.unprotectedAt[origin] ?? .min) > (decision?.time ?? .max)
        do throws(Violation) {
            try dataChecker.checkRemoval(
                of: folder.content, at: place, others: others,
                needsCopy: isProtected == true && !isOvertaken && wasReported(on: agent.id), coverage)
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
            for writer in agent.writers {
                guard let due = dataChecker.content(of: writer.database), due.origin == writer.content.origin else {
                    continue
                }
                if due != writer.content { return "task \(writer.task) still writes to a branch of \(writer.database)" }
            }
        }
        return nil
    }
}
