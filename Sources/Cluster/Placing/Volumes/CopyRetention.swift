public import ClusterModel
public import ClusterState
public import Primitives

/// The fate of complete data that no transfer refreshes any more.
enum CopyRetention {
    /// A successor is complete, or the volume is safe on its node and no service asks for a copy.
    case delete
    /// It stays a copy: it is the last but one, or the only one within reach.
    case hold
    /// It may have writes that exist nowhere else, so only a user removes it.
    case keepAside
}

extension ClusterTables {
    /// Decides about every deletion by a transfer: of a cancelled one's copy, and of the volumes that a move leaves
    /// on its source.
    func retention(after transfer: VolumeTransfer, on node: Node) -> CopyRetention {
        if isMutant("COPY_DELETED_EARLY"), !transfer.volumes.isEmpty { return .delete }
        let isSource = node.id == transfer.source
        let volumes = isSource ? transfer.volumes.compactMap(node.volumes.named) : node.completeCopies(for: transfer)
        // The copy may have become complete after the node's last report.
        if volumes.isEmpty {
            let owners = transfer.volumes.map { keepers(of: $0, copiedTo: node) }
            if !isSource, owners.contains(where: \.isEmpty) { return .keepAside }
            let isSafe = node.isHeard && owners.allSatisfy { $0.contains(where: \.isHeard) }
            return isSafe || !node.hasAnyCopy(for: transfer) ? .delete : .hold
        }
        let isBypassed = transfers.contains { other in
            other.phase == .takenOver && other.dataTime != nil && other.id != transfer.id
                && (other.overlaps(transfer)
                    || other.since > transfer.since && other.slots.contains(where: transfer.slots.contains))
        }
        if isBypassed { return .keepAside }
        var verdict = CopyRetention.delete
        for volume in volumes {
            guard let (owner, original) = heir(of: volume, besides: node.id) else { return .keepAside }
            let hasSuccessor = transfers.contains { other in
                guard other.phase.isSending, other.id != transfer.id, other.source == owner.id,
                    other.volumes.contains(volume.name), let target = nodes[other.target]
                else { return false }
                return target.isHeard && target.copy(for: other)?.dataTime != nil
            }
            let wanting = services(naming: original, on: owner).filter { $0.spec.standbyInterval != nil }
            let isWanted = !wanting.isEmpty
            // No successor will come for a volume whose services have continued with other data of its name.
            let bound = wanting.flatMap(\.volumeBindings).filter { $0.volume == original.name }
            if !hasSuccessor, let left = ReportedVolume(original, on: owner.id), !bound.isEmpty,
                bound.allSatisfy({ left.diverges(from: $0.identity) && $0.node != owner.id })
            {
                return .keepAside
            }
            // A lost node passes for ready at first. By ceasing to send, the source shows that it is alive.
            let isUnconfirmed = !isSource && original.sender != nil
            if !owner.isHeard || !hasSuccessor && (isWanted || isUnconfirmed) { verdict = .hold }
        }
        return verdict
    }

    /// The nodes with a volume of the name, or else with the copy's data under another name, as after a rename.
    private func keepers(of name: String, copiedTo node: Node) -> [Node] {
        let named = holders(ofVolume: name)
        guard named.isEmpty, let copied = node.volumes.named(name)?.data?.identity else { return named }
        return nodes.sorted.filter { other in
            ownVolumes(of: other).compactMap(\.data).contains {
                $0.origin == .task && $0.asideOf.isEmpty && $0.identity.relation(to: copied) == .descendant
            }
        }
    }

    /// The nodes with the data of the volumes that a move has left on its source; nil if any of that is nowhere else.
    func heirs(of move: VolumeTransfer) -> [Node]? {
        guard !isMutant("MOVED_DATA_PRESUMED"), let source = nodes[move.source] else { return [] }
        let left = move.volumes.compactMap(source.volumes.named).filter { $0.copy == nil }
        let found = left.compactMap { heir(of: $0, besides: source.id)?.0 }
        return found.count == left.count ? found : nil
    }

    /// Whether the source of a finished move keeps its volumes for now. It may get its order long after the move, so
    /// the order holds only while the managers hear from a node with the data.
    public func withholdsDeletion(after move: VolumeTransfer) -> Bool {
        move.phase == .finished && heirs(of: move)?.allSatisfy(\.isHeard) != true
    }

    /// The newest volume that has all the data of this one, and its node.
    private func heir(of volume: NodeVolume, besides own: NodeID) -> (Node, NodeVolume)? {
        let heirs = holders(ofVolume: volume.name).compactMap { node -> (Node, NodeVolume)? in
            guard node.id != own, let other = node.volumes.named(volume.name), other.continues(volume),
                other.data?.origin != .restore || volume.data?.origin == .restore
                    || other.data?.identity == volume.data?.identity
            else { return nil }
            if let held = volume.data?.identity, other.data?.identity.discards(held) == true { return nil }
            return (node, other)
        }
        return heirs.max { ($0.1.data?.identity.generation ?? 0) < ($1.1.data?.identity.generation ?? 0) }
    }

    /// Whether a slot is bound to the node's volume, or a user has chosen it. After a rename, no spec names it.
    public func isBound(_ volume: String, on node: NodeID) -> Bool {
        services.sorted.filter { $0.spec.localVolumeTie == .firm }.flatMap(\.volumeBindings).contains {
            $0.node == node && ($0.volume == volume || $0.choice?.source == volume)
        }
    }

    /// Whether the volume has data of a slot whose own volume is out of reach, or data that its original has lost.
    /// `volume prune` leaves it alone.
    public func isLastResort(_ volume: NodeVolume) -> Bool {
        guard let data = volume.data else { return false }
        if volume.copy != nil || !data.asideOf.isEmpty {
            let name = data.asideOf.isEmpty ? volume.name : data.asideOf
            let originals = holders(ofVolume: name).compactMap { $0.volumes.named(name)?.data?.identity }
            let isAhead = originals.contains {
                $0 == data.identity.reverted || $0.relation(to: data.identity) == .ancestor
            }
            if isAhead, !originals.contains(where: { $0.continues(data.identity) }) { return true }
        }
        let lineage = data.identity.lineage
        return services.sorted.flatMap(\.volumeBindings).contains { binding in
            guard binding.identity.lineage == lineage else { return false }
            guard let node = nodes[binding.node], node.isHeard else { return true }
            return node.volumes.named(binding.volume)?.data?.identity.continues(binding.identity) != true
        }
    }
}

extension Node {
    /// Whether the node is up, and its report does not stem from a backup of the cluster.
    var isHeard: Bool { status.state == .ready && description?.restoredAt == nil }

    func completeCopies(for transfer: VolumeTransfer) -> [NodeVolume] {
        transfer.volumes.compactMap(volumes.named).filter {
            $0.copy?.transfer == transfer.id && $0.copy?.dataTime != nil
        }
    }
}

extension NodeVolume {
    /// Without identities, as in reports that were stored before 0.5.0, the common name has to do.
    func continues(_ other: NodeVolume) -> Bool {
        guard let own = data?.identity, let earlier = other.data?.identity else { return true }
        return own.continues(earlier)
    }
}
