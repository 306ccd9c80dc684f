public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Compares the records of volumes with the nodes' reports.
extension ClusterTables {
    /// Sorted by id. Scans all records.
    public func storedVolumes(where isWanted: (StoredVolume) -> Bool) -> [StoredVolume] {
        var found: [StoredVolume] = []
        volumes.forEachUnordered { if isWanted($0) { found.append($0) } }
        return found.sorted { $0.id < $1.id }
    }

    /// The node's own volume of that name. A spec may name an aside volume.
    func ownVolume(_ name: String, on node: NodeID) -> ReportedVolume? {
        nodes[node]?.volumes.named(name).flatMap { isOwn($0, of: node) ? ReportedVolume($0, on: node) : nil }
    }

    /// The record's data in the last report of its home.
    func report(of record: StoredVolume) -> ReportedVolume? {
        ownVolume(record.name, on: record.binding.node).flatMap {
            $0.identity.continues(record.binding.identity) ? $0 : nil
        }
    }

    /// The volume on the target of a handover. It has the data, even if the copy is older than the source's identity.
    func successor(of binding: VolumeBinding) -> ReportedVolume? {
        transfers.filter { $0.phase.isHandedOver && $0.source == binding.node && $0.volumes.contains(binding.volume) }
            .compactMap { ownVolume(binding.volume, on: $0.target) }.last
    }

    /// Whether the task is prepared, but not started, until it has bindings for the volumes that its node has created.
    /// The records are stored with these, so the managers know of all data that a slot writes.
    public func awaitsRecord(_ task: ClusterTask) -> Bool {
        // A node would give a task that is not to run yet the anonymous volumes of the one that it overlaps.
        lacksBindings(task) && !isMutant("STARTED_UNRECORDED")
            && !tasks(in: TaskSlot(of: task)).contains { $0.isActive && $0.status.state == .running }
    }

    /// Nodes report volumes before the status `ready`. A volume that is unreported by then gets no binding.
    func lacksBindings(_ task: ClusterTask) -> Bool {
        guard task.slot > 0, task.status.state < .starting, !task.isOfJob, let node = task.nodeID.flatMap({ nodes[$0] })
        else { return false }
        let names = task.spec.container.mounts.filter(\.isBindable).compactMap(\.folderName)
            .map { task.expanded($0, on: NodeNames(node.id, node.description)) }
            .filter { name in !task.volumeBindings.contains { $0.volume == name } }
        let isUnnamed = task.volumeBindings.isEmpty && task.spec.container.hasUnnamedDatabase
        let spec = services[task.serviceID]?.spec
        let targets = spec?.unboundProtectedTargets(of: task) ?? []
        guard isUnnamed || !names.isEmpty || !targets.isEmpty, spec?.localVolumeTie ?? .firm == .firm
        else { return false }
        return task.status.state < .ready
            || volumeNames(of: task, on: node).contains { name in
                guard let found = ownVolume(name, on: node.id) else { return false }
                return names.contains(name)
                    || found.isAnonymous && found.data.isWritten && (isUnnamed || targets.contains(found.data.target))
            }
    }

    /// Whether the node has the volume only from attempts that failed before a container started. It ties nothing.
    func isLeftByFailure(_ volume: NodeVolume, on node: Node) -> Bool {
        guard let data = volume.data, !data.isWritten, data.origin == .task, data.identity.generation == 0,
            !transfers.contains(where: { $0.volumes.contains(volume.name) })
        else { return false }
        func mounts(_ task: ClusterTask) -> Bool { volumeNames(of: task, on: node).contains(volume.name) }
        // After other failures, such as that of a pull, the next attempt is as good here as elsewhere.
        func needsOtherNode(_ task: ClusterTask) -> Bool {
            [.bindMissing, .cannotExecute].contains(task.status.cause) || !task.spec.container.host.devices.isEmpty
                || services[task.serviceID].map { !node.satisfies($0.spec.task.placement) } == true
        }
        let all = tasks(on: node.id)
        return all.contains { $0.hasFailed && needsOtherNode($0) && mounts($0) }
            && all.allSatisfy { $0.hasEndedUnstarted || !mounts($0) }
    }

    /// Whether a user has removed the data from the binding's node.
    func isRemoved(_ binding: VolumeBinding) -> Bool {
        nodes[binding.node]?.description?.removedVolumes.contains { $0.continues(binding.identity) } == true
    }

    /// The records of that name whose data is missing, and for which no slot waits.
    public func lostVolumes(named name: String) -> [StoredVolume] {
        storedVolumes { $0.name == name && $0.folder == nil }.filter {
            report(of: $0) == nil && !isRemoved($0.binding) && !isBound(name, on: $0.binding.node)
        }
    }

    /// A slot's binding of that name whose data no node reports, and which no user has given up or replaced.
    func missingData(named name: String) -> VolumeBinding? {
        let reports = holders(ofVolume: name).compactMap { ownVolume(name, on: $0.id) }
        return services.sorted.filter { $0.spec.localVolumeTie == .firm }.flatMap(\.volumeBindings).first { binding in
            binding.volume == name && binding.choice == nil && !isRemoved(binding) && successor(of: binding) == nil
                && !reports.contains { $0.isOffered || $0.identity.continues(binding.identity) }
        }
    }

    /// Names the spec's volumes that the cluster remembers and no node has, for the client that deploys it.
    public func warnings(ofLostVolumesOf spec: ServiceSpec) -> [String] {
        spec.task.container.mounts.compactMap(\.folderName).compactMap { name in
            if spec.mode.isJob, missingData(named: name) != nil {
                return
                    "the data of volume \(name) is missing, and a job does not wait for it: \(spec.name) runs without it"
            }
            let lost = lostVolumes(named: name)
            guard let record = lost.first(where: \.isProtected) ?? lost.first, holders(ofVolume: name).isEmpty else {
                return nil
            }
            let fate =
                record.isProtected && spec.localVolumeTie == .firm
                ? "waits for \(Remedy.useVolume(spec.name))" : "starts empty, unless a copy is left"
            let place = record.hostname.isEmpty ? "" : " on node \(record.hostname)"
            return "the data that volume \(name) had\(place) is gone: \(spec.name) \(fate)"
        }
    }
}

extension ServiceSpec {
    public var protectsAnonymousVolumes: Bool {
        task.container.mounts.contains(where: \.isAnonymous) && localVolumeTie == .firm
            && (isSticky || standbyInterval != nil || task.container.runsDatabaseServer)
    }

    /// See ``ClusterTask/protectedTargets``. A task that goes ahead of its volumes has none, since the move may fail.
    public func unboundProtectedTargets(of task: ClusterTask) -> [String] {
        guard protectsAnonymousVolumes, task.volumeBindings.allSatisfy({ $0.node == task.nodeID }) else { return [] }
        return task.spec.container.mounts.filter { $0.isAnonymous && !$0.readOnly }.map(\.bindingTarget)
            .filter { target in !task.volumeBindings.contains { $0.target == target } }
    }
}
