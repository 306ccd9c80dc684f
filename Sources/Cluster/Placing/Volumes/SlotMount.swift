public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// A path at which a slot's tasks mount a local directory volume.
public struct SlotMount: Sendable {
    public let service: Service
    public let slot: UInt64
    public let target: String
    /// The volume's name in the spec, which may have placeholders; nil for an anonymous volume.
    public let pattern: String?
    /// Nil before the slot has run on a volume.
    public let binding: VolumeBinding?

    /// `SERVICE.SLOT`.
    public var slotName: String { "\(service.spec.name).\(slot)" }
    var key: VolumeTransfer.Slot { VolumeTransfer.Slot(service: service.id, number: slot) }

    /// The mounts of the slots that wait for their volumes, sorted by slot and target.
    public static func all(of service: Service, in tables: ClusterTables) -> [SlotMount] {
        guard service.spec.localVolumeTie == .firm, case .replicated = service.spec.mode else { return [] }
        var patterns: [String: String] = [:]
        for mount in service.spec.task.container.mounts { patterns[path(mount.target)] = mount.folderName }
        let bindings = Dictionary(grouping: service.volumeBindings, by: \.slot)
        let slots = Set(tables.activeTasks(of: service.id).map(\.slot)).union(bindings.keys)
        return (slots.isEmpty ? [1] : slots.sorted()).flatMap { slot -> [SlotMount] in
            let own = bindings[slot] ?? []
            return Set(own.map { path($0.target) }).union(patterns.keys).sorted().map { target in
                SlotMount(
                    service: service, slot: slot, target: target, pattern: patterns[target],
                    binding: own.first { path($0.target) == target && $0.volume == patterns[target] }
                        ?? own.first { path($0.target) == target })
            }
        }
    }

    /// The mount for an anonymous volume, at its former path. Nodes do not report the slot's own while it is unwritten.
    public static func inheriting(_ source: VolumeCandidate, by service: Service, slot: UInt64) -> SlotMount? {
        guard service.spec.localVolumeTie == .firm, let target = source.volume.data?.target, !target.isEmpty else {
            return nil
        }
        for mount in service.spec.task.container.mounts where path(mount.target) == target {
            guard case .volume("", _, _) = mount.source else { return nil }
        }
        return SlotMount(service: service, slot: slot, target: target, pattern: nil, binding: nil)
    }

    /// A target as nodes report it.
    public static func path(_ text: String) -> String { "/" + text.pathNames.joined(separator: "/") }

    var probe: ClusterTask { service.standIn(for: slot, at: .zero) }

    /// The name under which the slot's next task mounts the volume on that node.
    public func name(on node: Node) -> String {
        guard let pattern else { return binding?.volume ?? "" }
        return pattern.contains("{{") ? probe.expanded(pattern, on: NodeNames(node.id, node.description)) : pattern
    }

    /// The volume that the slot last ran on, if a node still reports it.
    public func present(in tables: ClusterTables) -> (node: Node, volume: NodeVolume)? {
        guard let binding else { return nil }
        func volume(of node: Node) -> (node: Node, volume: NodeVolume)? {
            guard let volume = node.volumes.named(binding.volume), tables.isOwn(volume, of: node.id),
                let data = volume.data,
                (volume.copy.map { data.identity.after($0.transfer) } ?? data.identity).continues(binding.identity)
            else { return nil }
            return (node, volume)
        }
        return tables.nodes[binding.node].flatMap(volume) ?? tables.nodes.sorted.compactMap(volume).first
    }

    /// The ready node that has the data under the name that the next task needs, or was told to give it that name.
    public func place(in tables: ClusterTables) -> Node? {
        // The scheduler also doubts volumes that exist, such as one of two branches.
        let doubted = tables.tasks(in: key).filter {
            $0.isActive && $0.isUnassigned && $0.status.cause == .volumeMissing
        }.map(\.status.causeSubject)
        guard let binding else {
            return tables.nodes.sorted.first {
                $0.status.state == .ready && $0.hasOriginal(name(on: $0)) && !doubted.contains(name(on: $0))
            }
        }
        if binding.choice == nil, binding.kind == .proposed || doubted.contains(binding.volume) { return nil }
        let node = binding.choice == nil ? present(in: tables)?.node : tables.nodes[binding.node]
        return node.flatMap { $0.status.state == .ready && name(on: $0) == binding.volume ? $0 : nil }
    }

    /// Whether the next task waits because its service or its named volume has a new name.
    public func isRenamed(in tables: ClusterTables) -> Bool {
        guard let binding, binding.choice == nil else { return false }
        if binding.kind == .proposed { return true }
        guard let node = tables.nodes[binding.node], case let name = name(on: node), name != binding.volume else {
            return false
        }
        if present(in: tables)?.volume.data?.target.isEmpty == false { return false }
        if tables.isUnwritten(binding, of: service) || tables.leavesBehind(binding, of: service) { return false }
        return tables.holders(ofVolume: name).compactMap { $0.volumes.named(name)?.data }.allSatisfy {
            !$0.isWritten && $0.origin == .task
        }
    }

    /// The volumes and complete copies that have the mount's lineage or name, or have replaced its data; newest first.
    public func candidates(in tables: ClusterTables) -> [VolumeCandidate] {
        let found = tables.nodes.sorted.flatMap { node -> [VolumeCandidate] in
            let names = [name(on: node), binding?.volume ?? ""].filter { !$0.isEmpty }
            return (node.volumes + node.oldCopies).filter { volume in
                names.contains(volume.name) || names.contains(volume.data?.asideOf ?? "")
                    || binding != nil && volume.data?.identity.lineage == binding?.identity.lineage
                    || volume.data?.identity.handovers.contains { $0 == binding?.identity.replacementMark } == true
            }.compactMap { VolumeCandidate($0, on: node, tables) }
        }
        // The history of handovers is more reliable than the nodes' times.
        func rank(_ candidate: VolumeCandidate) -> UInt128 {
            guard let identity = candidate.volume.data?.identity, identity.lineage == binding?.identity.lineage else {
                return 0
            }
            return UInt128(identity.generation) + 1
        }
        return found.sorted {
            (rank($1), $1.time, $0.node.id, $0.volume.name) < (rank($0), $0.time, $1.node.id, $1.volume.name)
        }
    }
}

extension Service {
    /// A task that the slot would get now. It is never stored.
    public func standIn(for slot: UInt64, at now: Timestamp) -> ClusterTask {
        var random = SeededRandom(seed: 1)
        return TaskFactory.task(of: self, slot: .number(slot), now: now, random: &random)
    }
}

/// Data on a node that a slot can continue with.
public struct VolumeCandidate: Sendable {
    public enum Kind: Hashable, Sendable {
        case volume, copy, aside
    }

    public let node: Node
    public let volume: NodeVolume
    public let kind: Kind

    /// The moment that a copy shows, or the last known use of a volume.
    public let time: Timestamp

    /// Nil for shares, incomplete copies, and data that its node was told to delete.
    public init?(_ volume: NodeVolume, on node: Node, _ tables: ClusterTables) {
        let isDoomed = tables.transfers.contains { transfer in
            if let copy = volume.copy {
                return transfer.id == copy.transfer && transfer.phase == .cancelled && !transfer.keepsCopy
            }
            return transfer.phase == .finished && transfer.source == node.id && transfer.volumes.contains(volume.name)
                && !tables.withholdsDeletion(after: transfer)
        }
        guard !volume.isMounted, !isDoomed, volume.copy == nil || volume.copy?.dataTime != nil else { return nil }
        (self.node, self.volume) = (node, volume)
        let wasLostInUse =
            node.status.state != .ready
            && tables.tasks(on: node.id).contains {
                ($0.status.state == .running || $0.status.timestamp > volume.usedAt)
                    && tables.lastContainer(in: TaskSlot(of: $0))?.id == $0.id
                    && tables.volumeNames(of: $0, on: node).contains(volume.name)
            }
        time = volume.copy?.dataTime ?? (wasLostInUse ? max(node.status.since, volume.usedAt) : volume.usedAt)
        kind = volume.copy != nil ? .copy : volume.data?.asideOf.isEmpty == false ? .aside : .volume
    }
}
