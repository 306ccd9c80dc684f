import ClusterModel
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
        let trace = VolumeTrace(task: task, tables: self, index: users?.index)
        let proposals = trace.proposals(for: service)
        let isTied =
            service.spec.volumeTie == .firm || !service.volumeBindings.isEmpty || !proposals.isEmpty
            || (users?.services.contains(service.id) ?? handsOnVolumes(service))
        guard isTied else { return nil }
        let isBound = !task.isOfJob && !isMutant("BINDING_IGNORED") && !isMutant("VOLUME_LEFT_BEHIND")
        guard isBound else { return SlotData(home: homeByName(of: task, service, users)) }
        var pass = SlotPass(trace: trace, service: service, users: users, node: node)
        return pass.run(service.volumeBindings.filter { $0.slot == task.slot } + proposals)
    }
}

/// Matches the mounts of one task with the bindings of its slot.
private struct SlotPass {
    let trace: VolumeTrace
    let service: Service
    let users: VolumeUsers?
    let node: NodeID?
    var data = SlotData()

    private var task: ClusterTask { trace.task }
    private var tables: ClusterTables { trace.tables }
    /// The node on which mounts without a binding get their volumes.
    private var place: NodeID? {
        node ?? data.bindings.first?.node ?? tables.transfer(leading: task)?.target
            ?? tables.homeByName(of: task, service, users)
    }

    mutating func run(_ stored: [VolumeBinding]) -> SlotData {
        let known = withAssigned(stored)
        let mounts = task.spec.container.mounts.filter(\.isBindable)
        let unnamed = known.filter { binding in !mounts.contains { name(of: $0, on: binding.node) == binding.volume } }
        var open: [Mount] = []
        for mount in mounts {
            var binding = known.first { $0.volume == name(of: mount, on: $0.node) }
            binding?.target = mount.bindingTarget
            if binding.map({ take(trace.follow($0), for: $0) }) != true { open.append(mount) }
        }
        for binding in unnamed where isInherited(binding) && !isTaken(binding.target) {
            take(trace.follow(binding), for: binding)
        }
        var unbound: [Mount] = []
        for mount in open {
            let former = unnamed.first { $0.target == mount.bindingTarget }
            if former.map({ rename($0, to: mount) }) != true { unbound.append(mount) }
        }
        let place = place
        for mount in unbound { adopt(mount, on: data.bindings.first?.node ?? place) }
        for volume in anonymousVolumes(on: place) where !isTaken(volume.data.target) && isAnonymous(volume.data.target)
        {
            adopt(volume, at: volume.data.target)
        }
        let nodes = Set(data.bindings.map(\.node))
        if nodes.count > 1 { wait(data.bindings[0].volume, .scattered(nodes.map(trace.hostname))) }
        data.home = data.bindings.first?.node ?? data.home ?? (data.wait == nil ? place : nil)
        if let reason = trace.doubt(about: data.bindings, of: service),
            let volume = data.bindings.first?.volume
                ?? mounts.map({ name(of: $0, on: place) }).first(where: { !isShare($0) })
        {
            wait(volume, reason)
        }
        return data
    }

    /// The scheduler may have bound the task to restored or copied data, which looks like any other once it is used.
    private func withAssigned(_ stored: [VolumeBinding]) -> [VolumeBinding] {
        guard let node else { return stored }
        return stored.compactMap { binding -> VolumeBinding? in
            // The task was placed as one of several replicas, or before the first report, and has its own data by now.
            if task.status.state == .running, task.volumeBindings.isEmpty, binding.choice == nil,
                let used =
                    (isAnonymous(binding.target)
                        ? anonymousVolumes(on: node).first { $0.data.target == binding.target } : nil)
                        ?? (binding.node == node ? nil : trace.usable(binding.volume, on: node)),
                used.data.isWritten,
                used.identity.lineage != binding.identity.lineage
            {
                return nil
            }
            guard binding.choice == nil, let own = task.volumeBindings.first(where: { $0.volume == binding.volume }),
                !binding.identity.continues(own.identity),
                trace.usable(own.volume, on: node)?.identity.continues(own.identity) == true
            else { return binding }
            return own
        }
    }

    /// - Returns: false if the binding is released.
    @discardableResult
    private mutating func take(_ outcome: VolumeTrace.Outcome, for binding: VolumeBinding) -> Bool {
        switch outcome {
        case .released: return false
        case .wait(let reason):
            data.stored.append(binding)
            wait(binding.volume, reason)
        case .found(var next):
            if next.choice == nil, let found = trace.usable(next.volume, on: next.node) {
                // Nodes replace an anonymous volume that has only its image's files.
                let isRenewed = isAnonymous(next.target) && !found.data.isWritten && found.volume.copy == nil
                if isRenewed, tables.lastContainer(in: TaskSlot(of: task)) != nil { return false }
                if found.volume.service == service.id { next.kind = .inherited }
            }
            data.bindings.append(next)
            data.stored.append(next)
        }
        return true
    }

    /// Handles a mount that names another volume than the one at its target so far.
    ///
    /// - Returns: false if the former volume has no data to care for, or is left behind.
    private mutating func rename(_ former: VolumeBinding, to mount: Mount) -> Bool {
        let name = name(of: mount, on: former.node)
        if tables.nodes[former.node]?.volumes.named(name)?.isMounted == true { return false }
        let isAlone = service.spec.mode == .replicated(1) || mount.folderName != name
        let others = isAlone ? trace.originals(named: name).filter { trace.fits($0.node) } : []
        // An empty volume that another task has just created is not one that the user has chosen.
        let existing = ([place.flatMap { trace.usable(name, on: $0) }].compactMap { $0 } + others)
            .first { $0.data.isWritten || $0.data.origin != .task }
        let outcome = trace.follow(former)
        var current: (binding: VolumeBinding, volume: ReportedVolume?)?
        if case .found(let binding) = outcome { current = (binding, trace.usable(binding.volume, on: binding.node)) }
        if current?.binding.volume == name { return take(outcome, for: former) }
        if let existing, existing.data.isWritten || current?.volume?.isAnonymous != true {
            adopt(existing, at: former.target)
            return true
        }
        let isReturn =
            !service.spec.task.container.mounts.contains { $0.folderName == mount.folderName }
            && task.serviceVersion != service.taskVersion
        if tables.leavesBehind(current?.binding ?? former, of: service, isReturn: isReturn) { return false }
        guard let (binding, volume) = current else { return take(outcome, for: former) }
        if binding.choice == nil, volume?.data.isWritten == false { return false }
        data.stored.append(binding)
        if binding.choice == nil, volume?.isAnonymous == true {
            var carried = binding
            (carried.volume, carried.identity) = (name, binding.carriedIdentity)
            carried.choice = VolumeBinding.Choice(source: binding.volume)
            data.bindings.append(carried)
        } else {
            data.home = binding.node
            wait(binding.volume, .renamed(to: name))
        }
        return true
    }

    /// Binds a mount to the volume of its name. If there is none, the node creates it, unless copies of one are left.
    private mutating func adopt(_ mount: Mount, on place: NodeID?) {
        let name = name(of: mount, on: place)
        let found = place.flatMap { trace.usable(name, on: $0) }
        if var shared = sharedBinding(of: name, insteadOf: found)
            ?? recordedBinding(of: name, at: mount, insteadOf: found)
        {
            (shared.slot, shared.target, shared.kind) = (task.slot, mount.bindingTarget, .declared)
            if take(trace.follow(shared), for: shared) {
                data.isShared = true
                return
            }
        }
        if let found { return adopt(found, at: mount.bindingTarget) }
        guard node == nil, let index = trace.index,
            place.flatMap({ tables.nodes[$0]?.volumes.named(name) }).map({ $0.copy != nil }) ?? true
        else { return }
        let namesakes = trace.namesakes(name)
        let left = namesakes.filter { other in
            !(index.removed[other.identity.lineage] ?? []).contains { $0.relation(to: other.identity) != .ancestor }
        }
        if !namesakes.contains(where: trace.isUsable), let reason = trace.leftover(among: left) { wait(name, reason) }
    }

    /// The binding of another service to the volume. A new user of the volume gets the same data, or waits for it too.
    private func sharedBinding(of name: String, insteadOf found: ReportedVolume?) -> VolumeBinding? {
        guard node == nil, service.spec.mode == .replicated(1), found?.volume.usedBy != trace.slotName else {
            return nil
        }
        let others = (trace.index?.bindings[name] ?? []).filter { $0.service != service.id }
            .sorted { $0.service < $1.service }.map(\.binding).filter { other in
                data.bindings.allSatisfy { $0.node == other.node }
                    && (trace.fits(other.node) || tables.nodes[other.node] == nil)
            }
        return others.first { $0.node == found?.node } ?? others.first
    }

    /// The protected data that the name has stood for, unless the volume that was found has a better claim.
    private func recordedBinding(of name: String, at mount: Mount, insteadOf found: ReportedVolume?) -> VolumeBinding? {
        guard node == nil, let all = trace.index?.protected[name] else { return nil }
        // Replicas whose volumes have one name each have their own.
        let isAlone = service.spec.mode == .replicated(1) || mount.folderName != name
        let own = all.filter { $0.service == service.spec.name && $0.binding.slot == task.slot }
        let fitting = all.filter { isAlone && (trace.fits($0.binding.node) || tables.nodes[$0.binding.node] == nil) }
        let records = own.isEmpty ? fitting : own
        // The search by name finds data that is still there.
        if records.contains(where: { tables.report(of: $0) != nil }) { return nil }
        if own.isEmpty, let found, found.hasData, found.volume.usedBy == trace.slotName { return nil }
        return records.max { ($0.meta.version, $0.id) < ($1.meta.version, $1.id) }?.binding
    }

    private mutating func adopt(_ found: ReportedVolume, at target: String) {
        let binding = found.binding(slot: task.slot, target: target)
        if found.identity.isReverted { return wait(binding.volume, .older(on: trace.hostname(found.node))) }
        if node == nil, trace.index != nil, !found.isOffered {
            let rivals = trace.originals(named: binding.volume).filter {
                $0.identity.lineage == found.identity.lineage && !$0.isOffered && trace.fits($0.node)
                    && !trace.isOfOtherSlot($0, than: found)
            }
            if case .wait(let reason) = trace.newest(of: rivals, for: binding) { return wait(binding.volume, reason) }
        }
        take(trace.follow(binding), for: binding)
    }

    private mutating func wait(_ volume: String, _ reason: VolumeWait.Reason) {
        // With several replicas, `volume use` needs the slot.
        let name = service.spec.mode == .replicated(1) ? service.spec.name : "\(service.spec.name).\(task.slot)"
        if data.wait == nil { data.wait = VolumeWait(service: name, volume: volume, reason: reason) }
    }

    /// The slot's written ones, the most recently used first.
    private func anonymousVolumes(on place: NodeID?) -> [ReportedVolume] {
        guard let place else { return [] }
        let user = trace.slotName
        return (tables.nodes[place]?.volumes ?? []).filter { $0.service == service.id && $0.usedBy == user }
            .sorted { ($0.usedAt, $0.name) > ($1.usedAt, $1.name) }.compactMap { ReportedVolume($0, on: place) }
            .filter { $0.isAnonymous && $0.data.isWritten && trace.isUsable($0) }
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
        guard let mount = task.spec.container.mounts.first(where: { $0.bindingTarget == target }) else { return true }
        guard case .volume(let name, _, let definition) = mount.source else { return false }
        return name.isEmpty && definition.isFolder
    }

    /// Whether the binding applies although no mount names its volume.
    private func isInherited(_ binding: VolumeBinding) -> Bool {
        guard isAnonymous(binding.target) else { return false }
        if binding.choice != nil { return true }
        // A slot that returns from a named volume may still have its anonymous one.
        let own = anonymousVolumes(on: binding.node).filter { $0.data.target == binding.target }
        if !own.isEmpty, trace.usable(binding.volume, on: binding.node)?.isAnonymous == false { return false }
        return binding.kind != .declared || task.spec.container.mounts.contains { $0.bindingTarget == binding.target }
    }

    private func name(of mount: Mount, on node: NodeID?) -> String {
        let id = node ?? NodeID(value: 0)
        return task.expanded(mount.folderName ?? "", on: NodeNames(id, tables.nodes[id]?.description))
    }
}

extension ReportedVolume {
    func binding(slot: UInt64, target: String) -> VolumeBinding {
        VolumeBinding(slot: slot, target: target, volume: volume.name, identity: identity, node: node)
    }
}

extension Mount {
    /// The target as nodes report it.
    fileprivate var bindingTarget: String { "/" + target.pathNames.joined(separator: "/") }

    /// Whether this is a named folder that the slot's next task mounts too.
    fileprivate var isBindable: Bool {
        guard let name = folderName else { return false }
        return !name.contains("{{") || !name.contains(".Task.ID") && !name.contains(".Task.Name")
    }
}
