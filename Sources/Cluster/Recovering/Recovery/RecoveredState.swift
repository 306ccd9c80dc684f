public import ClusterModel
public import ClusterState
import Orchestration
import Placing
public import Primitives

/// The changes of the state in a recovery from a kit, in which the operator declares all machines lost.
extension ClusterTables {
    /// Removes all other nodes with their tasks, and gives this one the data that it can take.
    ///
    /// - Parameter restored: the cluster with the record of the recovery, which lists all chosen backups.
    /// - Returns: the data that the node must have before it starts from this state.
    public mutating func recover(_ restored: Cluster, on heir: NodeID, at now: Timestamp) throws(Failure) -> [LostData]
    {
        var next = restored
        (next.transfers, next.leases, next.awaited.volumes) = ([], [], [])
        try commit([.update(.cluster(next), bySpec: false)], now)
        try commit(
            rebinding { binding, record in
                if lostData.contains(where: { $0.isBound(by: binding) }) { return binding.node }
                return waitsWithoutBackup(binding, record) ? binding.node : nil
            }, now)
        var changes = replacingTasks(seed: next.lineage, at: now)
        changes += nodes.sorted.filter { $0.id != heir }.map { .delete(.node($0.id), version: nil) }
        for var job in services.sorted where next.isDrill && job.spec.schedule != nil {
            // Without a newest run, the one that was under way does not go on.
            job.taskVersion = ServiceUpdates.nextTaskVersion(job)
            job.job?.startedAt = nil
            changes.append(.update(.service(job), bySpec: false))
        }
        for var deployment in deployments.sorted where !deployment.isFinished {
            deployment.finish(
                .abandoned, "the cluster was recovered from a state in the middle of it: deploy again", now: now)
            changes.append(.update(.deployment(deployment), bySpec: false))
        }
        try commit(changes, now)
        var taken: [LostData] = []
        guard var host = nodes[heir] else { return [] }
        while let group = nextRecovery(on: [host])?.group {
            taken += group
            host.description?.volumes = taken.map { NodeVolume(name: $0.name, usedAt: now, usedBy: $0.usedBy) }
                .sorted { $0.name < $1.name }
            try commit(self.changes(settling: group, on: heir), now)
        }
        return taken
    }

    /// Keeps git from replacing an earlier state with its newest commits at once.
    ///
    /// - Returns: the names of the paused stacks.
    public mutating func pauseSources(at now: Timestamp) throws(Failure) -> [String] {
        var followed = stacks.sorted.filter { $0.source?.repository != nil && $0.source?.pause == nil }
        for index in followed.indices {
            followed[index].source?.pause = SourceFault(.pausedByUser, "an earlier state was restored", since: now)
        }
        try commit(followed.map { .update(.stack($0), bySpec: true) }, now)
        return followed.map(\.name)
    }

    /// Keeps nodes from sending to machines that are gone. One that returns reports its key again.
    public mutating func closeOverlay(to lost: [NodeID], at now: Timestamp) throws(Failure) {
        let changes: [Change] = lost.compactMap { nodes[$0] }.map { node in
            var description = node.description
            description?.overlayKey = []
            return .observeNode(node.id, node.status, description)
        }
        try commit(changes, now)
    }

    private mutating func commit(_ changes: [Change], _ now: Timestamp) throws(Failure) {
        for transaction in TransactionPacker.transactions(of: changes.map { [$0] }, at: now) {
            if case .failure(let refusal) = apply(transaction, at: index + 1) { throw Failure(refusal) }
        }
    }

    /// Ends the wait for the data.
    ///
    /// - Parameter node: the node that has it now; nil if the user goes on without it.
    public func changes(settling group: [LostData], on node: NodeID?) -> [Change] {
        guard var next = cluster, !group.isEmpty else { return [] }
        next.recovery?.data = lostData.compactMap { item in
            if group.contains(where: { $0.name == item.name && $0.node == item.node }) { return nil }
            var item = item
            // The anonymous volumes of a global service have different names.
            let isSibling = !item.usedBy.isEmpty && !item.isOfSlot && group.contains { $0.usedBy == item.usedBy }
            if node != nil, isSibling && !item.services.isEmpty || group.contains(where: { $0.name == item.name }) {
                item.isNamesakeBack = true
            }
            return item
        }
        return [.update(.cluster(next), bySpec: false)]
            + rebinding(where: { binding in group.contains { $0.isBound(by: binding) } }) { binding, record in
                node ?? (waitsWithoutBackup(binding, record) ? binding.node : nil)
            }
    }

    /// Gives bindings and records the node that `home` returns, and deletes them for nil.
    private func rebinding(
        where isConcerned: (VolumeBinding) -> Bool = { _ in true }, _ home: (VolumeBinding, StoredVolume?) -> NodeID?
    ) -> [Change] {
        func moved(_ binding: VolumeBinding, _ record: StoredVolume?) -> VolumeBinding? {
            guard let node = home(binding, record) else { return nil }
            var next = binding
            if let item = lostData.first(where: { $0.isBound(by: binding) }) {
                next.volume = restoredName(of: item, on: node) + String(binding.volume.dropFirst(item.name.count))
            }
            (next.node, next.choice, next.restore) = (node, nil, nil)
            return next
        }
        var changes: [Change] = []
        for var service in services.sorted {
            service.volumeBindings = service.volumeBindings.compactMap { isConcerned($0) ? moved($0, nil) : $0 }
            if service != services[service.id] { changes.append(.update(.service(service), bySpec: false)) }
        }
        for var record in volumes.sorted where isConcerned(record.binding) {
            guard let binding = moved(record.binding, record) else {
                changes.append(.delete(.volume(record.id), version: nil))
                continue
            }
            (record.binding, record.isUnconfirmed) = (binding, record.folder == nil)
            record.hostname = nodes[binding.node]?.hostname ?? record.hostname
            record.folder?.mountDepth = 0
            record.folder?.localID = 0
            record.folder?.movedAt = .zero
            changes.append(.update(.volume(record), bySpec: false))
        }
        return changes
    }

    /// Whether tasks wait for a user's choice if the data is not restored. Otherwise they start empty.
    private func waitsWithoutBackup(_ binding: VolumeBinding, _ record: StoredVolume?) -> Bool {
        guard let record, let folder = record.folder else {
            let isEmpty = nodes[binding.node]?.volumes.named(binding.volume)?.data?.isWritten == false
            return binding.node.value == 0
                || storedVolumes { $0.name == binding.volume && $0.isProtected && !(isEmpty && $0.backedUpAt == nil) }
                    .contains {
                        $0.binding.node == binding.node
                    }
        }
        let spec = service(named: record.service)?.spec
        return !folder.isCreated || spec?.isSticky == true
            || spec?.task.container.hasDatabaseFiles(at: binding.target) == true
    }

    func mayBeWritten(_ binding: VolumeBinding) -> Bool {
        nodes[binding.node]?.volumes.named(binding.volume)?.data?.isWritten != false
            || storedVolumes { $0.name == binding.volume }.contains(where: \.isProtected)
    }

    /// The end of a sentence about data that is not restored.
    public func outlook(without item: LostData) -> String {
        if item.services.isEmpty { return "" }
        let waits = storedVolumes { item.isBound(by: $0.binding) }.contains { waitsWithoutBackup($0.binding, $0) }
        let need = item.isFolder ? "until the folder is on a node" : "for \(Remedy.useVolume)"
        return ": the tasks of \(item.services.joined(separator: ", ")) "
            + (waits ? "wait \(need)" : "start without its files")
    }
}

extension LostData {
    fileprivate func isBound(by binding: VolumeBinding) -> Bool { binding.node == node && includes(binding.volume) }
}
