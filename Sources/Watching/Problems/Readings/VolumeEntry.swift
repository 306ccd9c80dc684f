package import ClusterModel
package import ClusterState
import DockerSchema
import Placing
package import Primitives

/// A node's volume with the state of its backups and copies, for the list, the metrics and the warnings of `/info`.
package struct VolumeEntry {
    package let node: Node
    package let volume: NodeVolume
    /// The transfer that sends the volume, or else the newest one that has ended with the volume on this node.
    package let transfer: VolumeTransfer?
    /// Whether a running task or a transfer says that the volume should have a standby copy.
    package let wantsStandby: Bool
    /// The node's status of backups. Until it has made one, the time is that of the last one on a former node.
    package let backup: BackupStatus?
    package let isBackupOverdue: Bool
    /// nil unless a standby copy shows one moment.
    package private(set) var standbyAge: Duration?
    package private(set) var problems: [VolumeProblem] = []

    /// Whether a failover would lose more than the interval. An incomplete first copy does not count, because that of a
    /// large volume takes hours.
    package var isStandbyStale: Bool {
        problems.contains { [.standbyUnplaced, .standbyStale, .standbyFailing, .olderData].contains($0.kind) }
    }

    private struct Place: Hashable {
        var node: NodeID
        var name: String
    }

    /// The volumes of all nodes without copies, sorted by node id and name.
    ///
    /// - Parameters:
    ///   - isForProblems: skip nodes without backups and copies, for requests that are repeated every few seconds.
    ///   - withFolders: add the binds and the anonymous volumes of plain containers that the kit backs up.
    package static func all(
        in tables: ClusterTables, now: Timestamp, isForProblems: Bool = false, withFolders: Bool = false,
        withOldCopies: Bool = false
    ) -> [VolumeEntry] {
        var transfers: [Place: VolumeTransfer] = [:]
        // The record that holds a former source's volumes must not hide the takeover.
        let held = tables.transfers.filter { $0.phase == .takenOver }.compactMap { $0.keptAs?.transfer }
        for transfer in tables.transfers where !held.contains(transfer.id) {
            for name in transfer.volumes {
                let place = Place(node: transfer.phase.isHandedOver ? transfer.target : transfer.source, name: name)
                if transfers[place]?.phase.isSending != true || transfer.phase.isMoving { transfers[place] = transfer }
            }
        }
        var backups: [Place: Timestamp] = [:]
        for record in tables.storedVolumes(where: { $0.backedUpAt != nil }) {
            backups[Place(node: record.binding.node, name: record.name)] = record.backedUpAt
        }
        let protected = placesWithStandby(in: tables)
        let copied = Set(protected.map(\.node) + transfers.keys.map(\.node))
        let nodes = tables.nodes.sorted.filter { node in
            !isForProblems || copied.contains(node.id) || node.description?.backups != nil
                || node.description?.volumes?.contains { $0.backup != nil || $0.isReverted } == true
        }
        return nodes.flatMap { node in
            let mounted = (node.description?.volumes ?? []).filter(\.isMounted)
            let ofKit = tables.cluster?.kit == nil ? [] : node.description?.backups?.kit ?? []
            let survey = tables.kitScope.survey(of: node.id)
            let folders = ofKit.filter { withFolders && ($0.name.hasPrefix("/") || survey?[$0.name] != nil) }.map {
                NodeVolume(name: $0.name, usedAt: .zero)
            }
            let all = tables.ownVolumes(of: node) + mounted + folders + (withOldCopies ? node.oldCopies : [])
            return all.sorted { $0.name < $1.name }.map { volume in
                var volume = volume
                if var status = ofKit.first(where: { $0.name == volume.name })?.status {
                    status.savedAt = [status.savedAt, volume.backup?.savedAt].compactMap { $0 }.max()
                    volume.backup = status
                }
                let place = Place(node: node.id, name: volume.name)
                return VolumeEntry(
                    node, volume, transfers[place], isProtected: !volume.isMounted && protected.contains(place),
                    backedUpAt: backups[place], tables, now)
            }
        }
    }

    private static func placesWithStandby(in tables: ClusterTables) -> Set<Place> {
        var places: Set<Place> = []
        tables.services.forEachUnordered { service in
            guard service.spec.standbyInterval != nil else { return }
            for task in tables.tasks(of: service.id)
            where task.desiredState == .running && task.status.state == .running {
                guard let node = task.nodeID.flatMap({ tables.nodes[$0] }) else { continue }
                places.formUnion(tables.volumeNames(of: task, on: node).map { Place(node: node.id, name: $0) })
            }
        }
        return places
    }

    private init(
        _ node: Node, _ volume: NodeVolume, _ transfer: VolumeTransfer?, isProtected: Bool, backedUpAt: Timestamp?,
        _ tables: ClusterTables, _ now: Timestamp
    ) {
        (self.node, self.volume, self.transfer) = (node, volume, transfer)
        wantsStandby = isProtected || transfer?.phase == .standby
        isBackupOverdue = volume.backup?.isOverdue(at: now) ?? false
        var status = volume.backup ?? backedUpAt.map { BackupStatus(savedAt: $0) }
        if status?.savedAt == nil { status?.savedAt = backedUpAt }
        backup = status
        if let backup = status, volume.backup != nil {
            let last = backup.savedAt.map { "the last one is from \($0.rfc3339)" } ?? "this node has made none yet"
            if isBackupOverdue { note(.backupOverdue, "its backup is overdue: \(last)") }
            if !backup.fault.isEmpty { note(.backupFailing, "its backup fails: ", backup.quotingFault) }
            if backup.dueAt != nil, let gap = tables.backupGap(of: volume, on: node) { problems.append(gap) }
            problems += tables.repositoryProblems(of: volume, on: node)
        }
        if let problem = tables.reversion(of: volume, on: node) {
            problems.append(problem)
        } else if let transfer, transfer.phase == .standby {
            noteStandby(transfer, tables, now)
        } else if let transfer, transfer.phase.isMoving {
            if let fault = tables.fault(of: transfer) {
                note(.moveWaiting, "its move to \(tables.shownName(of: transfer.target)) waits: ", fault)
            }
        } else if isProtected, transfer?.hasJustMoved(at: now) != true {
            note(
                .standbyUnplaced,
                "it has no standby copy: that needs another active node on which its task may run"
                    + tables.noteOnNamesakes(of: volume.name, on: node))
        }
    }

    private mutating func note(_ kind: VolumeProblem.Kind, _ text: String, _ end: QuotingText = QuotingText("")) {
        problems.append(VolumeProblem(kind, text + end.description, quotedBytes: end.quotedBytes))
    }

    private mutating func noteStandby(_ transfer: VolumeTransfer, _ tables: ClusterTables, _ now: Timestamp) {
        // The copy's time is from the source's clock, which may be wrong. A source that is up says when it is overdue.
        let sender = node.status.state == .ready ? transfer.sender : nil
        standbyAge = tables.dataTime(of: transfer).map { time -> Duration in
            let age: Duration = max(.zero, (sender?.overdueAt ?? now) - time)
            let isOnTime = sender != nil && sender?.overdueAt == nil
            return isOnTime ? min(age, transfer.interval + ProblemLimits.standbyGrace) : age
        }
        let copy = "its standby copy on \(tables.shownName(of: transfer.target))"
        if let target = tables.nodes[transfer.target], let obstacle = target.imageObstacle(to: transfer),
            target.missingImage(for: transfer)?.fault != "" || now - transfer.since > ProblemLimits.standbyGrace
        {
            note(.standbyLacksImage, "its standby copy cannot take over: \(obstacle)")
        }
        if let fault = tables.fault(of: transfer) {
            note(.standbyFailing, "\(copy) is not refreshed: ", fault)
        } else if let standbyAge, standbyAge > transfer.interval * 2 + ProblemLimits.standbyGrace {
            note(.standbyStale, "\(copy) is stale: it is \(standbyAge.inWords.lowercased()) old")
        } else if standbyAge == nil, now - transfer.since > ProblemLimits.standbyGrace {
            note(.standbyIncomplete, "\(copy) is not complete yet, so nothing can take over")
        }
        if let cost = volume.freezeCost, node.status.state == .ready { noteFreezes(cost, interval: transfer.interval) }
    }

    private mutating func noteFreezes(_ cost: FreezeCost, interval: Duration) {
        let tenths = cost.duration.wholeMilliseconds / 100
        var text = "each refresh of its standby copy freezes its task for about \(tenths / 10).\(tenths % 10) s"
        let spacing = (cost.duration * FreezeCost.timeShare).components.seconds
        if Duration.seconds(spacing) > interval { text += ", so it is refreshed only about every \(spacing) s" }
        let remedy =
            cost.readsWholeFiles
            ? "large files are read whole; keep the volume on XFS or Btrfs with reflinks and free space"
            : "it has many files, changes or fragments; use a faster disk, or the database's own replication"
        note(.standbyFreezes, "\(text): \(remedy)")
    }

    /// The problems of all volumes, as warnings of `/info`.
    package static func warnings(in tables: ClusterTables, now: Timestamp) -> [String] {
        let all = all(in: tables, now: now, isForProblems: true).flatMap { entry in
            entry.problems.map {
                "WARNING: volume \(tables.shownName(of: entry.node.id))/\(entry.volume.name): \($0.text)"
            }
        }
        let rest = all.count - ProblemLimits.volumeWarnings
        guard rest > 0 else { return all }
        return all.dropLast(rest) + ["WARNING: \(rest) more problems of volumes: see \(Remedy.listClusterVolumes)"]
    }
}

extension ClusterTables {
    /// The host name; the id for a node that has none or was removed.
    package func shownName(of id: NodeID) -> String {
        nodes[id].flatMap { $0.hostname.isEmpty ? nil : $0.hostname } ?? id.description
    }

    /// A message suffix about the active nodes that cannot take a copy, because they have a volume of its name.
    fileprivate func noteOnNamesakes(of name: String, on source: Node) -> String {
        let others = nodes.sorted.filter { node in
            node.id != source.id && node.status.state == .ready && node.spec.availability == .active
                && node.description?.volumes?.named(name).map { $0.copy == nil } == true
        }
        if others.isEmpty { return "" }
        return ", and which has no other volume of this name (there is one on "
            + "\(others.map { shownName(of: $0.id) }.joined(separator: ", ")))"
    }

    /// The moment that the target's data shows; nil while the copy is incomplete.
    package func dataTime(of transfer: VolumeTransfer) -> Timestamp? {
        if let time = transfer.dataTime { return time }
        guard let copy = nodes[transfer.target]?.copy(for: transfer), copy.stage >= .consistent else { return nil }
        return copy.dataTime
    }

    /// Why a transfer makes no progress or was cancelled; nil if nothing is wrong.
    package func fault(of transfer: VolumeTransfer) -> QuotingText? {
        if !transfer.fault.isEmpty { return QuotingText(transfer.fault, quotedBytes: transfer.quotedBytes) }
        guard transfer.phase != .cancelled, transfer.phase != .finished else { return nil }
        let needed = transfer.phase.isSending ? [transfer.source, transfer.target] : [transfer.target]
        if let lost = needed.first(where: { nodes[$0]?.status.state != .ready }) {
            return QuotingText("node \(shownName(of: lost)) is \(nodes[lost]?.absence ?? "down")")
        }
        guard transfer.phase.isSending else { return transfer.slots.lazy.compactMap { fault(of: $0, transfer) }.first }
        let volumes = nodes[transfer.source]?.description?.volumes ?? []
        return transfer.volumes.lazy.compactMap { volumes.named($0)?.transferFault }.first { !$0.isEmpty }
            .map { QuotingText($0) }
    }

    /// The newest error of a slot that has no running task on the target yet.
    private func fault(of slot: VolumeTransfer.Slot, _ transfer: VolumeTransfer) -> QuotingText? {
        let tasks = tasks(in: slot)
        if tasks.contains(where: { $0.runs(on: transfer.target) }) { return nil }
        let failed = tasks.filter { !$0.status.error.isEmpty && ($0.nodeID == transfer.target || $0.nodeID == nil) }
        return failed.max { $0.meta.createdAt < $1.meta.createdAt }.map {
            $0.status.quotingError.prefixed("task \($0.name) does not run: ")
        }
    }
}

extension VolumeTransfer {
    /// The former node cannot take the next standby copy before it has deleted its volume, which takes some seconds.
    fileprivate func hasJustMoved(at now: Timestamp) -> Bool {
        (phase == .switched || phase == .finished) && now - since <= ProblemLimits.standbyGrace
    }
}

extension ClusterTask {
    package func runs(on node: NodeID) -> Bool {
        nodeID == node && desiredState == .running && status.state == .running
    }
}

extension Node {
    /// The word of `node ls` for a node that is not ready.
    package var absence: String { status.state == .disconnected ? "disconnected" : "down" }
}
