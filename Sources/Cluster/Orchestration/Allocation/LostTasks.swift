import ClusterModel
import ClusterState
import LoopCore

extension AllocationLoop {
    /// Takes a service's static address away from its tasks on down nodes, so that the replacement gets it immediately.
    /// Dynamic addresses are kept, since the node may come back.
    ///
    /// - Returns: whether there were such tasks; their addresses are free in the next run.
    func takeFromLostTasks(
        _ wanted: [NetworkAttachmentSpec], of service: Service, _ tables: ClusterTables, _ batch: inout ChangeBatch
    ) -> Bool {
        let own = wanted.filter { $0.address != nil }
        if own.isEmpty { return false }
        var isAny = false
        for var task in tables.tasks(of: service.id) where !task.isActive && !task.status.state.isTerminal {
            guard let node = task.nodeID.flatMap({ tables.nodes[$0] }), node.status.state == .down else { continue }
            let former = task.networks
            task.networks.removeAll { place in
                own.contains { $0.network == place.network && $0.address == place.address }
            }
            guard task.networks != former else { continue }
            batch.add(.update(task))
            isAny = true
        }
        return isAny
    }
}
