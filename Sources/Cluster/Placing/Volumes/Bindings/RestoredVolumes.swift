public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

extension ClusterTables {
    /// Marks the nodes' reports and the bindings in a backup of the cluster, since slots may have changed their nodes
    /// and their data after it.
    public func reportsOutdated(byRestoreAt now: Timestamp) -> [Change] {
        let time = timeOfRestore(at: now)
        var changes: [Change] = nodes.sorted.map { node in
            var description = node.description
            description?.restoredAt = time
            return .observeNode(node.id, node.status, description)
        }
        changes += tasks.sorted.compactMap(withdrawnSuccessor).map { .update($0) }
        let index = VolumeIndex(self)
        for var service in services.sorted where !service.volumeBindings.isEmpty {
            service.volumeBindings = service.volumeBindings.map { index.marked($0, of: service.spec.name, at: time) }
            changes.append(.update(.service(service), bySpec: false))
        }
        for var record in volumes.sorted where record.folder == nil {
            record.binding = index.marked(record.binding, of: record.service, at: time)
            changes.append(.update(.volume(record), bySpec: false))
        }
        return changes
    }

    /// The names of the services that have started on their volumes without the node's word: it has not reported since
    /// the cluster was restored, and their data may have gone there after the backup.
    public func services(resumedWithout node: Node) -> [String] {
        guard let restoredAt = node.description?.restoredAt, node.description?.volumes != nil else { return [] }
        return services(doubtedBy: node, since: restoredAt)
            .filter { hasResumed($0, since: restoredAt, besides: node.id) }.map(\.spec.name).sorted()
    }

    /// Like ``services(resumedWithout:)``, for the nodes that were removed lately.
    public func servicesResumedWithoutRemovedNodes(at now: Timestamp) -> [(service: Service, hostname: String)] {
        (cluster?.unheardRemovals ?? []).filter { now - $0.time < OrchestrationLimits.dataLossRetention }
            .flatMap { removal in
                removal.services.compactMap { services[$0] }
                    .filter { hasResumed($0, since: removal.restoredAt, besides: nil) }.map { ($0, removal.hostname) }
            }
    }

    /// The changes of `node rm`. The doubt about a node that has not reported since a restore outlasts it.
    public func changes(removing node: Node, at now: Timestamp) -> [Change] {
        let removal = Change.delete(.node(node.id), version: nil)
        guard var cluster, let restoredAt = node.description?.restoredAt, node.description?.volumes != nil
        else { return [removal] }
        let doubted = services(doubtedBy: node, since: restoredAt)
            .sorted { !$0.volumeBindings.isEmpty && $1.volumeBindings.isEmpty }
            .prefix(OrchestrationLimits.servicesPerUnheardRemoval).map(\.id).sorted()
        let record = UnheardRemoval(hostname: node.hostname, restoredAt: restoredAt, time: now, services: doubted)
        cluster.unheardRemovals = (cluster.unheardRemovals + [record]).suffix(OrchestrationLimits.unheardRemovals)
        return [removal, .update(.cluster(cluster), bySpec: false)]
    }

    private func services(doubtedBy node: Node, since restoredAt: Timestamp) -> [Service] {
        services.sorted.filter { $0.meta.createdAt <= restoredAt && node.satisfies($0.spec.task.placement) }
    }

    private func hasResumed(_ service: Service, since restoredAt: Timestamp, besides node: NodeID?) -> Bool {
        activeTasks(of: service.id).contains { task in
            task.meta.createdAt > restoredAt && task.nodeID != node && !task.volumeBindings.isEmpty
                && task.status.state == .running
        }
    }

    /// Stops a task that waits for its predecessor's data or address in a backup, like the tasks that the backup lacks.
    /// It may have started since, and the loops would let another one run beside it. Nil for all other tasks.
    private func withdrawnSuccessor(_ task: ClusterTask) -> ClusterTask? {
        guard task.desiredState < .running, task.status.state < .starting else { return nil }
        let used = tasks(in: TaskSlot(of: task)).filter { $0.id != task.id && !$0.status.state.isTerminal }
            .flatMap(\.usedNetworks)
        var stopped = task.dropped
        stopped.networks.removeAll { own in used.contains { $0.network == own.network && $0.address == own.address } }
        let awaitsData = task.awaitsPredecessor && services[task.serviceID]?.volumeBindings.isEmpty == false
        return awaitsData || stopped.networks != task.networks ? stopped : nil
    }

    /// Nothing in the backup may count as later than its restore, whichever clock was wrong.
    public func timeOfRestore(at now: Timestamp) -> Timestamp {
        var time = now
        tasks.forEachUnordered { time = max(time, $0.meta.createdAt, $0.status.timestamp) }
        services.forEachUnordered { time = max(time, $0.meta.createdAt) }
        return time
    }
}

extension VolumeIndex {
    /// A backup that was made while the binding was marked has learned of histories that no user has decided about.
    fileprivate func marked(_ binding: VolumeBinding, of service: String, at time: Timestamp) -> VolumeBinding {
        let left = (byName[binding.volume] ?? []).filter {
            $0.diverges(from: binding.identity)
                && ($0.volume.usedBy == "\(service).\(binding.slot)" || !$0.volume.isOf(service: service))
        }.sorted { ($0.node, $0.volume.name) < ($1.node, $1.volume.name) }.map(\.identity)
        let replaced = replacements(markedBy: [binding.identity.replacementMark]).map(\.identity)
        let known = left + replaced.filter { !left.contains($0) }
        var marked = binding
        marked.restore = .init(
            time: time, known: binding.restore?.known ?? Array(known.prefix(OrchestrationLimits.knownHistories)))
        return marked
    }
}

/// A machine that restores a cluster becomes a new node, while the backup has its volumes under its former one.
extension ClusterTables {
    /// Gives the new node the volumes whose data it has, with their slots.
    ///
    /// - Parameters:
    ///   - volumes: those on the machine, sorted by name.
    ///   - lost: the backup's managers, which the operator has declared gone.
    public func changes(claiming volumes: [NodeVolume], for heir: Node, lost: [NodeID], at now: Timestamp) -> [Change] {
        // The same data on any other worker may be the original, and this machine's a copy made by hand.
        let candidates = nodes.sorted.filter {
            $0.id != heir.id && ($0.hostname == heir.hostname || lost.contains($0.id))
        }
        guard let former = candidates.first(where: { !claimable(volumes, of: $0).isEmpty }) else { return [] }
        let claimed = claimable(volumes, of: former)
        let names = Set(claimed.map(\.name))
        var (own, left, status) = (heir.description, former.description, former.status)
        own?.volumes = claimed
        left?.volumes = former.volumes.filter { !names.contains($0.name) }
        if former.hostname == heir.hostname, left?.volumes?.allSatisfy(\.isMounted) == true {
            // The former node is this machine, so it takes no tasks and has no data to wait for.
            left?.restoredAt = nil
            (status.state, status.since, status.cause) = (.down, now, nil)
            status.message = "its machine has restored the cluster, and is a new node"
        }
        var changes: [Change] = [.observeNode(heir.id, heir.status, own), .observeNode(former.id, status, left)]
        for var service in services.sorted {
            for (index, binding) in service.volumeBindings.enumerated()
            where binding.node == former.id && names.contains(binding.volume) {
                service.volumeBindings[index].node = heir.id
                if service.homes[binding.slot] != nil { service.homes[binding.slot] = heir.id }
            }
            if service != services[service.id] { changes.append(.update(.service(service), bySpec: false)) }
        }
        for task in tasks(on: former.id).sorted(by: { $0.id < $1.id })
        where !task.status.state.isTerminal && !task.isOfJob
            && !names.isDisjoint(with: volumeNames(of: task, on: former))
        {
            var ended = task.isActive ? task.dropped : task
            ended.orphan("its volumes are on the node that has restored the cluster", at: now)
            changes.append(.update(ended))
        }
        return changes
    }

    /// The node's volumes whose data the machine has. A standby copy or a move may have continued one elsewhere.
    private func claimable(_ volumes: [NodeVolume], of former: Node) -> [NodeVolume] {
        ownVolumes(of: former).filter { known in
            guard let identity = known.data?.identity, known.copy == nil, let local = volumes.named(known.name),
                local.copy == nil, local.data?.origin != .restore, local.data?.identity.continues(identity) == true
            else { return false }
            return !mayHaveLeft(known, former)
        }
    }

    /// Whether the volume was being moved, or had a standby copy or was meant to get one.
    func mayHaveLeft(_ volume: NodeVolume, _ node: Node) -> Bool {
        hasStandbyCopy(volume.name) || transfers.contains { $0.phase.isMoving && $0.volumes.contains(volume.name) }
            || services(naming: volume, on: node).contains { $0.spec.standbyInterval != nil }
    }
}
