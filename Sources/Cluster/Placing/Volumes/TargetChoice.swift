import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Finds nodes that can take a group's volumes and tasks.
struct TargetChoice {
    private let tables: ClusterTables
    private let now: Timestamp
    /// Created on demand, because it counts the tasks of all nodes.
    private var round: SchedulingRound?

    init(_ tables: ClusterTables, now: Timestamp) {
        self.tables = tables
        self.now = now
    }

    private mutating func scheduling() -> SchedulingRound {
        if let round { return round }
        var tied: [ClusterTask] = []
        // The round needs one task of each service whose affinities it is to know.
        tables.services.forEachUnordered { service in
            if service.spec.localVolumeTie != .none, let task = tables.activeTasks(of: service.id).first {
                tied.append(tables.withCurrentPlacement(task))
            }
        }
        let fresh = SchedulingRound(tables, for: tied, now: now)
        round = fresh
        return fresh
    }

    /// Why the group's tasks cannot run on the target with their volumes; nil if they can.
    mutating func obstacle(to group: VolumeGroup, from source: Node, on target: Node) -> String? {
        guard target.isAvailable else {
            return
                "node \(target.hostname) \(PlacementObstacle.unavailable(target.status.state, target.spec.availability))"
        }
        var round = scheduling()
        for task in group.newestTasks.map(tables.withCurrentPlacement) {
            if let name = task.nodeSpecificVolume(between: source, and: target) {
                return "the volume \(name) of \(task.serviceName) has another name on each node"
            }
            if let refusal = round.explanation(
                of: Demand(tables.withoutOpenPorts(task)), of: task.serviceID, on: target.id)
            {
                return "a task of \(task.serviceName) cannot run on node \(target.hostname): \(refusal)"
            }
            round.expect(task, on: target.id)
        }
        return nil
    }

    /// The node that the scheduler would choose for the group's tasks. Among equally healthy nodes, one that holds an
    /// earlier copy comes first, and one that has to keep former data of these services aside comes last.
    /// Other volumes of the names exclude a node.
    ///
    /// - Parameters:
    ///   - excluded: nodes that are not considered.
    ///   - isForStandby: prefer workers, which go on granting the source's lease when managers are lost.
    ///   - acceptsFailing: take a node on which the task fails for now, if no other is as healthy. A copy there still
    ///     keeps the data.
    mutating func best(
        for group: VolumeGroup, from source: Node, without excluded: Set<NodeID>, isForStandby: Bool = false,
        acceptsFailing: Bool = false
    ) -> NodeID? {
        guard let first = group.newestTasks.first.map(tables.withCurrentPlacement) else { return nil }
        var ranked: [(node: Node, rank: (Handicap, Int, Vacancy, Fitness, Candidate))] = []
        for candidate in scheduling().fittingNodes(for: first) where acceptsFailing || !candidate.isFailing {
            guard candidate.node != source.id, !excluded.contains(candidate.node),
                let node = tables.nodes[candidate.node], node.isHeard,
                let vacancy = vacancy(for: group, from: source, on: node)
            else { continue }
            let fitness = isForStandby ? fitness(of: node, candidate, source) : .good
            ranked.append(
                (node, (handicap(of: node, for: group), candidate.isFailing ? 1 : 0, vacancy, fitness, candidate)))
        }
        for (node, _) in ranked.sorted(by: {
            isMutant("FULL_DISK_CHOSEN") ? $0.node.id < $1.node.id : $0.rank < $1.rank
        })
        where obstacle(to: group, from: source, on: node) == nil {
            // Count the tasks there, so that the next group goes elsewhere.
            for task in group.tasks { round?.expect(task, on: node.id) }
            return node.id
        }
        return nil
    }

    /// Whether a healthier node than `target` could take the group.
    func hasHealthier(than target: Node, for group: VolumeGroup, from source: Node, without excluded: Set<NodeID>)
        -> Bool
    {
        let own = handicap(of: target, for: group)
        if own == .healthy { return false }
        var trial = self
        let other = trial.best(for: group, from: source, without: excluded).flatMap { tables.nodes[$0] }
        return other.map { handicap(of: $0, for: group) < own } ?? false
    }

    func handicap(of node: Node, for group: VolumeGroup) -> Handicap {
        if isMutant("FULL_DISK_CHOSEN") { return .healthy }
        return tables.handicap(
            of: node, usingOverlay: group.tasks.contains { tables.usesOverlay($0.spec, ports: $0.ports) })
    }

    private enum Fitness: Comparable { case good, fair, poor }

    /// How well a node suits a standby copy. If its loss also loses the majority, nobody renews the source's lease.
    private func fitness(of node: Node, _ candidate: Candidate, _ source: Node) -> Fitness {
        if node.renewsWithoutManagers(for: source) { return candidate.serviceTasks > 0 ? .fair : .good }
        return tables.isNeededForMajority(node) ? .poor : .fair
    }

    private enum Vacancy: Comparable { case hasBase, free, hasLeftover }

    /// Nil if a volume or copy on the node is in the way.
    private func vacancy(for group: VolumeGroup, from source: Node, on node: Node) -> Vacancy? {
        var found: [Vacancy] = []
        for volume in group.volumes.compactMap(node.volumes.named) {
            let original = source.volumes.named(volume.name)
            if let copy = volume.copy {
                guard let former = tables.transfers.first(where: { $0.id == copy.transfer }), former.phase == .cancelled
                else { return nil }
                if !former.keepsCopy { continue }
                guard original?.continues(volume) == true, tables.retention(after: former, on: node) != .keepAside
                else { return nil }
                found.append(.hasBase)
            } else {
                let isNewer = original.map { volume.continues($0) && !$0.continues(volume) } ?? false
                guard !isNewer, isLeftover(volume, of: group, on: node) else { return nil }
                found.append(.hasLeftover)
            }
        }
        return found.max() ?? .free
    }

    /// Whether one of the group's slots, or a replica that was scaled away, was the last to use the volume, and no task
    /// or transfer needs it any more. Other slots of a sticky service return to their volumes.
    private func isLeftover(_ volume: NodeVolume, of group: VolumeGroup, on node: Node) -> Bool {
        let isOfGroup = group.tasks.contains { task in
            "\(task.serviceName).\(task.slot)" == volume.usedBy
                || volume.isOf(service: task.serviceName) && tables.services[task.serviceID]?.spec.isSticky == false
        }
        return !volume.isMounted && isOfGroup
            && !tables.transfers.contains {
                $0.phase != .cancelled && $0.source == node.id && $0.volumes.contains(volume.name)
            }
            && !Residents(of: node, tables).tasks.contains { $0.volumes.contains(volume.name) }
    }
}

extension ClusterTables {
    /// The task with the placement of its successor. An update leaves a task as it is if its node still fits.
    func withCurrentPlacement(_ task: ClusterTask) -> ClusterTask {
        guard let placement = services[task.serviceID]?.spec.task.placement, placement != task.spec.placement,
            let node = task.nodeID, nodes[node]?.satisfies(placement) == true
        else { return task }
        var next = task
        next.spec.placement = placement
        return next
    }
}

extension ClusterTask {
    /// A volume's name as the spec has it, if its placeholders give the next task on the other node another volume.
    fileprivate func nodeSpecificVolume(between source: Node, and target: Node) -> String? {
        var next = self
        next.change { ($0.id, $0.name) = (TaskID(value: 0), "") }
        let (here, there) = (NodeNames(source.id, source.description), NodeNames(target.id, target.description))
        return spec.container.mounts.compactMap(\.folderName).first {
            expanded($0, on: here) != next.expanded($0, on: there)
        }
    }
}
