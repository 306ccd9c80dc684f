public import ClusterModel
public import ClusterState
import LoopCore

extension ClusterTables {
    /// The confined services that would stop if this worker became a manager: their volumes are on it, or no other
    /// worker can take their tasks. Sorted by name.
    public func servicesStranded(byPromoting node: Node) -> [Service] {
        // A drain has stopped the tasks already.
        guard node.spec.availability != .drain else { return [] }
        let others = nodes.sorted.filter { $0.id != node.id && $0.isAvailable }
        var stranded: [Service] = []
        services.forEachUnordered { service in
            let (spec, placement) = (service.spec, service.spec.task.placement)
            guard placement.avoidsManagers, node.satisfies(placement), spec.mode != .replicated(0),
                !spec.mode.isJob || spec.schedule != nil
            else { return }
            let hasVolumesHere =
                spec.task.container.mounts.contains { $0.folderName != nil }
                && (service.homes.values.contains(node.id) || service.volumeBindings.contains { $0.node == node.id })
            if hasVolumesHere && spec.mode != .global || !others.contains(where: { $0.satisfies(placement) }) {
                stranded.append(service)
            }
        }
        return stranded.sorted { $0.spec.name < $1.spec.name }
    }
}
