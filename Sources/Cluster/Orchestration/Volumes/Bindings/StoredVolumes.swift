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

    /// The record's data in the last report of its home.
    func report(of record: StoredVolume) -> ReportedVolume? {
        let home = record.binding.node
        guard let volume = nodes[home]?.volumes.named(record.name), isOwn(volume, of: home),
            volume.data?.identity.continues(record.binding.identity) == true
        else { return nil }
        return ReportedVolume(volume, on: home)
    }

    /// Whether a user has removed the data from the binding's node.
    func isRemoved(_ binding: VolumeBinding) -> Bool {
        nodes[binding.node]?.description?.removedVolumes.contains { $0.continues(binding.identity) } == true
    }

    /// Whether the binding's slot waits for a user's choice once its node is removed. The spec counts too, because a
    /// cluster with older nodes has no records.
    public func outlivesHome(_ binding: VolumeBinding, of spec: ServiceSpec) -> Bool {
        // A machine that left, had the volume removed and joined again reports that under its new id.
        let removed = nodes.sorted.flatMap { $0.description?.removedVolumes ?? [] }
        if removed.contains(binding.identity) { return false }
        if spec.policy(for: binding) != nil || spec.task.container.runsDatabaseServer { return true }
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
