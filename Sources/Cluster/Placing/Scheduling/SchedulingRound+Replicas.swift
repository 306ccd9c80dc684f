import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Keeps the replicas that mount the same local volumes or written folders on one node; see ``CommonPlace``.
extension SchedulingRound {
    /// Records a spread service, because the placement of its tasks may bring them together for a while.
    mutating func findCommonPlace(of id: ServiceID) -> CommonPlace {
        if let known = commonPlaces[id] { return known }
        guard var service = tables.services[id] else { return .free }
        let place = tables.commonPlace(of: service)
        commonPlaces[id] = place
        if place == .spread, !service.isSpread, tables.isUpgraded {
            service.isSpread = true
            batch.add(.update(.service(service), bySpec: false))
        }
        return place
    }

    /// The node of the service's tasks, including those of this round, unless they have to leave it.
    func nodeOfReplicas(beside task: ClusterTask) -> NodeID? {
        guard let service = tables.services[task.serviceID] else { return nil }
        return tables.fittingNodesOfReplicas(of: service).first(where: \.isInService)?.id ?? newPlaces[service.id]
    }

    /// Whether the task decides on which node the replicas share their folders.
    mutating func isFirstReplica(_ task: ClusterTask) -> Bool {
        findCommonPlace(of: task.serviceID).isOfFolders && nodeOfReplicas(beside: task) == nil
    }

    /// Lets a new replica wait while the volumes change nodes: the source must not get another writer.
    mutating func awaitsMove(_ task: ClusterTask) -> Bool {
        guard case .node(let home) = commonPlaces[task.serviceID], data[task.id]?.home == home,
            let move = tables.transfers.first(where: { move in
                move.phase == .switching && move.source == home && move.slots.contains { $0.service == task.serviceID }
            }), let target = tables.nodes[move.target]
        else { return false }
        batch.explain(task, "its volumes are moving to node \(target.hostname)", now: now)
        return true
    }

    /// Ties a replica to the node on which its volumes are about to be created. The first replica prefers a node with
    /// room for all.
    mutating func joinFirstReplica(_ task: ClusterTask) {
        guard let service = tables.services[task.serviceID], case .replicated(let replicas) = service.spec.mode
        else { return }
        if let node = newPlaces[service.id] ?? placeOfFirstUser(sharingWith: task, of: service) {
            data[task.id]?.claims[.common] = node
            return
        }
        let factor = Int64(min(replicas, OrchestrationLimits.replicasPerService))
        let own = task.spec.reservations
        guard own.nanoCPUs > 0 || own.memoryBytes > 0, max(own.nanoCPUs, own.memoryBytes) <= .max / factor else {
            return
        }
        var all = task
        all.spec.reservations.nanoCPUs *= factor
        all.spec.reservations.memoryBytes *= factor
        let best = fittingNodes(for: all).min()
        data[task.id]?.claims[.roomy] = best?.node
    }

    /// The node of a task that mounts one of the common volumes, unless the task has yet to start and the node keeps
    /// failing this version. The service's own tasks come first.
    private func placeOfFirstUser(sharingWith task: ClusterTask, of service: Service) -> NodeID? {
        let names = service.spec.commonVolumes.compactMap(\.folderName)
        let plainNames = names.filter { !$0.contains("{{") }
        func places(of other: Service, mounting names: [String]) -> [NodeID] {
            tables.activeTasks(of: other.id).compactMap { user in
                guard !user.status.state.isTerminal, user.mounts(anyOf: names),
                    let index = loads.position(of: user.nodeID)
                else { return nil }
                let isFailing = candidate(ServiceVersion(of: task), index).isFailing
                return user.status.state < .running && isFailing ? nil : user.nodeID
            }
        }
        if let own = places(of: service, mounting: names).min() { return own }
        let others = tables.services.sorted.filter { other in
            other.spec.mode.kind == .replicated
                && other.spec.task.container.mounts.contains { $0.folderName.map(plainNames.contains) == true }
        }
        let coming =
            others.flatMap { places(of: $0, mounting: plainNames) } + plainNames.compactMap { comingVolumes[$0] }
        return coming.first { tables.nodes[$0]?.satisfies(task.spec.placement) == true }
    }
}
