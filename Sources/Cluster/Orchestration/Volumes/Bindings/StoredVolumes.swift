public import ClusterModel
public import ClusterState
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
        guard isUnnamed || !names.isEmpty, services[task.serviceID]?.spec.localVolumeTie ?? .firm == .firm,
            StoredFeature.refusal(of: [.volumeIdentity], in: self) == nil
        else { return false }
        return task.status.state < .ready
            || (isUnnamed ? volumeNames(of: task, on: node) : names).contains { name in
                ownVolume(name, on: node.id).map { names.contains(name) || $0.isAnonymous && $0.data.isWritten }
                    ?? false
            }
    }

    /// Whether a user has removed the data from the binding's node.
    func isRemoved(_ binding: VolumeBinding) -> Bool {
        nodes[binding.node]?.description?.removedVolumes.contains { $0.continues(binding.identity) } == true
    }

    /// Whether the binding's slot waits for a user's choice once its node is removed. The specs of its users count
    /// too, because an open choice and a cluster with older nodes have no records.
    public func outlivesHome(_ binding: VolumeBinding, of spec: ServiceSpec) -> Bool {
        // A machine that left, had the volume removed and joined again reports that under its new id.
        let removed = nodes.sorted.flatMap { $0.description?.removedVolumes ?? [] }
        if removed.contains(binding.identity) { return false }
        var specs = [spec]
        services.forEachUnordered {
            if $0.volumeBindings.contains(where: { $0.identity == binding.identity }) { specs.append($0.spec) }
        }
        if specs.contains(where: { $0.policy(for: binding) != nil || $0.task.container.runsDatabaseServer }) {
            return true
        }
        return storedVolumes { $0.binding.identity.lineage == binding.identity.lineage && $0.name == binding.volume }
            .contains(where: \.outlivesHome)
    }

    /// The records of that name whose data is missing, and for which no slot waits.
    public func lostVolumes(named name: String) -> [StoredVolume] {
        storedVolumes { $0.name == name }.filter {
            report(of: $0) == nil && !isRemoved($0.binding) && !isBound(name, on: $0.binding.node)
        }
    }

    /// Names the spec's volumes that the cluster remembers and no node has, for the client that deploys it.
    public func warnings(ofLostVolumesOf spec: ServiceSpec) -> [String] {
        spec.task.container.mounts.compactMap(\.folderName).compactMap { name in
            let lost = lostVolumes(named: name)
            guard let record = lost.first(where: \.isProtected) ?? lost.first, holders(ofVolume: name).isEmpty else {
                return nil
            }
            let fate =
                record.isProtected && spec.localVolumeTie == .firm
                ? "waits for `swarmctl volume use \(spec.name)`" : "starts empty, unless a copy is left"
            let place = record.hostname.isEmpty ? "" : " on node \(record.hostname)"
            return "the data that volume \(name) had\(place) is gone: \(spec.name) \(fate)"
        }
    }
}
