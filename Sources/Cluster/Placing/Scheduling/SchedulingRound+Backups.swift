import ClusterModel
import ClusterState
import Primitives

/// Places the tasks whose volumes come back from backups; see ``AwaitedData``.
extension SchedulingRound {
    /// Draws the task to a node that has the data. Once all of it is back, further replicas spread as usual.
    mutating func preferReturnedData(for task: ClusterTask) {
        guard task.nodeID == nil, !task.spec.container.mounts.isEmpty, tables.cluster?.awaited.volumes.isEmpty == false
        else { return }
        let preferred = data[task.id]?.preferredHome
        let holders = loads.indices.filter { index in
            let node = loads[index].node
            let entries = tables.awaitedVolumes(of: task, on: node)
            let (present, missing) = (entries.filter { node.hasOriginal($0.name) }, entries.filter { $0.nodes > 0 })
            guard !present.isEmpty, missing.allSatisfy(present.contains), obstacle(to: task, boundTo: index) == nil
            else { return false }
            return !missing.isEmpty || preferred == nil && loads[index].tasks(of: task.serviceID) == 0
        }.map { candidate(ServiceVersion(of: task), $0) }
        guard let best = holders.min(), !holders.contains(where: { $0.node == preferred }) else { return }
        data[task.id]?.claims[.restored] = best.node
    }

    /// Lets the task wait if the node would create an empty volume in place of awaited data.
    ///
    /// - Parameter bindings: these have data, or a user has chosen to do without it.
    mutating func awaitsBackup(_ task: ClusterTask, on index: Int, bindings: [VolumeBinding]) -> Bool {
        if task.spec.container.mounts.isEmpty { return false }
        let node = loads[index].node
        let missing = tables.awaitedVolumes(of: task, on: node).first { entry in
            entry.nodes > 0 && node.volumes.named(entry.name) == nil && !bindings.contains { $0.volume == entry.name }
        }
        guard let name = missing?.name else { return false }
        let isOnly =
            missing?.nodes == 1 && tables.holders(ofVolume: name).isEmpty
            && task.spec.placement.constraints.isEmpty
        let text =
            "its volume \(name) has not come back from its backup: \(Remedy.restoreVolume("\(isOnly ? "" : node.hostname + "/")\(name)"))"
            + " brings it back, and \(Remedy.createVolume(name)) on node "
            + "\(node.hostname) starts it empty"
        batch.explain(task, text, Cause(TaskCause.volumeMissing, subject: name), now: now)
        return true
    }
}
