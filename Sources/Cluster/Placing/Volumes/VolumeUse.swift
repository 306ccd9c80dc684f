public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// A user's choice of the data that a slot continues with. It deletes nothing: nodes keep displaced volumes, and copies
/// without a transfer, aside.
public struct VolumeUse {
    public struct Outcome: Sendable {
        /// Empty if the slot has this data already.
        public var changes: [Change] = []
        public let node: Node
        /// The name that the data has from now on.
        public let volume: String
        /// The consequences, for the user.
        public var notes: [String] = []
        /// The slot's other mounts whose data is not on the node, or in doubt. The task waits for their choices too.
        public var openTargets: [String] = []
    }

    private let mount: SlotMount
    private let tables: ClusterTables
    private let now: Timestamp
    private let isForced: Bool

    /// - Parameter isForced: the user vouches that no unreachable node still runs the slot's task.
    public init(_ mount: SlotMount, isForced: Bool = false, in tables: ClusterTables, now: Timestamp) {
        (self.mount, self.isForced, self.tables, self.now) = (mount, isForced, tables, now)
    }

    /// - Parameters:
    ///   - source: nil for a new, empty volume.
    ///   - id: a fresh random one.
    public func choose(_ source: VolumeCandidate?, id: HandoverID) throws(Failure) -> Outcome {
        guard let node = source?.node ?? nodeForNewVolume() else {
            throw refusal("no ready, active node satisfies its placement")
        }
        var name = mount.name(on: node)
        // The former service keeps its volume, and may still run on it.
        if mount.pattern == nil, mount.binding?.kind == .proposed, source?.volume.name != name { name = "\(id)" }
        if name.isEmpty { name = source?.volume.name ?? "\(id)" }
        var outcome = Outcome(node: node, volume: name)
        let doubted = doubtedVolumes
        func volume(of mount: SlotMount) -> String { mount.binding?.volume ?? mount.name(on: node) }
        outcome.openTargets = SlotMount.all(of: mount.service, in: tables).filter {
            $0.slot == mount.slot && volume(of: $0) != volume(of: mount)
                && (doubted.contains(volume(of: $0)) || $0.binding != nil && $0.place(in: tables)?.id != node.id)
        }.map(\.target)
        let lost = lostWriters(of: source)
        if isChosen(source, on: node), !doubted.contains(volume(of: mount)) {
            // The former task's node may have been lost since the choice.
            if isForced { overrule(lost, &outcome) }
            return outcome
        }
        try check(node)
        if let doubt = unheardNode ?? lost.first?.node {
            guard isForced else {
                throw refusal(
                    "node \(doubt.hostname) is out of reach and may still run the task, so two tasks could write at "
                        + "once. Make sure that it is off, and add --force")
            }
            outcome.notes.append("if \(doubt.hostname) still runs the task, its writes stay in the volume there")
        }
        let stopped = tables.tasks(in: mount.key).map { $0.desiring(.shutdown) }
        if mount.service.spec.statesDisconnect, let end = tables.endOfFencing(in: stopped, of: nil, now: now) {
            outcome.notes.append("the task starts at \(end.rfc3339), when the service's replace-after has passed")
        }
        if let source, let transfer = transfer(of: source) {
            try takeOver(source, by: transfer, &outcome)
        } else {
            try rebind(to: source, id: id, &outcome)
        }
        overrule(lost, &outcome)
        return outcome
    }

    /// A node that is out of reach and may still run a task on the slot's data.
    public var possibleWriter: Node? { unheardNode ?? lostWriters(of: nil).first?.node }

    /// A node that has not reported since the cluster was restored. The task may have gone there after the backup.
    private var unheardNode: Node? {
        let rule = DataRule(task: mount.probe, service: mount.service, tables: tables, index: nil)
        let unheard = tables.nodes.sorted.filter { $0.description?.restoredAt != nil && $0.description?.volumes != nil }
        // While the slot's own node is unheard, its task's status is that of the backup.
        let home = unheard.contains { $0.id == mount.binding?.node } ? nil : mount.binding?.node
        return rule.hasRun(sinceRestoreOf: unheard, on: home) ? nil : unheard.first { rule.fits($0.id) }
    }

    /// The volumes for which the slot's next task awaits unheard nodes. Its status names only the first.
    private var doubtedVolumes: [String] {
        let waiting = tables.tasks(in: mount.key).first { $0.isActive && $0.isUnassigned }
        return waiting.flatMap { tables.slotData(of: $0, VolumeUsers(tables)) }?.doubted ?? []
    }

    /// The tasks on nodes out of reach that may still write to the slot's data, or to the chosen one.
    private func lostWriters(of source: VolumeCandidate?) -> [FormerWriter] {
        let lineages = [mount.binding?.identity.lineage, source?.volume.data?.identity.lineage].compactMap { $0 }
        return tables.formerWriters(in: sharers.map(\.key), of: Set(lineages)).filter { writer in
            switch writer.proof {
            // The next task waits for these.
            case .report, .lease: false
            case .silence: writer.end(now: now).map { $0 > now } ?? true
            case .word: true
            }
        }
    }

    /// Stores the user's word that the tasks have ended, so that the scheduler waits for them no longer.
    private func overrule(_ writers: [FormerWriter], _ outcome: inout Outcome) {
        var cluster = tables.cluster
        for case .update(.cluster(let changed), _) in outcome.changes { cluster = changed }
        var orphans: [ClusterTask] = []
        for writer in writers where writer.proof == .word {
            let slot = VolumeTransfer.Slot(of: writer.task)
            let leases = tables.leases.filter { $0.node == writer.node.id && $0.slot == slot }
            cluster?.overruleLeases(of: writer.node.id, volumes: leases.flatMap(\.volumes), in: tables)
            if leases.contains(where: \.isAcknowledged) || writer.task.isGone { continue }
            var task = writer.task.isActive ? writer.task.dropped : writer.task
            task.orphan("a user went on without its node", at: now)
            orphans.append(task)
        }
        outcome.changes.removeAll { change in
            switch change {
            case .update(.cluster, _): true
            case .update(.task(let task), _): orphans.contains { $0.id == task.id }
            default: false
            }
        }
        outcome.changes += orphans.map { .update($0) }
        if let cluster, cluster != tables.cluster { outcome.changes.append(.update(.cluster(cluster), bySpec: false)) }
    }

    /// The bindings with which a new service waits for a choice about these written anonymous volumes.
    public static func proposals(of names: [String], in tables: ClusterTables) -> [VolumeBinding] {
        var bindings: [VolumeBinding] = []
        let volumes = tables.nodes.sorted.flatMap { node in
            tables.ownVolumes(of: node).filter { names.contains($0.name) }.map { (node: node.id, volume: $0) }
        }
        for (node, volume) in volumes.sorted(by: { $0.volume.usedAt > $1.volume.usedAt }) {
            guard let data = volume.data, data.isWritten, !data.target.isEmpty, data.asideOf.isEmpty,
                let slot = volume.usedBy.split(separator: ".").last.flatMap({ UInt64($0) }),
                !bindings.contains(where: { $0.slot == slot && $0.target == data.target })
            else { continue }
            var binding = VolumeBinding(
                slot: slot, target: data.target, volume: volume.name, identity: data.identity, node: node)
            binding.kind = .proposed
            bindings.append(binding)
        }
        return bindings.sorted { ($0.slot, $0.target) < ($1.slot, $1.target) }
    }

    // MARK: The slot and its neighbours

    private func refusal(_ reason: String) -> Failure {
        Failure(.failedPrecondition, "\(mount.slotName) cannot continue with that at \(mount.target): \(reason)")
    }

    /// The slot's mounts of other volumes that have data.
    private var siblings: [SlotMount] { siblings(of: mount) }

    private func siblings(of mount: SlotMount) -> [SlotMount] {
        SlotMount.all(of: mount.service, in: tables).filter {
            $0.slot == mount.slot && $0.binding != nil && $0.binding?.volume != mount.binding?.volume
        }
    }

    /// The mounts of all slots that share this one's volume, including itself. They change together.
    private var sharers: [SlotMount] {
        guard let own = mount.binding, mount.pattern != nil else { return [mount] }
        func isSame(_ other: VolumeBinding?) -> Bool { other?.volume == own.volume && other?.identity == own.identity }
        return tables.services.sorted.filter { $0.volumeBindings.contains(where: isSame) }
            .flatMap { SlotMount.all(of: $0, in: tables) }.filter { isSame($0.binding) && $0.pattern == mount.pattern }
    }

    private func transfer(of source: VolumeCandidate) -> VolumeTransfer? {
        tables.transfers.first { $0.id == source.volume.copy?.transfer && $0.phase.isSending }
    }

    private func isChosen(_ source: VolumeCandidate?, on node: Node) -> Bool {
        guard let binding = mount.binding, mount.place(in: tables)?.id == node.id else { return false }
        return (binding.choice?.source ?? binding.volume) == (source?.volume.name ?? "")
    }

    /// Prefers the node of the slot's other volumes, then that of its former data, unless another one is healthier.
    private func nodeForNewVolume() -> Node? {
        let own = siblings.compactMap { $0.place(in: tables) }
        // The slots that share the volume get the new one too, and need it beside their other volumes.
        let others = sharers.filter { $0.key != mount.key }.flatMap(siblings(of:)).compactMap { $0.place(in: tables) }
        let common = own.first { node in others.contains { $0.id == node.id } }
        let fitting = others.first { $0.isAvailable && $0.satisfies(mount.service.spec.task.placement) }
        if let node = common ?? own.first ?? fitting { return node }
        let probe = mount.probe
        let ranked = SchedulingRound(tables, for: [probe], now: now).outlook(for: probe).compactMap(\.candidate)
        let sicker = Set(ranked.filter { [least = ranked.min()?.handicap] in $0.handicap != least }.map(\.node))
        let ids = [mount.binding?.node].compactMap { $0 }.filter { !sicker.contains($0) } + ranked.sorted().map(\.node)
        return (ids.compactMap { tables.nodes[$0] } + tables.nodes.sorted).first {
            $0.isAvailable && $0.satisfies(probe.spec.placement)
        }
    }

    private func check(_ node: Node) throws(Failure) {
        guard node.isAvailable else {
            throw refusal(
                "node \(node.hostname) \(PlacementObstacle.unavailable(node.status.state, node.spec.availability))")
        }
        if let barred = sharers.first(where: { !node.satisfies($0.service.spec.task.placement) }) {
            throw refusal(
                "the placement of \(barred.service.spec.name) excludes node \(node.hostname). Change its constraints, "
                    + "or take the volume to another node with \(Remedy.moveVolume)")
        }
        if node.volumes.named(mount.name(on: node))?.isMounted == true {
            throw refusal("its volume has a driver or options on node \(node.hostname)")
        }
    }

    /// Refuses to rename or displace a volume that other tasks depend on.
    private func checkUnused(_ name: String, on node: Node, besides slots: Set<VolumeTransfer.Slot>) throws(Failure) {
        guard node.hasOriginal(name) else { return }
        let running = tables.tasks(on: node.id).filter {
            !$0.isGone && !slots.contains(.init(of: $0)) && tables.volumeNames(of: $0, on: node).contains(name)
        }
        let bound = tables.services.sorted.filter { service in
            service.volumeBindings.contains {
                $0.volume == name && $0.node == node.id && !slots.contains(.init(service: service.id, number: $0.slot))
                    && service.id != mount.service.id && $0.kind != .proposed
            }
        }
        if let user = (running.map(\.serviceName) + bound.map(\.spec.name)).min() {
            throw refusal(
                "service \(user) uses \(node.hostname)/\(name). Remove that service or its mount, and wait until its "
                    + "task has stopped")
        }
        if let other = siblings.first(where: { $0.binding?.volume == name && $0.name(on: node) == name }) {
            throw refusal("it mounts \(name) at \(other.target)")
        }
    }

    // MARK: Changes

    /// Hands over all volumes of a standby copy. The leader advances the bindings, as after any takeover.
    private func takeOver(
        _ copy: VolumeCandidate, by transfer: VolumeTransfer, _ outcome: inout Outcome
    ) throws(Failure) {
        let (name, target) = (copy.volume.name, copy.node)
        guard name == outcome.volume || name == mount.binding?.volume, var cluster = tables.cluster else {
            throw refusal("\(target.hostname)/\(name) is the standby copy of another volume")
        }
        guard let source = tables.nodes[transfer.source] else {
            outcome.openTargets = []
            return outcome.notes.append("the copy takes over once the task on the removed node must have stopped")
        }
        if source.status.state != .ready {
            cluster = try VolumeMoves.start(
                name, from: source.id, to: target.id, bytesPerSecond: 0, isForced: true, id: transfer.id, in: tables,
                now: now
            ).cluster
        } else if mount.present(in: tables)?.node.id == source.id {
            throw refusal(
                "that is a copy of the volume on \(source.hostname), which is newer. \(Remedy.moveVolume("\(source.hostname)/\(name)", target.hostname))"
                    + " loses nothing")
        } else {
            let taken = transfer.takenOver(withDataOf: copy.time, at: now)
            cluster.transfers = cluster.transfers.map { $0.id == taken.id ? taken : $0 }
        }
        outcome.changes = [.update(.cluster(cluster), bySpec: false)]
        outcome.notes.append("the copy lacks what was written after \(copy.time.rfc3339)")
        let along = siblings.filter { transfer.volumes.contains($0.binding?.volume ?? "") }.map(\.target)
        outcome.openTargets.removeAll(where: along.contains)
    }

    private func rebind(to source: VolumeCandidate?, id: HandoverID, _ outcome: inout Outcome) throws(Failure) {
        let (node, name, mounts) = (outcome.node, outcome.volume, sharers)
        let slots = Set(mounts.map(\.key))
        let names = Set([name, source?.volume.name ?? name])
        // The slot joins another service that mounts this volume, or is about to create it.
        let shared = tables.services.sorted.filter { other in !slots.contains { $0.service == other.id } }.flatMap(
            \.volumeBindings
        ).first {
            $0.volume == name && $0.node == node.id
                && ($0.choice?.source ?? (source == nil && mount.isRenamed(in: tables) ? "" : name))
                    == (source?.volume.name ?? "")
        }
        for name in names.sorted() where shared == nil { try checkUnused(name, on: node, besides: slots) }
        let identity =
            shared?.identity ?? source?.volume.data?.identity.after(id)
            ?? VolumeIdentity(lineage: LineageID(value: id.value)).after(mount.binding?.identity.replacementMark ?? id)
        for (_, own) in Dictionary(grouping: mounts, by: \.service.id).sorted(by: { $0.key < $1.key }) {
            var service = own[0].service
            for mount in own {
                service.volumeBindings.removeAll {
                    $0.slot == mount.slot && (SlotMount.path($0.target) == mount.target || $0.volume == name)
                }
                var binding =
                    VolumeBinding(
                        slot: mount.slot, target: mount.target, volume: name, identity: identity, node: node.id,
                        choice: shared?.choice ?? .init(source: source?.volume.name ?? ""))
                if mount.pattern == nil { binding.kind = .inherited }
                service.volumeBindings.append(binding)
            }
            if service.update?.state == .paused, mount.isRenamed(in: tables) {
                service.update = UpdateStatus(
                    state: .updating, startedAt: now, completedAt: nil, message: "update in progress")
            }
            service.volumeBindings.sort { ($0.slot, $0.target) < ($1.slot, $1.target) }
            outcome.changes.append(.update(.service(service), bySpec: false))
        }
        for task in slots.sorted().flatMap({ tables.tasks(in: $0) }) where task.isActive {
            // A waiting task is written unchanged, so that its concurrent assignment to the former data conflicts.
            outcome.changes.append(.update(task.isUnassigned ? task : task.dropped))
            if task.status.state == .running { outcome.notes.append("\(task.serviceName).\(task.slot) stops first") }
        }
        if var cluster = tables.cluster {
            cluster.transfers = try transfers(leaving: shared == nil ? names : [], on: node, to: slots)
            if cluster != tables.cluster { outcome.changes.append(.update(.cluster(cluster), bySpec: false)) }
        }
        if shared == nil, source?.volume.name != name, node.volumes.named(name) != nil {
            outcome.notes.append("the present \(node.hostname)/\(name) is kept aside")
        }
        if let (holder, volume) = mount.present(in: tables), holder.id != node.id || !names.contains(volume.name) {
            outcome.notes.append("the former data stays in \(holder.hostname)/\(volume.name)")
        }
    }

    /// The transfers without those that would lead the slots to their former data, overwrite or delete it, or take the
    /// chosen volume from its node.
    private func transfers(
        leaving names: Set<String>, on node: Node, to slots: Set<VolumeTransfer.Slot>
    ) throws(Failure) -> [VolumeTransfer] {
        var kept: [VolumeTransfer] = []
        for var transfer in tables.transfers {
            let isFromNode = transfer.source == node.id && !names.isDisjoint(with: transfer.volumes)
            let isOnNode = transfer.target == node.id && !names.isDisjoint(with: transfer.volumes)
            if transfer.phase == .cancelled, transfer.keepsCopy, isOnNode || !slots.isDisjoint(with: transfer.slots) {
                continue
            }
            if transfer.phase != .cancelled, isFromNode || !slots.isDisjoint(with: transfer.slots) {
                if transfer.phase.isMoving, tables.nodes[transfer.source]?.status.state == .ready {
                    throw refusal(
                        "\(transfer.volumes[0]) is moving. Wait for that, or run \(Remedy.cancelMove(transfer.volumes[0]))"
                    )
                }
                if isFromNode || transfer.phase.isSending { continue }
                if transfer.phase == .switched { transfer = transfer.entering(.takenOver, at: now) }
                transfer.slots.removeAll(where: slots.contains)
            }
            kept.append(transfer)
        }
        return kept
    }
}
