public import ClusterModel
import ClusterState
import LoopCore
public import Primitives

/// Adds to `Service.dataLosses`, by which `status` and deployments name each start without a slot's data.
struct DataLosses {
    private(set) var all: [DataLoss]
    private let service: Service
    private let tables: ClusterTables
    /// The latest changes, which have the names of removed nodes.
    private let changes: [StateChange]
    private let now: Timestamp

    init(of service: Service, _ tables: ClusterTables, changes: [StateChange], now: Timestamp) {
        (all, self.service, self.tables, self.changes, self.now) = (service.dataLosses, service, tables, changes, now)
    }

    /// Notes the bindings that have ended with their node, and new, empty volumes in place of a record's lost data.
    mutating func note(_ lost: [VolumeBinding], replacedBy bindings: [VolumeBinding]) {
        for binding in service.volumeBindings
        where lost.contains(where: { $0.volume == binding.volume && $0.node == binding.node })
            && !bindings.contains(binding)
        {
            note(binding.volume, of: binding.slot, on: binding.node)
        }
        for binding in bindings where !service.volumeBindings.contains(where: { $0.volume == binding.volume }) {
            guard tables.ownVolume(binding.volume, on: binding.node)?.data.isWritten == false,
                let record = tables.lostVolumes(named: binding.volume).first(where: { $0.binding.slot == binding.slot })
            else { continue }
            note(binding.volume, of: binding.slot, on: record.binding.node)
        }
    }

    /// Notes the anonymous volumes whose first write was reported only after their slot had gone on without them.
    ///
    /// - Parameter bindings: a slot whose data has been handed over, as by a user's choice, has left no volume unasked.
    mutating func noteFirstWrites(besides bindings: [VolumeBinding]) {
        guard service.spec.localVolumeTie == .firm else { return }
        let unbound = tables.tasks(of: service.id).filter { !$0.isActive && $0.volumeBindings.isEmpty }
        for task in unbound.sorted(by: { $0.id < $1.id }) {
            let own = bindings.filter { $0.slot == task.slot }
            let running = tables.tasks(in: TaskSlot(of: task)).filter { $0.isActive && $0.status.state == .running }
            guard let node = task.nodeID.flatMap({ tables.nodes[$0] }), own.allSatisfy({ $0.identity.generation == 0 }),
                !running.isEmpty
            else { continue }
            // The node reports no slot for the volume of a task that its successor has outlived.
            for left in node.volumes
            where service.spec.mode == .replicated(1) && task.status.container != nil && left.service == service.id
                && left.usedBy.isEmpty && left.usedAt >= task.meta.createdAt
                && tables.ownVolume(left.name, on: node.id).map({ $0.isAnonymous && $0.hasData }) == true
                && running.allSatisfy({ $0.volumeBindings.isEmpty && $0.meta.createdAt > task.meta.createdAt })
            {
                note(left.name, of: task.slot, on: node.id, since: task.meta.createdAt)
            }
            // Replicas that are scaled down have no bindings yet. Their nodes have handed the volumes on.
            if own.isEmpty, running.contains(where: { $0.nodeID == node.id }) { continue }
            for left in tables.volumeNames(of: task, on: node).compactMap({ tables.ownVolume($0, on: node.id) })
            where left.isAnonymous && left.hasData && !own.contains(where: { $0.identity == left.identity }) {
                note(left.volume.name, of: task.slot, on: node.id, since: task.meta.createdAt)
            }
        }
    }

    /// Notes, by their targets, the anonymous volumes of tasks whose node was removed before it reported their end or
    /// a write. Only that node knew whether they had data.
    mutating func noteUnreportedWrites() {
        guard service.spec.localVolumeTie == .firm else { return }
        let orphans = tables.tasks(of: service.id).filter { $0.status.state == .orphaned }
        for task in orphans.sorted(by: { $0.id < $1.id }) {
            guard let node = task.nodeID, tables.nodes[node] == nil,
                now - task.status.timestamp < OrchestrationLimits.dataLossRetention,
                !all.contains(where: { $0.slot == task.slot && $0.time >= task.meta.createdAt && !$0.isUnreported })
            else { continue }
            let known =
                task.volumeBindings
                + service.volumeBindings.filter { own in
                    own.slot == task.slot
                        && (own.node == node || own.identity.generation > 0
                            || tables.transfers.contains { $0.source == node && $0.volumes.contains(own.volume) })
                }
            for mount in task.spec.container.mounts
            where mount.isAnonymous && !mount.readOnly && !known.contains(where: { $0.target == mount.bindingTarget }) {
                note(mount.bindingTarget, of: task.slot, on: node, since: task.meta.createdAt)
            }
        }
    }

    /// Notes the replicas that leave volumes of their own behind.
    mutating func noteReplicas() {
        for task in tables.activeTasks(of: service.id).sorted(by: { $0.id < $1.id }) {
            guard let last = tables.lastContainer(in: TaskSlot(of: task)), let home = last.nodeID else { continue }
            for name in last.slotVolumes
            where !tables.transfers.contains(where: {
                $0.source == home && $0.phase != .cancelled && $0.volumes.contains(name)
            }) {
                let left = tables.ownVolume(name, on: home)?.identity
                let isLeft = task.nodeID.map { node in
                    left.map { tables.ownVolume(name, on: node)?.identity.continues($0) != true } ?? false
                }
                if isLeft == true || tables.nodes[home] == nil {
                    note(name, of: task.slot, on: home, since: last.meta.createdAt)
                }
            }
        }
    }

    /// Notes a job that runs without a volume's missing data, once for all its runs. Jobs have no bindings to wait for.
    mutating func noteRuns() {
        var names: Set<String> = []
        for task in tables.tasks(of: service.id) where !task.status.state.isTerminal {
            guard let node = task.nodeID.flatMap({ tables.nodes[$0] }) else { continue }
            names.formUnion(tables.volumeNames(of: task, on: node))
        }
        for missing in names.sorted().compactMap(tables.missingData(named:)) {
            note(missing.volume, of: 1, on: missing.node, since: now - OrchestrationLimits.dataLossRetention)
        }
    }

    /// Notes the standby copies that have taken over without the last writes.
    mutating func noteTakeovers() {
        for transfer in tables.transfers where transfer.mayLackWrites {
            let bindings = service.volumeBindings.filter { binding in
                transfer.volumes.contains(binding.volume)
                    && transfer.slots.contains(.init(service: service.id, number: binding.slot))
            }
            for binding in bindings {
                note(
                    binding.volume, of: binding.slot, on: transfer.source, since: transfer.since,
                    dataTime: transfer.dataTime)
            }
        }
    }

    /// - Parameter since: an entry from this time on is about the same loss. Nil for a loss that is noted only once,
    ///   with a change of the bindings.
    private mutating func note(
        _ volume: String, of slot: UInt64, on node: NodeID, since: Timestamp? = nil, dataTime: Timestamp? = nil
    ) {
        let recent = since.map { since in all.filter { $0.time >= since } } ?? []
        guard recent.count < OrchestrationLimits.dataLossesPerService,
            !recent.contains(where: { $0.slot == slot && $0.volume == volume })
        else { return }
        var hostname = tables.nodes[node]?.hostname ?? ""
        for case .node(let removed) in changes.compactMap(\.before) where removed.id == node {
            hostname = removed.hostname
        }
        var loss = DataLoss(slot: slot, volume: volume, hostname: hostname, time: max(now, since ?? now))
        loss.dataTime = dataTime
        all.append(loss)
        all = all.suffix(OrchestrationLimits.dataLossesPerService)
    }
}

extension Service {
    /// The losses that users are still told of, oldest first.
    public func recentLosses(at now: Timestamp) -> [(time: Timestamp, text: String)] {
        dataLosses.filter { now - $0.time < OrchestrationLimits.dataLossRetention }.map { loss in
            let place = loss.hostname.isEmpty ? "a removed node" : "node \(loss.hostname)"
            if let dataTime = loss.dataTime {
                let text =
                    "\(spec.name).\(loss.slot) has gone on with the standby copy of volume \(loss.volume), which has the "
                    + "data of \(dataTime.rfc3339.prefix(19))Z, and lacks what was written on \(place) after that"
                return (loss.time, text)
            }
            let data =
                loss.isUnreported
                ? "whatever it may have written to its \(loss.isFolder ? "bound folder" : "anonymous volume") at \(loss.volume)"
                : "the data that volume \(loss.volume) had"
            let subject = spec.mode.isJob ? "\(spec.name) has run" : "\(spec.name).\(loss.slot) has gone on"
            let isOverlap =
                spec.update.order == .startFirst && !loss.isUnreported && !loss.isFolder && !loss.hostname.isEmpty
                && spec.task.container.mounts.allSatisfy { $0.folderName == nil }
            let remedy =
                isOverlap ? ". To keep what a task saves at its stop, set `order: stop-first` or name the volume" : ""
            return (loss.time, "\(subject) without \(data) on \(place)\(remedy)")
        }
    }
}

extension DataLoss {
    /// Whether ``volume`` is a mount's target, because no node has reported a name. Names have no slash.
    fileprivate var isUnreported: Bool { volume.hasPrefix("/") }
}
