import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Advances the records of binds by what nodes report of their tasks. The scheduler stores a record with an
/// assignment; tasks that ran before all nodes could read records get theirs here.
struct FolderLedger: Sendable {
    private var due: Set<ServiceID> = []

    mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, _ batch: inout ChangeBatch,
        _ random: inout SeededRandom
    ) {
        note(changes, tables)
        if due.isEmpty { return }
        let services = exchange(&due, with: []).sorted()
        let all = tables.storedVolumes { $0.folder != nil }
        let byService = Dictionary(grouping: all, by: \.service)
        for service in services.compactMap({ tables.services[$0] }) {
            let units = units(of: service, byService[service.spec.name] ?? [], tables, now: now, &random)
            if !units.isEmpty { due.insert(service.id) }
            for unit in units where !batch.isFull { batch.add(unit) }
        }
        let idle = all.filter { $0.folder?.isHeld == false && tables.service(named: $0.service) == nil }
        for record in idle.sorted(by: { $0.meta.version > $1.meta.version }).dropFirst(FolderLimits.idleRecords)
        where !batch.isFull {
            batch.add(record.deletion)
        }
    }

    private mutating func note(_ changes: [StateChange]?, _ tables: ClusterTables) {
        var needsScan = changes == nil
        for change in changes ?? [] {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)):
                if after.status.state >= .starting, before.status.state != after.status.state, after.spec.hasBinds {
                    due.insert(after.serviceID)
                }
                if before.status.writtenBinds != after.status.writtenBinds { due.insert(after.serviceID) }
            case (_, .service(let service)): if service.spec.task.hasBinds { due.insert(service.id) }
            case (.node, nil): needsScan = true
            // The replicas of other services may read the folder.
            case (.volume(let before), .volume(let after)):
                if before.folder?.hasWrites != after.folder?.hasWrites { needsScan = true }
            default: break
            }
        }
        guard needsScan else { return }
        tables.services.forEachUnordered { if $0.spec.task.hasBinds { due.insert($0.id) } }
    }

    /// The changes of a service's records, in units that are stored together.
    private func units(
        of service: Service, _ records: [StoredVolume], _ tables: ClusterTables, now: Timestamp,
        _ random: inout SeededRandom
    ) -> [[Change]] {
        let (spec, tasks) = (service.spec, tables.tasks(of: service.id))
        let place = tables.commonPlace(of: service)
        // The scheduler would learn of this only with the next task, when a lost node may have left the others on one.
        if place == .spread, !service.isSpread, tables.commonVolumes(of: service).isEmpty, tables.isUpgraded {
            var spread = service
            spread.isSpread = true
            return [[.update(.service(spread), bySpec: false)]]
        }
        let wanted = PathNeed.all(of: spec.task.container, in: spec).filter(\.isRecorded)
        if wanted.isEmpty { return [] }
        var (units, known): ([[Change]], [StoredVolume]) = ([], records)
        // Replicas that stay together have their records on one node, like a single one.
        let latest = tasks.lastStarted.filter { $0.desiredState != .remove }.latest(preferring: \.isRunning)
        let common = place.isOneNode && latest != nil ? spec.commonFolders : []
        let moving = wanted.filter { !$0.isOfSlot && common.contains($0.source) }.map(\.source)
        for task in tasks.lastStarted {
            guard let node = task.nodeID else { continue }
            for need in PathNeed.all(of: task.spec.container, in: spec) where need.isRecorded {
                if moving.contains(need.source), node != latest?.nodeID { continue }
                var record = need.record(of: task, on: node, among: known, tables, id: VolumeID(using: &random))
                var folder = record.folder ?? BoundFolder()
                if folder.use == .started, folder.serviceID == service.id { continue }
                if let tie = record.folder?.tie, !renews(tie, task, of: spec, tables) { continue }
                let replaced = known.filter { $0.isReplaced(by: record) }
                // The tasks of a slot are not always deleted in their order.
                let isOutdated = replaced.contains { $0.folder?.since ?? .zero > task.meta.createdAt }
                if isOutdated, !(need.isOfSlot && task.isRunning) { continue }
                let leftOn = exchange(&folder.leftOn, with: "")
                (folder.serviceID, folder.stack) = (service.id, spec.stack ?? "")
                (folder.use, folder.since, folder.isSuperseded) = (.started, task.meta.createdAt, false)
                if known.contains(where: { $0.name == record.name && $0.folder?.isCreated == true }) {
                    folder.isCreated = true
                }
                // Scaling between one replica and several gives the same files a record with another slot.
                if known.contains(where: { $0.showsWrites(to: record) }) { folder.hasWrites = true }
                folder.isHeld = need.isHeld(folder, by: spec)
                record.folder = folder
                known = known.filter { $0.id != record.id } + [record]
                var unit = [tables.storing(record)] + replaced.filter { tables.volumes[$0.id] != nil }.map(\.deletion)
                for var idle in spec.isSticky
                    ? idleSharers(of: replaced.filter { $0.name == record.name }, among: known, tasks) : []
                {
                    idle.folder?.release()
                    known = known.filter { $0.id != idle.id } + [idle]
                    unit.append(tables.storing(idle))
                }
                if !leftOn.isEmpty {
                    var (next, loss) = (
                        service, DataLoss(slot: task.slot, volume: need.target, hostname: leftOn, time: now)
                    )
                    loss.isFolder = true
                    next.dataLosses = (next.dataLosses + [loss]).suffix(OrchestrationLimits.dataLossesPerService)
                    unit.append(.update(.service(next), bySpec: false))
                }
                units.append(unit)
            }
        }
        guard units.isEmpty else { return units }
        let started = records.filter { moving.contains($0.name) && $0.folder?.use == .started }
        let present = started.filter { $0.binding.node == latest?.nodeID }.map(\.name)
        let left = started.filter { $0.binding.node != latest?.nodeID && present.contains($0.name) }
        guard left.isEmpty else { return left.map { [$0.deletion] } }
        let superseded = tables.supersededFolders(of: service, among: records)
        return records.compactMap { record in
            guard var folder = record.folder, folder.tie != .released else { return nil }
            if let need = wanted.first(where: { $0.target == record.binding.target }) {
                if spec.mode == .replicated(0), service.asleepSince == nil, need.creation == .always,
                    folder.use == .started, folder.serviceID == service.id
                {
                    folder.stop()
                }
                folder.isHeld = need.isHeld(folder, by: spec)
                if need.isHeldByWrites, place != .spread, tasks.contains(where: { $0.hasWritten(to: record, tables) }) {
                    folder.hasWrites = true
                }
            }
            if folder.use == .assigned, folder.serviceID == service.id,
                case let sent = tasks.filter({ $0.nodeID == record.binding.node && !$0.isUnassigned }), !sent.isEmpty,
                sent.allSatisfy(\.hasEndedUnstarted)
            {
                folder.use = .refused
            }
            if exchange(&folder.isSuperseded, with: superseded.contains(record.id)), !folder.isSuperseded {
                let returned = tasks.lastStarted.filter { $0.nodeID == record.binding.node }
                folder.since = returned.map(\.meta.createdAt).min() ?? folder.since
            }
            var next = record
            next.folder = folder
            return next == record ? nil : [tables.storing(next)]
        }
    }

    /// The records of the slots that were scaled away from folders which another slot has just left. If they return,
    /// they join that slot, because the folder that they shared with it is outdated.
    private func idleSharers(of left: [StoredVolume], among known: [StoredVolume], _ tasks: [ClusterTask])
        -> [StoredVolume]
    {
        known.filter { record in
            let slot = record.binding.slot
            guard slot > 0, record.folder?.use == .started, !tasks.contains(where: { $0.slot == slot && $0.isActive })
            else { return false }
            return left.contains {
                $0.id != record.id && $0.name == record.name && $0.binding.node == record.binding.node
            }
        }
    }

    /// Whether a task that has started on a folder makes its tie firm. One from before a stop or a release does not.
    private func renews(_ tie: BoundFolder.Tie, _ task: ClusterTask, of spec: ServiceSpec, _ tables: ClusterTables)
        -> Bool
    {
        switch tie {
        case .firm: return true
        case .stopped: return task.isActive && spec.mode != .replicated(0)
        case .released:
            guard task.isRunning, let node = task.nodeID else { return false }
            return tables.nodes[node]?.isAvailable == true && !tables.isRuledOut(node, by: spec.task.placement)
        }
    }
}

extension [ClusterTask] {
    /// For each slot the task that runs, or else the last one that may have run.
    var lastStarted: [ClusterTask] {
        let started = filter {
            $0.status.state >= .starting && $0.status.container != nil && !$0.hasEndedUnstarted
        }
        return Dictionary(grouping: started) { TaskSlot(of: $0) }.sorted { $0.key < $1.key }
            .compactMap { $0.value.latest(preferring: \.isRunning) }
    }
}

extension StoredVolume {
    fileprivate var deletion: Change { .delete(.volume(id), version: meta.version) }

    /// Whether this record notes a write to the other's folder, which the service has neither left nor given up.
    fileprivate func showsWrites(to other: StoredVolume) -> Bool {
        guard let folder, name == other.name, binding.node == other.binding.node else { return false }
        return folder.hasWrites && folder.use == .started && !folder.isSuperseded
    }

    /// Whether the mount has gone on to the other record's node or path. A held folder that the mount has left for
    /// another path keeps its record, for a rollback.
    fileprivate func isReplaced(by other: StoredVolume) -> Bool {
        guard id != other.id, binding.target == other.binding.target, binding.slot == other.binding.slot,
            binding.slot > 0 || binding.node == other.binding.node
        else { return false }
        return folder?.use == .started && (name == other.name || folder?.mayHoldTask == false)
    }
}

extension ClusterTask {
    fileprivate var isRunning: Bool { isActive && status.state == .running }
}

extension TaskSpec {
    fileprivate var hasBinds: Bool { container.mounts.contains { $0.hostPath != nil } }
}
