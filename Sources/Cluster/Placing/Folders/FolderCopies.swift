public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Tells the copy of a folder that a service uses from those that it has left on other nodes. The record of a single
/// replica, or of replicas that stay together, moves with them. Other replicas and jobs have a record on each node, which
/// stays.
extension ClusterTables {
    /// The records of the folders that all tasks of the service have left for the same path on other nodes.
    ///
    /// - Parameter records: those with the service's name.
    func supersededFolders(of service: Service, among records: [StoredVolume]) -> Set<VolumeID> {
        let used = records.filter { $0.folder?.use == .started }
        guard Set(used.map(\.binding.node)).count > 1 || used.contains(where: { $0.folder?.isSuperseded == true })
        else { return [] }
        // Tasks that are scaled away end in any order.
        let kept = tasks(of: service.id).filter { $0.desiredState != .remove }
        let homes = Set(kept.lastStarted.compactMap(\.nodeID))
        let starting = Set(kept.filter { $0.isActive && !$0.isGone }.compactMap(\.nodeID))
        let paths = Set(used.filter { homes.contains($0.binding.node) }.map(\.name))
        let hasOwnFolders = service.spec.mode.isOnEachNode
        let left = used.filter { record in
            if hasOwnFolders || homes.contains(record.binding.node) { return false }
            return record.folder?.isSuperseded == true
                || paths.contains(record.name) && !starting.contains(record.binding.node)
        }
        return Set(left.map(\.id))
    }

    /// The records of the path on the nodes where no service uses it any more, because they have all moved.
    ///
    /// It also asks the tasks, because a state from before 0.9.0 has no marks.
    public func outdatedCopies(of path: String) -> [StoredVolume] {
        let records = storedVolumes { $0.name == path && $0.folder?.use == .started }
        var left = Set(records.filter { $0.folder?.isSuperseded == true }.map(\.id))
        for (name, own) in Dictionary(grouping: records, by: \.service) {
            if let service = service(named: name) { left.formUnion(supersededFolders(of: service, among: own)) }
        }
        let used = Set(records.filter { !left.contains($0.id) }.map(\.binding.node))
        return used.isEmpty ? [] : records.filter { !used.contains($0.binding.node) }
    }
}

extension ServiceMode {
    var isOnEachNode: Bool {
        switch self {
        case .global, .globalJob: true
        case .replicated, .replicatedJob: false
        }
    }
}
