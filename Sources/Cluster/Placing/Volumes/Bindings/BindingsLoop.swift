import ClusterModel
public import ClusterState
public import LoopCore
public import Primitives

/// Records which data each slot runs on before its task starts, follows it through handovers, and forgets it when a user gives it up.
///
/// Besides `volume use`, this is the only writer of `Service.volumeBindings`. It also stops tasks on outdated data,
/// and keeps the records of volumes (``VolumeLedger``) and binds (``FolderLedger``).
public struct BindingsLoop: ControlLoop {
    private var agenda = Agenda<ServiceID>()
    /// The services with volumes, and the names of these.
    private var watched: [ServiceID: Set<String>] = [:]
    /// Whether the records were checked after the last change that may concern them.
    private var areRecordsChecked: Bool = false
    private var folders = FolderLedger()
    private var awaited = AwaitedLedger()

    public init() {}

    public mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput {
        var batch = ChangeBatch()
        var users: VolumeUsers?
        var changed: [ServiceID: Service] = [:]
        for id in agenda.take(touched(tables, changes), now: now) {
            watched[id] = nil
            guard let former = tables.services[id], !former.spec.mode.isJob || former.hasVolumes else { continue }
            var (service, tasks) = (former, [ClusterTask]())
            var losses = DataLosses(of: former, tables, changes: changes ?? [], now: now)
            if service.spec.hasReplicaVolumes {
                watched[id] = []
                losses.noteReplicas()
            }
            if service.spec.mode.isJob {
                watched[id] = []
                losses.noteRuns()
            } else if service.spec.localVolumeTie == .firm || !service.volumeBindings.isEmpty {
                let known = users ?? VolumeUsers(tables)
                users = known
                guard
                    service.hasVolumes || known.services.contains(id) || !known.index.orphans.isEmpty
                        || service.spec.isSticky || tables.handsOnVolumes(service)
                else { continue }
                var pass = BindingPass(tables: tables, service: service, users: known, now: now)
                (service.volumeBindings, tasks) = (pass.run(), pass.changedTasks)
                watched[id] = pass.names.union(service.volumeBindings.map(\.volume))
                losses.note(pass.lost, replacedBy: service.volumeBindings)
                if tables.handsOnVolumes(service) { losses.noteFirstWrites(besides: service.volumeBindings) }
                losses.noteUnreportedWrites()
                losses.noteTakeovers()
                if pass.names.contains(where: { known.index.byName[$0]?.contains(where: \.isOffered) == true }) {
                    areRecordsChecked = false
                }
            }
            service.dataLosses = losses.all
            let isChanged = service.volumeBindings != former.volumeBindings || service.dataLosses != former.dataLosses
            guard isChanged || !tasks.isEmpty else { continue }
            agenda.repeatNextRun(id)
            if batch.isFull { continue }
            changed[id] = service
            areRecordsChecked = false
            batch.add(.update(.service(service), bySpec: false))
            for task in tasks { batch.add(.update(task)) }
        }
        if !areRecordsChecked, !watched.isEmpty || tables.volumes.count > 0 {
            let ledger = VolumeLedger(tables, users?.index ?? VolumeIndex(tables), changed: changed)
            for change in ledger.changes(&random) where !batch.isFull { batch.add(change) }
            if !batch.isFull { areRecordsChecked = true }
        }
        folders.run(tables, changes: changes, now: now, &batch, &random)
        let transactions = batch.transactions(at: now) + awaited.run(tables, changes: changes, now: now)
        return LoopOutput(
            transactions: transactions, wakeAt: [agenda.nextWake, awaited.wakeAt].compactMap { $0 }.min())
    }

    private mutating func touched(_ tables: ClusterTables, _ changes: [StateChange]?) -> Set<ServiceID> {
        var touched: Set<ServiceID> = []
        guard let changes else {
            watched = [:]
            areRecordsChecked = false
            tables.services.forEachUnordered { touched.insert($0.id) }
            return touched
        }
        var names: Set<String> = []
        var isEverything = false
        for change in changes {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)):
                guard watched[after.serviceID] != nil else { continue }
                if before.isActive != after.isActive || before.nodeID != after.nodeID
                    || after.status.state >= .ready && before.status.state != after.status.state
                    || (before.status.container == nil) != (after.status.container == nil)
                {
                    touched.insert(after.serviceID)
                }
            case (.task(let task), _), (_, .task(let task)):
                if watched[task.serviceID] != nil { touched.insert(task.serviceID) }
            case (.service(let before), .service(let after)):
                if before.volumeBindings != after.volumeBindings
                    || (before.hasVolumes || after.hasVolumes) && before.spec != after.spec
                {
                    areRecordsChecked = false
                }
                if watched[after.id] != nil || before.meta.specVersion != after.meta.specVersion
                    || !after.volumeBindings.isEmpty
                {
                    touched.insert(after.id)
                }
            case (.service(let service), _), (_, .service(let service)):
                touched.insert(service.id)
                if service.hasVolumes { areRecordsChecked = false }
            case (.volume(let record), _), (_, .volume(let record)): names.insert(record.name)
            case (.node(let before), .node(let after)):
                if !before.takesTasks(like: after) { isEverything = true }
                for volume in before.changedVolumes(in: after) + after.changedVolumes(in: before) {
                    names.formUnion([volume.name, volume.data?.asideOf ?? ""])
                    guard let service = volume.service else { continue }
                    touched.insert(service)
                    // A service may have replaced the removed one under another name.
                    if tables.services[service] == nil { isEverything = true }
                }
            case (.node, _), (_, .node): isEverything = true
            case (.cluster(let before), .cluster(let after)):
                names.formUnion(Set(before.transfers).symmetricDifference(after.transfers).flatMap(\.volumes))
            default: break
            }
        }
        guard isEverything || !names.isEmpty else { return touched }
        areRecordsChecked = false
        return touched.union(watched.filter { isEverything || !$0.value.isDisjoint(with: names) }.keys)
    }
}

/// Computes the bindings of one service.
private struct BindingPass {
    let tables: ClusterTables
    let service: Service
    let users: VolumeUsers
    let now: Timestamp
    /// The names of the volumes that the tasks mount.
    var names: Set<String> = []
    /// Tasks that stop because another node has continued their volume, or were prepared before their slot was bound.
    var changedTasks: [ClusterTask] = []
    var lost: [VolumeBinding] = []

    mutating func run() -> [VolumeBinding] {
        switch service.spec.localVolumeTie {
        case .none: return []
        case .preferred: return service.volumeBindings.compactMap(suspended)
        case .firm: break
        }
        let active = Set(tables.activeTasks(of: service.id).map(\.slot))
        let bound = Set(service.volumeBindings.map(\.slot))
        var slots = active.union(bound)
        if !service.spec.isSticky {
            // `ReplicasLoop` has yet to choose the slot that stays.
            if active.count > 1 { return service.volumeBindings }
            if !active.isEmpty { slots = active }
        }
        if slots.isEmpty, service.spec.mode == .replicated(1) {
            slots = [
                tables.tasks(of: service.id).max { $0.creationOrder < $1.creationOrder }?.slot ?? 1
            ]
        }
        if slots.isEmpty, service.spec.mode == .replicated(0) { return proposals() }
        var result: [VolumeBinding] = []
        var bytes = 0
        for slot in slots.sorted() where slot > 0 {
            let found = bindings(of: slot, isBound: bound.contains(slot))
            bytes += found.reduce(0) { $0 + $1.estimatedBytes - ($1.restore?.estimatedBytes ?? 0) }
            if bytes > OrchestrationLimits.bindingBytesPerService { continue }
            result += found.sorted { ($0.target, $0.volume) < ($1.target, $1.volume) }
        }
        return result
    }

    /// The proposals for a service that was renamed at 0 replicas. The former one's tasks are gone before its first.
    private func proposals() -> [VolumeBinding] {
        let slots = Set(
            users.index.orphans.compactMap { $0.volume.usedBy.split(separator: ".").last.flatMap { UInt64($0) } })
        let found = slots.sorted().flatMap { slot in
            DataRule(task: service.standIn(for: slot, at: now), service: service, tables: tables, index: users.index)
                .proposals()
        }
        return found.filter { service.spec.isSticky || $0.slot == found.first?.slot }
    }

    /// Whether the slot has written to the volume, by its node's report. A restored cluster may know of no such task.
    private func isWrittenBySlot(_ binding: VolumeBinding) -> Bool {
        let volume = tables.nodes[binding.node]?.volumes.named(binding.volume)
        return volume?.data?.isWritten == true && volume?.usedBy == "\(service.spec.name).\(binding.slot)"
    }

    /// The bindings of all tasks of the slot. Where they differ, the oldest task counts: it is the one that writes.
    private mutating func bindings(of slot: UInt64, isBound: Bool) -> [VolumeBinding] {
        let all = tables.tasks(in: TaskSlot(service: service.id, number: slot))
        var tasks = all.filter(\.isActive).sorted { $0.creationOrder < $1.creationOrder }
        if tasks.isEmpty { tasks = [service.standIn(for: slot, at: now)] }
        // Another slot's restored volume of the same name must not pass for this one's.
        if tables.recoveryWait(of: tasks[0]) != nil { return service.volumeBindings.filter { $0.slot == slot } }
        let hasRun = isBound || all.contains { $0.status.container != nil }
        var result: [VolumeBinding] = []
        for task in tasks {
            let node = task.status.state.isTerminal ? nil : task.nodeID.flatMap { tables.nodes[$0] }
            guard let data = tables.slotData(of: task, users, on: node?.id) else { continue }
            let place = NodeNames(node?.id ?? NodeID(value: 0), node?.description)
            names.formUnion(task.spec.container.mounts.compactMap(\.folderName).map { task.expanded($0, on: place) })
            // The scheduler says what the successor waits for. The volume that this task was prepared on means nothing.
            if node != nil, data.wait != nil, task.volumeBindings.isEmpty, tables.lacksBindings(task) {
                changedTasks.append(task.dropped)
                if !isBound { continue }
            }
            // Two nodes have each created the volume, for the slot's first task and for its successor.
            let isSecond = data.stored.contains { own in
                result.contains { $0.volume == own.volume && $0.identity.lineage != own.identity.lineage }
            }
            if isSecond, node != nil, tables.lacksBindings(task) {
                changedTasks.append(task.dropped)
                continue
            }
            // An assigned task may be running, although its status has not arrived.
            for var binding in data.stored
            where hasRun || node != nil || data.isShared || binding.kind == .proposed || isWrittenBySlot(binding) {
                if task.status.state == .running, task.volumeBindings.contains(where: { $0.restore == binding.restore })
                {
                    binding.restore = nil
                }
                if !result.contains(where: { $0.volume == binding.volume }) { result.append(binding) }
            }
            lost += data.lost
            if let node, let next = confirmed(task, on: node, by: data), next != task { changedTasks.append(next) }
        }
        // An update or a rollback that brings a mount back may not have reached the slot yet.
        return result
            + service.volumeBindings.filter { binding in
                binding.slot == slot && service.spec.mount(of: binding) != nil
                    && !result.contains { $0.target == binding.target || $0.volume == binding.volume }
                    && !tasks.contains { $0.spec.container.mounts.contains { $0.bindingTarget == binding.target } }
                    && !tables.isRemoved(binding)
            }
    }

    /// The task with the bindings of the volumes that it was prepared on; dropped if the slot's data is elsewhere.
    private func confirmed(_ task: ClusterTask, on node: Node, by data: SlotData) -> ClusterTask? {
        func identity(_ binding: VolumeBinding) -> VolumeIdentity? {
            node.volumes.named(binding.volume)?.data?.identity
        }
        if data.stored.contains(where: { identity($0) == $0.identity.reverted }) { return task.dropped }
        if case .branches = data.wait?.reason, task.status.state < .starting { return task.dropped }
        if case .forked = data.wait?.reason { return task.dropped }
        let added = data.bindings.filter { new in
            !task.volumeBindings.contains { $0.target == new.target || $0.volume == new.volume }
        }
        let isUnbound = tables.lacksBindings(task) || task.desiredState < .running && !added.isEmpty
        let isOutdated = data.bindings.contains { binding in
            let relation = tables.ownVolume(binding.volume, on: node.id)?.identity.relation(to: binding.identity)
            let isChosenHere = task.volumeBindings.contains { $0.choice != nil && $0.volume == binding.volume }
            return binding.node != node.id
                && (isUnbound || isChosenHere && task.status.state < .starting
                    || relation == .ancestor && node.hasOriginal(binding.volume))
        }
        if isOutdated, tables.transfer(leading: task) == nil { return task.dropped }
        guard task.status.state < .starting else { return nil }
        var bound = task
        // A node that lost its disk would carry a choice out again, and start the task empty.
        for (index, own) in task.volumeBindings.enumerated()
        where data.bindings.contains(where: { $0.choice == nil && $0.identity == own.identity }) {
            bound.volumeBindings[index].choice = nil
        }
        if isUnbound { bound.volumeBindings += added }
        return bound.status.state == .ready && tables.lacksBindings(bound) ? task.dropped : bound
    }

    /// Keeps a binding while the service has several replicas, which may go elsewhere. It ends once the slot has written
    /// to other data, or a user has removed the volume.
    private func suspended(_ binding: VolumeBinding) -> VolumeBinding? {
        if tables.isRemoved(binding) { return nil }
        guard let task = tables.lastContainer(in: TaskSlot(service: service.id, number: binding.slot)),
            let node = task.nodeID.flatMap({ tables.nodes[$0] })
        else { return binding }
        let used = tables.volumeNames(of: task, on: node).compactMap { node.volumes.named($0)?.data }
        let isLeft = used.contains(where: \.isWritten) && !used.contains { $0.identity.continues(binding.identity) }
        return isLeft ? nil : binding
    }
}

extension Service {
    fileprivate var hasVolumes: Bool {
        !volumeBindings.isEmpty || spec.task.container.mounts.contains { $0.folderName != nil || $0.isAnonymous }
    }
}

extension Node {
    /// The volumes that the other report lacks or describes differently. Refreshes of copies and further backups do not count.
    fileprivate func changedVolumes(in other: Node) -> [NodeVolume] {
        let others = other.volumes
        if volumes == others { return [] }
        return volumes.filter { volume in
            guard let same = others.named(volume.name) else { return true }
            return same.data != volume.data || same.usedBy != volume.usedBy || same.service != volume.service
                || same.copy?.transfer != volume.copy?.transfer || same.copy?.stage != volume.copy?.stage
                || (same.backup?.savedAt == nil) != (volume.backup?.savedAt == nil)
        }
    }
}
