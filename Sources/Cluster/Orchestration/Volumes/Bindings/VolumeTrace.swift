import ClusterModel
import ClusterState
import Primitives

/// Finds the data of a task's bindings in the nodes' reports, by lineage and history.
struct VolumeTrace {
    enum Outcome {
        /// The binding, advanced to the present node and identity of its data.
        case found(VolumeBinding)
        case wait(VolumeWait.Reason)
        /// A user has given the data up.
        case released
    }

    let task: ClusterTask
    let tables: ClusterTables
    /// Without it, data that is on its binding's node is not compared with that of other nodes. ``BindingsLoop`` does so.
    let index: VolumeIndex?

    var slotName: String { "\(task.serviceName).\(task.slot)" }

    func follow(_ binding: VolumeBinding) -> Outcome {
        let node = tables.nodes[binding.node]
        let present = usable(binding.volume, on: binding.node).flatMap {
            $0.identity.continues(binding.identity) ? $0 : nil
        }
        if let choice = binding.choice, let node, present == nil || present?.volume.copy != nil {
            // A source that has the volume's name is set aside when its transfer ends.
            let hasSource =
                choice.source.isEmpty || node.volumes.named(choice.source) != nil
                || node.volumes.contains { $0.data?.identity.lineage == binding.identity.lineage }
            return hasSource ? .found(binding) : .wait(.missing(from: node.hostname))
        }
        if binding.kind == .proposed, binding.choice == nil {
            if present == nil, case .released = search(for: binding, lastOn: node) { return .released }
            return .wait(.serviceRenamed)
        }
        guard let present else { return search(for: binding, lastOn: node) }
        if !fits(present.node) {
            let fitting = originals(named: binding.volume).filter { fits($0.node) }
            let asked = fitting.filter { $0.isOffered || $0.identity.continues(present.identity) }
            if let outcome = newest(of: asked, for: binding) { return outcome }
            if !present.data.isWritten, tables.services[task.serviceID]?.spec.isSticky == false,
                let other = fitting.first
            {
                return .found(binding.following(other))
            }
        }
        if let written = writtenOriginal(insteadOf: present) { return .found(binding.following(written)) }
        if let chosen = replacement(of: present) { return .wait(.branches([present.node, chosen.node].map(hostname))) }
        // The managers know of no handover after their backup. A volume restored next to the original replaces nothing.
        let newer = (index == nil ? [] : relatives(of: binding)).filter {
            $0.identity.relation(to: present.identity) == .descendant && $0.data.origin == .task
                && $0.mountName == binding.volume && !isOfOtherSlot($0, than: present)
        }
        return newest(of: newer.filter(isUsable), for: binding) ?? leftover(among: newer).map(Outcome.wait)
            ?? .found(binding.following(present))
    }

    /// Decides about a binding whose node no longer has the data.
    private func search(for binding: VolumeBinding, lastOn node: Node?) -> Outcome {
        let namesakes = originals(named: binding.volume)
        if let offered = namesakes.first(where: { $0.node == binding.node && $0.isOffered }) {
            return .found(binding.following(offered))
        }
        let relatives = relatives(of: binding)
        let heirs = relatives.filter { other in
            guard isUsable(other), other.identity.continues(binding.identity) else { return false }
            return other.volume.name == binding.volume
                ? other.data.origin != .restore : other.identity == binding.carriedIdentity
        }
        let own = heirs.filter { !isOfOtherSlot($0, than: nil) }
        if let outcome = newest(of: own, for: binding) { return outcome }
        // The target of a handover has the data, even if the copy is older than the source's identity.
        for transfer in tables.transfers.reversed()
        where transfer.phase.isHandedOver && transfer.source == binding.node
            && transfer.volumes.contains(binding.volume)
        {
            if let heir = usable(binding.volume, on: transfer.target) { return .found(binding.following(heir)) }
        }
        if tables.isRemoved(binding) {
            // A restored cluster does not know the volume that the slot got after the removal.
            let later = namesakes.filter {
                $0.identity.lineage != binding.identity.lineage && $0.data.origin == .task
                    && !isOfOtherSlot($0, than: nil) && $0.hasData
                    && fits($0.node)
            }
            return later.count == 1 ? .found(binding.following(later[0])) : .released
        }
        let offered = namesakes.filter { $0.isOffered && fits($0.node) }
        if let outcome = newest(of: heirs.filter { fits($0.node) }, for: binding) ?? newest(of: offered, for: binding) {
            return outcome
        }
        if let filled = namesakes.filter({ $0.data.isBeingFilled && fits($0.node) }).map(\.node).min() {
            return .wait(.beingFilled(on: hostname(filled)))
        }
        if let node, node.volumes.named(binding.volume)?.isReverted == true { return .wait(.older(on: node.hostname)) }
        if let node { return .wait(.missing(from: node.hostname)) }
        // The binding was made from a backup, and has never had a node.
        if binding.node == NodeID(value: 0) {
            return newest(of: namesakes.filter { $0.hasData && fits($0.node) }, for: binding) ?? .wait(.onlyInBackup)
        }
        // The data that is left after `node rm` may have a name from before a rename.
        var left = relatives.filter { !isUsable($0) || !isOfOtherSlot($0, than: nil) }
        // No mount's name leads to the other data that an anonymous volume has had.
        if left.isEmpty, binding.kind == .inherited, namesakes.isEmpty { left = self.namesakes(binding.volume) }
        if let spec = tables.services[task.serviceID]?.spec, tables.outlivesHome(binding, of: spec) {
            return .wait(leftover(among: left) ?? .homeRemoved)
        }
        // For other volumes an earlier state will do, but no empty one while data is left.
        let earlier = relatives.filter { $0.mountName == binding.volume && isUsable($0) }
        if let outcome = newest(of: earlier, for: binding) ?? leftover(among: left).map(Outcome.wait) { return outcome }
        // A node that is unheard since a restore may have the data. Without a mount's name, only the binding leads there.
        return tables.services[task.serviceID].flatMap { doubt(about: [], of: $0) }.map(Outcome.wait) ?? .released
    }

    /// The volume that continues all others; nil if the list is empty.
    func newest(of volumes: [ReportedVolume], for binding: VolumeBinding) -> Outcome? {
        if volumes.isEmpty { return nil }
        let heads = volumes.filter { head in volumes.allSatisfy { head.identity.continues($0.identity) } }
        guard let head = heads.first(where: { $0.node == binding.node }) ?? heads.first else {
            return .wait(.branches(volumes.map { hostname($0.node) }))
        }
        return .found(binding.following(head))
    }

    /// Nil if none of the copies and aside volumes has data.
    func leftover(among volumes: [ReportedVolume]) -> VolumeWait.Reason? {
        volumes.filter(\.hasData).max { $0.identity.generation < $1.identity.generation }
            .map { .leftover(node: hostname($0.node), name: $0.volume.name) }
    }

    /// Whether another slot runs on the volume, such as that of a test stack on a restored backup.
    func isOfOtherSlot(_ other: ReportedVolume, than own: ReportedVolume?) -> Bool {
        let user = other.volume.usedBy
        if user.isEmpty || user == slotName || user == own?.volume.usedBy { return false }
        return tables.services.sorted.contains { service in
            // Services that share a volume follow it together, whichever has used it last.
            other.volume.isOf(service: service.spec.name)
                && (service.id == task.serviceID
                    || !service.volumeBindings.contains {
                        $0.node == own?.node && $0.volume == own?.volume.name && $0.identity == own?.identity
                    })
        }
    }

    // MARK: Reports

    func hostname(_ node: NodeID) -> String { tables.nodes[node]?.hostname ?? "\(node)" }
    func fits(_ node: NodeID) -> Bool { tables.nodes[node]?.satisfies(task.spec.placement) == true }
    func isUsable(_ found: ReportedVolume) -> Bool {
        found.data.asideOf.isEmpty && tables.isOwn(found.volume, of: found.node)
    }

    /// The node's own volume of that name. A spec may name an aside volume.
    func usable(_ name: String, on node: NodeID) -> ReportedVolume? {
        tables.nodes[node]?.volumes.named(name).flatMap {
            tables.isOwn($0, of: node) ? ReportedVolume($0, on: node) : nil
        }
    }

    func originals(named name: String) -> [ReportedVolume] { namesakes(name).filter(isUsable) }

    /// Includes copies and aside volumes.
    func namesakes(_ name: String) -> [ReportedVolume] {
        sorted(index.map { $0.byName[name] ?? [] }) { $0.mountName == name }
    }

    private func relatives(of binding: VolumeBinding) -> [ReportedVolume] {
        let lineage = binding.identity.lineage
        return sorted(index.map { $0.byLineage[lineage] ?? [] }) { $0.identity.lineage == lineage }
    }

    private func sorted(_ indexed: [ReportedVolume]?, orMatching matches: (ReportedVolume) -> Bool) -> [ReportedVolume]
    {
        var found = indexed ?? []
        if indexed == nil {
            tables.nodes.forEachUnordered { node in
                found += node.volumes.compactMap { ReportedVolume($0, on: node.id) }.filter(matches)
            }
        }
        return found.sorted { ($0.node, $0.volume.name) < ($1.node, $1.volume.name) }
    }
}

extension VolumeIdentity {
    /// The first handover of an empty volume that a user chooses in place of this data. It is derived, so that managers
    /// whose backup lacks the choice can tell it from the nodes' reports.
    var replacementMark: HandoverID { HandoverID(value: lineage.value &+ (handovers.last?.value ?? 0) &+ 2) }
}

extension VolumeBinding {
    /// The identity of an anonymous volume once it has a name. It is derived, so that every attempt gives the same.
    var carriedIdentity: VolumeIdentity {
        identity.after(HandoverID(value: (identity.handovers.last?.value ?? identity.lineage.value) &+ 1))
    }

    fileprivate func following(_ found: ReportedVolume) -> VolumeBinding {
        var next = self
        (next.volume, next.identity, next.node, next.choice) = (found.volume.name, found.identity, found.node, nil)
        if found.isAnonymous || kind == .proposed { next.kind = .inherited }
        return next
    }
}
