public import ClusterModel
import ClusterState
import Primitives

/// The data that a task must run on. The scheduler places tasks by it, and ``BindingsLoop`` stores it.
struct SlotData {
    /// The task's bindings.
    var bindings: [VolumeBinding] = []
    /// The bindings that the service stores for this task. They include those of missing and of renamed volumes.
    var stored: [VolumeBinding] = []
    /// Nil if the task may run anywhere, or its data is nowhere.
    var home: NodeID?
    var wait: VolumeWait?
    /// Whether a mount has taken its binding from another service on the same volume, or from the volume's record.
    var isShared = false
    /// The bindings whose data the slot goes on without, although no user has given it up.
    var lost: [VolumeBinding] = []
    /// The volumes whose newest data may be on a node that has not reported since the cluster was restored.
    var doubted: [String] = []

    var hasChoice: Bool { bindings.contains { $0.choice != nil } }
}

extension ClusterTables {
    /// Nil unless the task's slot waits for its volumes.
    ///
    /// - Parameters:
    ///   - users: precomputed for this state. Without them, only ``SlotData/home`` is reliable.
    ///   - node: the node that the task is on; nil to find one.
    func slotData(of task: ClusterTask, _ users: VolumeUsers?, on node: NodeID? = nil) -> SlotData? {
        guard task.slot > 0, let service = services[task.serviceID], service.spec.localVolumeTie == .firm else {
            return nil
        }
        let rule = DataRule(task: task, service: service, tables: self, index: users?.index, isPlaced: node != nil)
        var proposals = rule.proposals()
        if proposals.isEmpty { proposals = rule.proposalAfterRestore() }
        let isTied =
            service.spec.volumeTie == .firm || !service.volumeBindings.isEmpty || !proposals.isEmpty
            || task.spec.container.hasUnnamedDatabase
            || (users?.services.contains(service.id) ?? handsOnVolumes(service))
        guard isTied, task.slot == 1 || !isMutant("ONLY_FIRST_REPLICA_STICKS") else { return nil }
        let isBound = !task.isOfJob && !isMutant("VOLUME_LEFT_BEHIND")
        guard isBound else { return SlotData(home: homeByName(of: task, service, users)) }
        var pass = SlotPass(rule: rule, users: users, node: node)
        if isMutant("BINDING_IGNORED") { return pass.run([]) }
        return pass.run(service.volumeBindings.filter { $0.slot == task.slot } + proposals)
    }
}

/// Matches the mounts of one task with the bindings of its slot.
private struct SlotPass {
    let rule: DataRule
    let users: VolumeUsers?
    let node: NodeID?
    var data = SlotData()

    private var task: ClusterTask { rule.task }
    private var service: Service { rule.service }
    private var tables: ClusterTables { rule.tables }
    /// The node on which mounts without a binding get their volumes.
    private var place: NodeID? {
        node ?? data.bindings.first?.node ?? tables.transfer(leading: task)?.target
            ?? tables.homeByName(of: task, service, users)
    }

    mutating func run(_ stored: [VolumeBinding]) -> SlotData {
        let known = withAssigned(stored)
        let mounts = task.spec.container.mounts.filter(\.isBindable)
        let unnamed = known.filter { binding in
            !mounts.contains { rule.name(of: $0, on: binding.node) == binding.volume }
        }
        var open: [Mount] = []
        for mount in mounts {
            var binding = known.first { $0.volume == rule.name(of: mount, on: $0.node) }
            binding?.target = mount.bindingTarget
            if !settle(.init(binding: binding)) { open.append(mount) }
        }
        for binding in unnamed where isInherited(binding) && !isTaken(binding.target) {
            settle(.init(binding: binding))
        }
        var unbound: [Mount] = []
        for mount in open {
            let former = unnamed.first { $0.target == mount.bindingTarget }
            if former == nil || !settle(.init(binding: former, mount: mount, place: place)) { unbound.append(mount) }
        }
        let place = place
        for mount in unbound {
            let place = data.bindings.first?.node ?? place
            if settle(.init(binding: recorded(mount, on: place))) {
                data.isShared = true
            } else {
                settle(.init(mount: mount, place: place))
            }
        }
        for volume in anonymousVolumes(on: place) where !isTaken(volume.data.target) && isAnonymous(volume.data.target)
        {
            settle(.init(binding: volume.binding(slot: task.slot, target: volume.data.target)))
        }
        if let stray { wait(stray.volume, .scattered(Set(data.bindings.map(\.node)).map(rule.hostname))) }
        data.home = data.bindings.first?.node ?? data.home ?? (data.wait == nil ? place : nil)
        awaitUnheardNodes(for: mounts, on: place)
        return data
    }

    /// Waits for the nodes that may have newer data since a restore of the cluster. A user's choice ends that wait only
    /// for the chosen mount, and only if it was made after the restore.
    private mutating func awaitUnheardNodes(for mounts: [Mount], on place: NodeID?) {
        if data.hasChoice, isMutant("CHOICE_ENDS_ALL_DOUBT") { return }
        let bound = data.stored.filter { $0.choice == nil || $0.restore != nil }
        guard let reason = rule.doubt(about: bound, canChoose: !mounts.isEmpty) else { return }
        let unbound = mounts.filter { !isTaken($0.bindingTarget) }.map { rule.name(of: $0, on: place) }
        data.doubted = bound.map(\.volume) + unbound.filter { !isShare($0) }
        if let volume = data.doubted.first { return wait(volume, reason) }
        // A database that the backup has never started may have got an anonymous volume after it.
        if !data.hasChoice, task.spec.container.hasUnnamedDatabase, tables.lastContainer(in: TaskSlot(of: task)) == nil
        {
            wait("without a name", reason)
        }
    }

    /// A volume that is not with the slot's others. One that a user has chosen, or that another service shares, sets
    /// the node: a choice for the latter would only scatter that service's volumes.
    private var stray: VolumeBinding? {
        let shared = data.bindings.first { own in
            rule.index?.bindings[own.volume]?.contains { $0.service != service.id && $0.binding.node == own.node }
                == true
        }
        let chosen = data.bindings.filter { $0.choice != nil }
        let anchor = chosen.first { $0.node == shared?.node } ?? chosen.first ?? shared ?? data.bindings.first
        return data.bindings.first { $0.node != anchor?.node }
    }

    /// The scheduler may have bound the task to restored or copied data, which looks like any other once it is used.
    private func withAssigned(_ stored: [VolumeBinding]) -> [VolumeBinding] {
        guard let node else { return stored.filter { !isOutrun($0) } }
        return stored.compactMap { binding -> VolumeBinding? in
            // The task has started beside its predecessor, whose volume the node no longer gives to the slot.
            if task.status.state == .running, task.volumeBindings.isEmpty, binding.choice == nil, binding.node == node,
                let left = rule.usable(binding.volume, on: node), left.isAnonymous, left.volume.usedBy.isEmpty
            {
                return nil
            }
            // The task was placed as one of several replicas, or before the first report, and has its own data by now.
            if task.status.state == .running, task.volumeBindings.isEmpty, binding.choice == nil,
                let used =
                    (isAnonymous(binding.target)
                        ? anonymousVolumes(on: node).first { $0.data.target == binding.target } : nil)
                        ?? (binding.node == node ? nil : rule.usable(binding.volume, on: node)),
                used.data.isWritten,
                used.identity.lineage != binding.identity.lineage
            {
                return nil
            }
            guard binding.choice == nil, let own = task.volumeBindings.first(where: { $0.volume == binding.volume }),
                !binding.identity.continues(own.identity),
                rule.usable(own.volume, on: node)?.identity.continues(own.identity) == true
            else { return binding }
            return own
        }
    }

    /// Whether the slot went on without this anonymous volume, returned to it while its next node was away, and has
    /// newer data there after all.
    private func isOutrun(_ binding: VolumeBinding) -> Bool {
        guard service.dataLosses.contains(where: { $0.slot == task.slot && $0.volume == binding.volume }),
            binding.choice == nil, binding.identity.generation == 0, isAnonymous(binding.target),
            let last = tables.lastContainer(in: TaskSlot(of: task)), last.volumeBindings.isEmpty,
            last.nodeID != binding.node
        else { return false }
        return anonymousVolumes(on: last.nodeID).contains { $0.data.target == binding.target }
    }

    /// Applies the rule to one mount.
    ///
    /// - Returns: false if that leaves the mount without data.
    @discardableResult
    private mutating func settle(_ claim: DataRule.Claim) -> Bool {
        switch rule.verdict(on: claim) {
        case .released: return false
        case .found(let next): return take(next)
        case .lost(let earlier):
            data.lost += [claim.binding].compactMap { $0 }
            return earlier.map { take($0) } ?? false
        case .carried(let binding, let name):
            var carried = binding
            (carried.volume, carried.identity) = (name, binding.carriedIdentity)
            carried.choice = VolumeBinding.Choice(source: binding.volume)
            data.stored.append(binding)
            data.bindings.append(carried)
        case .wait(let reason, let advanced):
            let kept = advanced ?? claim.binding
            data.stored += [kept].compactMap { $0 }
            data.home = advanced?.node ?? data.home
            wait(kept?.volume ?? claim.mount.map { rule.name(of: $0, on: claim.place) } ?? "", reason)
        }
        return true
    }

    private mutating func take(_ binding: VolumeBinding) -> Bool {
        var next = binding
        if next.choice == nil, let found = rule.usable(next.volume, on: next.node) {
            // Nodes replace an anonymous volume that has only its image's files.
            let isRenewed = isAnonymous(next.target) && !found.data.isWritten && found.volume.copy == nil
            if isRenewed, tables.lastContainer(in: TaskSlot(of: task)) != nil { return false }
            if found.volume.service == service.id { next.kind = .inherited }
        }
        data.bindings.append(next)
        data.stored.append(next)
        return true
    }

    /// The data that the mount's name stands for by another service's binding, or else by a protected volume's record.
    /// A new user of the name gets the same data, or waits for it too.
    private func recorded(_ mount: Mount, on place: NodeID?) -> VolumeBinding? {
        guard node == nil, !isMutant("BINDING_IGNORED"), let index = rule.index else { return nil }
        let name = rule.name(of: mount, on: place)
        let found = place.flatMap { rule.usable(name, on: $0) }
        let isOwn = found?.volume.usedBy == rule.slotName
        func isOpen(_ other: VolumeBinding) -> Bool { rule.fits(other.node) || tables.nodes[other.node] == nil }
        func isNear(_ other: VolumeBinding) -> Bool {
            isOpen(other) && data.bindings.allSatisfy { $0.node == other.node }
        }
        // The slot keeps its own volume, unless a user has just chosen another state of that data for a sharer.
        let shared = (service.spec.mode == .replicated(1) ? index.bindings[name] ?? [] : [])
            .filter { $0.service != service.id }.sorted { $0.service < $1.service }.map(\.binding).filter(isNear)
            .filter { !isOwn || $0.choice != nil && $0.identity.lineage == found?.identity.lineage }
        let all = (index.protected[name] ?? []).sorted { ($0.meta.version, $0.id) > ($1.meta.version, $1.id) }
        let own = all.filter { $0.service == service.spec.name && $0.binding.slot == task.slot }
        let records = own.isEmpty ? all.filter { rule.isAlone(on: mount, named: name) && isOpen($0.binding) } : own
        let present = records.filter { tables.report(of: $0) != nil }
        // The slot's other volumes may have moved while no task mounted this one. It must not start empty next to them.
        // Nor must a database that has a new name.
        let isRenamedDatabase = task.spec.container.runsDatabaseServer && !isMutant("SCATTERED_VOLUME_LEFT")
        let isLeftBehind = (!own.isEmpty || isRenamedDatabase) && found?.hasData != true
        let reachable = present.filter { isLeftBehind ? isOpen($0.binding) : isNear($0.binding) }
        var claims = (present.isEmpty ? records : reachable).map(\.binding)
        if let found, found.hasData, isOwn || found.isOffered && !present.isEmpty, own.isEmpty || !present.isEmpty {
            // The slot has written to other data while no binding held it, unless the record continues or replaces that.
            claims.removeAll {
                !$0.identity.continues(found.identity)
                    && !$0.identity.handovers.contains(found.identity.replacementMark)
            }
        }
        if !shared.isEmpty { claims = shared }
        var binding = claims.first { $0.node == found?.node } ?? claims.first
        binding?.slot = task.slot
        binding?.target = mount.bindingTarget
        binding?.kind = .declared
        return binding
    }

    private mutating func wait(_ volume: String, _ reason: VolumeWait.Reason) {
        // With several replicas, `volume use` needs the slot.
        let name = service.spec.mode == .replicated(1) ? service.spec.name : "\(service.spec.name).\(task.slot)"
        if data.wait == nil { data.wait = VolumeWait(service: name, volume: volume, reason: reason) }
    }

    /// The slot's written ones, the most recently used first.
    private func anonymousVolumes(on place: NodeID?) -> [ReportedVolume] {
        guard let place else { return [] }
        let user = rule.slotName
        return (tables.nodes[place]?.volumes ?? []).filter { $0.service == service.id && $0.usedBy == user }
            .sorted { ($0.usedAt, $0.name) > ($1.usedAt, $1.name) }.compactMap { ReportedVolume($0, on: place) }
            .filter { $0.isAnonymous && $0.data.isWritten && rule.isUsable($0) }
    }

    /// Whether the volume has a driver or options on all nodes that report it, although the spec gives only its name.
    private func isShare(_ name: String) -> Bool {
        var kinds: Set<Bool> = []
        tables.nodes.forEachUnordered { if let volume = $0.volumes.named(name) { kinds.insert(volume.isMounted) } }
        return kinds == [true]
    }

    private func isTaken(_ target: String) -> Bool { data.stored.contains { $0.target == target } }

    /// Whether the task has an anonymous volume at the target, or nothing that would hide one of its image.
    private func isAnonymous(_ target: String) -> Bool {
        task.spec.container.mounts.first { $0.bindingTarget == target }?.isAnonymous ?? true
    }

    /// Whether the binding applies although no mount names its volume.
    private func isInherited(_ binding: VolumeBinding) -> Bool {
        guard isAnonymous(binding.target) else { return false }
        if binding.choice != nil { return true }
        // A slot that returns from a named volume may still have its anonymous one.
        let own = anonymousVolumes(on: binding.node).filter { $0.data.target == binding.target }
        if !own.isEmpty, rule.usable(binding.volume, on: binding.node)?.isAnonymous == false { return false }
        return binding.kind != .declared || task.spec.container.mounts.contains { $0.bindingTarget == binding.target }
    }
}

extension ReportedVolume {
    func binding(slot: UInt64, target: String) -> VolumeBinding {
        VolumeBinding(slot: slot, target: target, volume: volume.name, identity: identity, node: node)
    }
}

extension Mount {
    public var bindingTarget: String { SlotMount.path(target) }

    package var isAnonymous: Bool {
        guard case .volume("", _, let definition) = source else { return false }
        return definition.isFolder
    }

    /// Whether this is a named folder that the slot's next task mounts too.
    var isBindable: Bool {
        guard let name = folderName else { return false }
        return !name.contains("{{") || !name.contains(".Task.ID") && !name.contains(".Task.Name")
    }
}
