import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// Places a ``Sidecar``'s task with a task of its owner, and that one where its sidecars can run too.
///
/// For the owner this is a preference, so that one sidecar that fits nowhere does not take the network from the others.
extension SchedulingRound {
    mutating func placeSidecar(_ task: ClusterTask) {
        guard let owner = ownerTask(for: task), let index = loads.position(of: owner.nodeID) else { return }
        if !task.isOfJob, mayMove(owner, from: index) {
            guard surveyPaths(of: [task]) else { return }
            if !suits(task, index) {
                let successor = tables.withCurrentPlacement(owner).unplaced
                findData(of: [successor])
                let sidecars = sidecars(of: successor)
                guard surveyPaths(of: sidecars.map(\.unplaced) + [successor]) else { return }
                if let other = trialPlace(of: successor), other != index, sidecars.allSatisfy({ suits($0, other) }) {
                    return batch.add(.update(owner.desiring(.shutdown)))
                }
            }
        }
        joined = owner
        placeAll([task])
        joined = nil
    }

    /// The obstacle on all nodes but that of the task that is being joined.
    func lackOfOwner(_ index: Int) -> PlacementObstacle? {
        guard let joined, joined.nodeID != loads[index].id else { return nil }
        return .lacksCompany("\(joined.serviceName).\(joined.slotName)")
    }

    /// A message suffix for a sidecar's task that finds no node.
    var noteOnOwner: String {
        guard let joined, let node = joined.nodeID.flatMap({ tables.nodes[$0] }) else { return "" }
        return
            "; it uses the network of \(joined.serviceName) on node \(node.hostname), and needs its files and room there"
    }

    mutating func awaitsPathsOfSidecars(_ task: ClusterTask) -> Bool {
        guard tables.hasSidecars, task.nodeID == nil, data[task.id]?.home == nil else { return false }
        let sidecars = sidecars(of: task).map(\.unplaced)
        return !sidecars.isEmpty && !surveyPaths(of: sidecars + [task])
    }

    /// Assigns an owner's task to the node that suits the most of its sidecars. Returns false if they do not decide.
    mutating func placeWithSidecars(_ task: ClusterTask) -> Bool {
        let sidecars = sidecars(of: task)
        if sidecars.isEmpty { return false }
        let open = loads.indices.filter { isOpen(loads[$0].id, to: task) && suits(task, $0) }
        let misfits = open.map { index in sidecars.count { !suits($0, index) } }
        guard let fewest = misfits.min(), fewest != misfits.max(),
            let best = zip(open, misfits).filter({ $0.1 == fewest }).map({ candidate(ServiceVersion(of: task), $0.0) })
                .min()
        else { return false }
        assign(task, to: best.index)
        return true
    }

    /// The task to join; nil after recording why there is none.
    private mutating func ownerTask(for task: ClusterTask) -> ClusterTask? {
        guard let name = task.spec.networkOwner, let own = tables.services[task.serviceID] else { return nil }
        var text = "it uses the network of \(name), which "
        if let service = tables.networkOwner(of: task) {
            let slot = pairs(ofSidecar: own.id, with: service.id)[TaskSlot(of: task)]
            if let owner = slot.flatMap(tables.joinableTask) {
                if owner.spec.isConfined || !task.spec.isConfined { return owner }
                text += "is not confined: \(Remedy.restartService(name)) confines it if its policy allows it"
            } else {
                text += slot == nil ? "has no replica for it: give both the same number" : "has no task on a node"
            }
        } else {
            text = tables.service(named: name)?.spec.refusal(ofSidecar: own.spec) ?? text + "does not exist"
        }
        batch.explain(task, text, now: now)
        return nil
    }

    private mutating func pairs(ofSidecar sidecar: ServiceID, with owner: ServiceID) -> [TaskSlot: TaskSlot] {
        let found = sidecarPairs[[sidecar, owner]] ?? tables.pairs(ofSidecar: sidecar, with: owner)
        sidecarPairs[[sidecar, owner]] = found
        return found
    }

    /// The newest task of each sidecar in the slot of an owner's task. Their homes are known afterwards.
    private mutating func sidecars(of task: ClusterTask) -> [ClusterTask] {
        guard tables.hasSidecars, let service = tables.services[task.serviceID] else { return [] }
        var found: [ClusterTask] = []
        for sidecar in tables.sidecars(of: service.spec) where !sidecar.spec.mode.isJob {
            let slots = pairs(ofSidecar: sidecar.id, with: service.id).filter { $0.value == TaskSlot(of: task) }.keys
            // During an update, the restart of an outdated task must not draw the owner back.
            let newest = slots.flatMap { tables.tasks(in: $0) }.filter(\.isActive).max {
                ($0.serviceVersion, $0.meta.createdAt, $0.id) < ($1.serviceVersion, $1.meta.createdAt, $1.id)
            }
            if let newest { found.append(tables.withCurrentPlacement(newest)) }
        }
        findData(of: found.map(\.unplaced))
        return found
    }

    /// Whether the task runs on the node, or could run there with its data.
    private func suits(_ task: ClusterTask, _ index: Int) -> Bool {
        let node = loads[index].id
        if task.nodeID == node, !task.status.state.isTerminal { return true }
        let suitable = folders.suitable[task.id]
        let preferred = (data[task.id]?.preferredHome).flatMap {
            isOpen($0, to: task) && suitable?.contains($0) != false ? $0 : nil
        }
        let home = data[task.id]?.home ?? preferred ?? tables.placeOfComingVolumes(of: task, comingVolumes)
        if home ?? node != node || suitable?.contains(node) == false { return false }
        return obstacle(to: task, index).map { isHeldByPredecessor(index, of: task, $0) } ?? true
    }

    /// Whether nothing else is about to replace an owner's task.
    private func mayMove(_ owner: ClusterTask, from index: Int) -> Bool {
        owner.slot > 0 && owner.isInPlace && loads[index].node.isAvailable && tables.transfer(moving: owner) == nil
            && tables.tasks(in: TaskSlot(of: owner)).count(where: \.isActive) == 1
    }

    /// The node that the task would get.
    private func trialPlace(of task: ClusterTask) -> Int? {
        var trial = self
        trial.batch = ChangeBatch()
        trial.companies[task.serviceID] = tables.services[task.serviceID].map {
            Company(of: $0, loners: tables.loners, tables)
        }
        for case .update(.task(let placed), _) in trial.run([task]).transactions(at: now).flatMap(\.changes) {
            return loads.position(of: placed.nodeID)
        }
        return nil
    }
}

extension ClusterTask {
    /// A stand-in for the task's successor. It is never written.
    fileprivate var unplaced: ClusterTask {
        if isUnassigned { return self }
        var copy = self
        copy.change { ($0.nodeID, $0.preferredNode, $0.status) = (nil, nil, TaskStatus(state: .pending)) }
        return copy
    }
}
