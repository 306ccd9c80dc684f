import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// The rule for the data of one mount: the table "Which data a task starts on" of `docs/reference/behaviour.md`.
struct DataRule {
    /// A mount, and what the managers have stored about its data.
    struct Claim {
        /// Nil if neither the slot, another service nor a record has one for the mount.
        var binding: VolumeBinding?
        /// Nil if the binding has the name that the spec mounts, or needs none.
        var mount: Mount?
        /// The node on which the task would get a volume without a binding.
        var place: NodeID?
    }

    enum Verdict {
        /// The binding, advanced to the present node and identity of its data.
        case found(VolumeBinding)
        /// The binding's anonymous volume gets this name.
        case carried(VolumeBinding, to: String)
        case wait(VolumeWait.Reason, VolumeBinding? = nil)
        /// The mount has no data, or a user has given it up.
        case released
        /// Unprotected data has left with its node. The slot goes on with an earlier state, or without any.
        case lost(VolumeBinding?)
    }

    let task: ClusterTask
    let service: Service
    let tables: ClusterTables
    /// Without it, data that is on its binding's node is not compared with that of other nodes. ``BindingsLoop`` does so.
    let index: VolumeIndex?
    /// Whether the task has a node, so that only the scheduler's waits do not apply any more.
    var isPlaced = false

    var slotName: String { "\(task.serviceName).\(task.slot)" }

    /// The first row that applies decides. The last row, ``doubt(about:)``, concerns all mounts of a slot together.
    func verdict(on claim: Claim) -> Verdict {
        guard let binding = claim.binding else {
            return claim.mount.map { unrecorded($0, on: claim.place) } ?? .released
        }
        if let mount = claim.mount { return renamed(binding, to: mount, on: claim.place) }
        let present = usable(binding.volume, on: binding.node).flatMap {
            $0.identity.continues(binding.identity) ? $0 : nil
        }
        if let verdict = chosen(binding, present) ?? proposed(binding, present) ?? forked(binding) { return verdict }
        if let present, let node = tables.nodes[present.node], tables.isLeftByFailure(present.volume, on: node),
            binding.restore == nil, !namesakes(binding.volume).contains(where: \.hasData)
        {
            return .released
        }
        if let present { return latest(binding, present) }
        return handedOver(binding) ?? removed(binding) ?? offered(binding) ?? missing(binding) ?? homeless(binding)
    }

    // MARK: The rows

    /// Adopts the volume of the name. If there is none, the node creates it, unless copies of one are left.
    private func unrecorded(_ mount: Mount, on place: NodeID?) -> Verdict {
        let name = name(of: mount, on: place)
        if let found = place.flatMap({ usable(name, on: $0) }) {
            return adopted(written(insteadOf: found, at: mount) ?? found, at: mount.bindingTarget)
        }
        // A user's choice for another mount has set the node, but does not give up this mount's data.
        if !isPlaced, service.volumeBindings.contains(where: { $0.slot == task.slot && $0.choice != nil }),
            let own = originals(named: name).first(where: { $0.hasData && $0.volume.usedBy == slotName })
        {
            return adopted(own, at: mount.bindingTarget)
        }
        guard !isPlaced, let index,
            place.flatMap({ tables.nodes[$0]?.volumes.named(name) }).map({ $0.copy != nil }) ?? true,
            originals(named: name).isEmpty
        else { return .released }
        let left = namesakes(name).filter { other in
            !(index.removed[other.identity.lineage] ?? []).contains { $0.relation(to: other.identity) != .ancestor }
        }
        return leftover(among: left).map { .wait($0) } ?? .released
    }

    /// The protected data that outranks a volume which a task was only prepared on. A restored cluster may have placed
    /// the task before that data existed.
    private func written(insteadOf empty: ReportedVolume, at mount: Mount) -> ReportedVolume? {
        let name = empty.volume.name
        guard !empty.data.isWritten, empty.data.origin == .task, empty.identity.generation == 0,
            task.status.state < .starting, task.volumeBindings.isEmpty, isAlone(on: mount, named: name),
            let written = originals(named: name).first(where: { $0.data.isWritten && fits($0.node) })
        else { return nil }
        return tables.isProtected(name, by: [service.spec]) ? written : nil
    }

    private func adopted(_ found: ReportedVolume, at target: String) -> Verdict {
        let binding = found.binding(slot: task.slot, target: target)
        if found.identity.isReverted { return .wait(.older(on: hostname(found.node))) }
        guard !isPlaced, index != nil, !found.isOffered else { return verdict(on: Claim(binding: binding)) }
        let others = namesakes(binding.volume)
        // Any other volume may be meant to be shared with a plain container that never stops writing.
        if found.data.isBeingFilled,
            task.spec.container.servesDatabase(at: target) || others.contains(where: { !isUsable($0) && $0.hasData })
        {
            return .wait(.beingFilled(on: hostname(found.node)))
        }
        let rivals = others.filter {
            isUsable($0) && $0.identity.lineage == found.identity.lineage && !$0.isOffered && fits($0.node)
                && !isOfOtherSlot($0, than: found)
        }
        if case .wait(let reason, _) = newest(of: rivals, for: binding) { return .wait(reason) }
        return verdict(on: Claim(binding: binding))
    }

    /// Decides about a mount that names another volume than the one at its target so far.
    private func renamed(_ former: VolumeBinding, to mount: Mount, on place: NodeID?) -> Verdict {
        let name = name(of: mount, on: former.node)
        if tables.nodes[former.node]?.volumes.named(name)?.isMounted == true { return .released }
        let others = isAlone(on: mount, named: name) ? originals(named: name).filter { fits($0.node) } : []
        // An empty volume that another task has just created is not one that the user has chosen.
        let existing = ([place.flatMap { usable(name, on: $0) }].compactMap { $0 } + others)
            .first { $0.data.isWritten || $0.data.origin != .task }
        let outcome = verdict(on: Claim(binding: former))
        var current: VolumeBinding?
        if case .found(let binding) = outcome { current = binding }
        if case .lost(let earlier) = outcome { current = earlier }
        if current?.volume == name { return outcome }
        let volume = current.flatMap { usable($0.volume, on: $0.node) }
        if let existing, existing.data.isWritten || volume?.isAnonymous != true {
            return adopted(existing, at: former.target)
        }
        let isReturn =
            !service.spec.task.container.mounts.contains { $0.folderName == mount.folderName }
            && task.serviceVersion != service.taskVersion
        if tables.leavesBehind(current ?? former, of: service, isReturn: isReturn) { return .released }
        guard let current else { return outcome }
        if current.choice == nil, tables.isUnwritten(current, of: service) { return .released }
        return current.choice == nil && volume?.isAnonymous == true
            ? .carried(current, to: name) : .wait(.renamed(to: name), current)
    }

    private func chosen(_ binding: VolumeBinding, _ present: ReportedVolume?) -> Verdict? {
        guard let choice = binding.choice, let node = tables.nodes[binding.node],
            present == nil || present?.volume.copy != nil
        else { return nil }
        // The choice may be from a backup of the cluster, and its data may have moved on since. Its node would carry
        // the choice out a second time.
        if binding.restore != nil,
            let moved = newest(of: heirs(of: binding).filter { $0.node != node.id }, for: binding)
        {
            return moved
        }
        // A source that has the volume's name is set aside when its transfer ends.
        let hasSource =
            choice.source.isEmpty
            || (node.volumes + node.oldCopies.filter { $0.name == choice.source }).contains { volume in
                guard let identity = volume.data?.identity else { return volume.name == choice.source }
                if volume.name == choice.source { return binding.identity.continues(identity) }
                return binding.identity.handovers.last.map(identity.after) == binding.identity
            }
        return hasSource ? .found(binding) : .wait(.missing(from: node.hostname))
    }

    private func proposed(_ binding: VolumeBinding, _ present: ReportedVolume?) -> Verdict? {
        guard binding.kind == .proposed, binding.choice == nil else { return nil }
        var own = binding
        own.kind = .inherited
        switch present == nil ? verdict(on: Claim(binding: own)) : .found(own) {
        case .released, .lost(nil): return .released
        default: return .wait(.serviceRenamed)
        }
    }

    /// The data is on its node, unless a handover that the managers do not know of has continued it.
    private func latest(_ binding: VolumeBinding, _ present: ReportedVolume) -> Verdict {
        if !fits(present.node) {
            let fitting = originals(named: binding.volume).filter { fits($0.node) }
            let asked = fitting.filter { $0.isOffered || $0.identity.continues(present.identity) }
            if let verdict = newest(of: asked, for: binding) { return verdict }
            if !present.data.isWritten, !service.spec.isSticky, let other = fitting.first {
                return .found(binding.following(other))
            }
        }
        if let chosen = replacement(of: present, boundAs: binding) {
            return .wait(.branches([present.node, chosen.node].map(hostname)))
        }
        // A volume that is restored next to the original replaces nothing.
        let newer = (index == nil ? [] : relatives(of: binding)).filter {
            $0.identity.relation(to: present.identity) == .descendant && $0.data.origin == .task
                && $0.mountName == binding.volume && !isOfOtherSlot($0, than: present)
        }
        return newest(of: newer.filter(isUsable), for: binding) ?? leftover(among: newer).map { .wait($0) }
            ?? .found(binding.following(present))
    }

    /// A restore in place, a move or a takeover has continued the data.
    private func handedOver(_ binding: VolumeBinding) -> Verdict? {
        if let offered = originals(named: binding.volume).first(where: { $0.node == binding.node && $0.isOffered }) {
            return .found(binding.following(offered))
        }
        return newest(of: heirs(of: binding).filter { !isOfOtherSlot($0, than: nil) }, for: binding)
            ?? tables.successor(of: binding).map { .found(binding.following($0)) }
    }

    private func removed(_ binding: VolumeBinding) -> Verdict? {
        guard tables.isRemoved(binding) else { return nil }
        // A restored cluster does not know the volume that the slot got after the removal.
        let later = originals(named: binding.volume).filter {
            $0.identity.lineage != binding.identity.lineage && $0.data.origin == .task && $0.hasData
                && !isOfOtherSlot($0, than: nil) && fits($0.node)
        }
        return later.count == 1 ? .found(binding.following(later[0])) : .released
    }

    /// A user has brought data to another node. Protected data that was written since then outranks it.
    private func offered(_ binding: VolumeBinding) -> Verdict? {
        let passed = (index?.protected[binding.volume] ?? []).filter { $0.binding.identity == binding.identity }
            .flatMap(\.passedOver)
        let others = originals(named: binding.volume).filter { fits($0.node) && !passed.contains($0.identity) }
        return newest(of: heirs(of: binding).filter { fits($0.node) }, for: binding)
            ?? newest(of: others.filter(\.isOffered), for: binding)
            ?? others.first(where: \.data.isBeingFilled).map { .wait(.beingFilled(on: hostname($0.node))) }
    }

    private func missing(_ binding: VolumeBinding) -> Verdict? {
        if let node = tables.nodes[binding.node] {
            let isReverted = node.volumes.named(binding.volume)?.isReverted == true
            return .wait(isReverted ? .older(on: node.hostname) : .missing(from: node.hostname))
        }
        // A binding that was made from a backup has never had a node.
        guard binding.node == NodeID(value: 0) else { return nil }
        return newest(of: originals(named: binding.volume).filter { $0.hasData && fits($0.node) }, for: binding)
            ?? .wait(.onlyInBackup)
    }

    /// The data's node was removed.
    private func homeless(_ binding: VolumeBinding) -> Verdict {
        let relatives = relatives(of: binding)
        // The data that is left may have a name from before a rename.
        var left = relatives.filter { !isUsable($0) || !isOfOtherSlot($0, than: nil) }
        // No mount's name leads to the other data that an anonymous volume has had.
        if left.isEmpty, binding.kind == .inherited, originals(named: binding.volume).isEmpty {
            left = namesakes(binding.volume)
        }
        if tables.outlivesHome(binding, of: service.spec) { return .wait(leftover(among: left) ?? .homeRemoved) }
        // For other volumes an earlier state will do, but no empty one while data is left.
        let earlier = newest(of: relatives.filter { $0.mountName == binding.volume && isUsable($0) }, for: binding)
        if case .found(let next) = earlier { return .lost(next) }
        // A node that is unheard since a restore may have the data. Without a mount's name, only the binding leads there.
        return earlier ?? (leftover(among: left) ?? doubt(about: [])).map { .wait($0) } ?? .lost(nil)
    }

    // MARK: Histories

    /// The volumes that have all the binding's data, under its name or the one that an anonymous volume was given.
    private func heirs(of binding: VolumeBinding) -> [ReportedVolume] {
        relatives(of: binding).filter { other in
            guard isUsable(other), other.identity.continues(binding.identity) else { return false }
            return other.volume.name == binding.volume
                ? other.data.origin != .restore : other.identity == binding.carriedIdentity
        }
    }

    /// The volume that continues all others; nil if the list is empty.
    private func newest(of volumes: [ReportedVolume], for binding: VolumeBinding) -> Verdict? {
        if volumes.isEmpty { return nil }
        let heads = volumes.filter { head in volumes.allSatisfy { head.identity.continues($0.identity) } }
        guard let head = heads.first(where: { $0.node == binding.node }) ?? heads.first else {
            return .wait(.branches(volumes.map { hostname($0.node) }))
        }
        return .found(binding.following(head))
    }

    /// Nil if none of the copies and aside volumes has data.
    private func leftover(among volumes: [ReportedVolume]) -> VolumeWait.Reason? {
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

    func name(of mount: Mount, on node: NodeID?) -> String {
        let id = node ?? NodeID(value: 0)
        return task.expanded(mount.folderName ?? "", on: NodeNames(id, tables.nodes[id]?.description))
    }

    /// False for replicas whose volumes have one name, and so each have their own.
    func isAlone(on mount: Mount, named name: String) -> Bool {
        service.spec.mode == .replicated(1) || mount.folderName != name
    }

    func hostname(_ node: NodeID) -> String { tables.nodes[node]?.hostname ?? "\(node)" }
    func fits(_ node: NodeID) -> Bool { tables.nodes[node]?.satisfies(task.spec.placement) == true }
    func isUsable(_ found: ReportedVolume) -> Bool {
        found.data.asideOf.isEmpty && tables.isOwn(found.volume, of: found.node)
    }

    func usable(_ name: String, on node: NodeID) -> ReportedVolume? { tables.ownVolume(name, on: node) }
    func originals(named name: String) -> [ReportedVolume] { namesakes(name).filter(isUsable) }

    /// Includes copies and aside volumes.
    func namesakes(_ name: String) -> [ReportedVolume] {
        sorted(index.map { $0.byName[name] ?? [] }) { $0.mountName == name }
    }

    func relatives(of binding: VolumeBinding) -> [ReportedVolume] {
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

    func following(_ found: ReportedVolume) -> VolumeBinding {
        var next = self
        if !found.identity.continues(identity) { next.restore = nil }
        (next.volume, next.identity, next.node, next.choice) = (found.volume.name, found.identity, found.node, nil)
        if found.isAnonymous || kind == .proposed { next.kind = .inherited }
        return next
    }
}
