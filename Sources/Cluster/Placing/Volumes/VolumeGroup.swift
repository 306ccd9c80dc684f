public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

/// Volumes of one node that can only be copied together, with the tasks that connect them.
struct VolumeGroup {
    /// Sorted.
    var volumes: [String]
    /// The active tasks of the slots that use the volumes, except for those of jobs; or stand-ins for sleeping ones.
    var tasks: [ClusterTask]
    /// A job's task that uses the volumes now. Jobs do not follow their volumes, so a move waits for its end.
    var job: ClusterTask?

    var slots: [VolumeTransfer.Slot] { Set(tasks.map(VolumeTransfer.Slot.init)).sorted() }

    /// The newest task of each slot. If an update has added a successor, that one would run on another node.
    var newestTasks: [ClusterTask] {
        let newest = Dictionary(tasks.map { (VolumeTransfer.Slot(of: $0), $0) }) { a, b in
            (a.serviceVersion, a.meta.createdAt) < (b.serviceVersion, b.meta.createdAt) ? b : a
        }
        var seen: Set<VolumeTransfer.Slot> = []
        return tasks.map(VolumeTransfer.Slot.init).compactMap { seen.insert($0).inserted ? newest[$0] : nil }
    }

    /// Why the volumes cannot leave their node; nil if they can.
    var obstacle: String? {
        if let task = tasks.first(where: { $0.slot == 0 }) {
            return "the global service \(task.serviceName) uses it, whose tasks belong to their nodes"
        }
        guard volumes.count > ModelLimits.volumesPerTransfer else { return nil }
        return "\(volumes.count) volumes would have to go together, and the limit is \(ModelLimits.volumesPerTransfer)"
    }
}

/// The tasks that run on a node or wait for it, with the node's volumes that each uses.
struct Residents {
    private(set) var tasks: [(task: ClusterTask, volumes: [String])] = []
    private let own: Set<String>
    /// The volumes of each slot that has no task here, by its bindings. Its next task needs them on one node.
    private var idle: [[String]] = []
    /// The tasks of each shared network namespace, with the volumes of them all. They change nodes together.
    private var joined: [(tasks: [ClusterTask], volumes: [String])] = []

    init(of node: Node, _ tables: ClusterTables) {
        let own = Set(tables.ownVolumes(of: node).filter { $0.copy == nil }.map(\.name))
        self.own = own
        if own.isEmpty { return }
        var users: [ClusterTask] = []
        for slot in Set(tables.tasks(on: node.id).map(TaskSlot.init)).sorted() {
            let active = tables.tasks(in: slot).filter(\.isActive).sorted { $0.id < $1.id }
            guard tables.services[slot.service] != nil,
                active.contains(where: { $0.nodeID == node.id })
                    || active.allSatisfy(\.isUnassigned) && tables.lastContainer(in: slot)?.nodeID == node.id
            else { continue }
            users += active
        }
        for task in users + tables.sleepers(on: node) {
            let names = tables.volumeNames(of: task, on: node).filter(own.contains)
            if isMutant("VOLUMES_COPIED_APART") {
                tasks += names.map { (task, [$0]) }
            } else if !names.isEmpty {
                tasks.append((task, names))
            }
        }
        if tables.hasSidecars {
            let namespaces = Dictionary(grouping: users.filter { !$0.isOfJob }, by: tables.networkSlot)
            for (_, members) in namespaces.sorted(by: { $0.key < $1.key }) {
                joined.append((members, tasks.filter { members.contains($0.task) }.flatMap(\.volumes)))
            }
            joined.removeAll { $0.tasks.allSatisfy { $0.spec.networkOwner == nil } }
        }
        let present = Set(tasks.map { VolumeTransfer.Slot(of: $0.task) })
        tables.services.forEachUnordered { service in
            guard service.volumeBindings.count > 1, service.spec.localVolumeTie == .firm else { return }
            let bound = service.volumeBindings.filter {
                $0.node == node.id && own.contains($0.volume)
                    && !present.contains(.init(service: service.id, number: $0.slot))
            }
            idle += Dictionary(grouping: bound, by: \.slot).values.map { $0.map(\.volume) }
        }
    }

    /// The group that contains these volumes; nil if the node has none of them.
    func group(around names: [String]) -> VolumeGroup? {
        var volumes = own.intersection(names)
        if volumes.isEmpty { return nil }
        let ties = tasks.filter { !$0.task.isOfJob }.map(\.volumes) + idle + joined.map(\.volumes)
        while let tie = ties.first(where: { !volumes.isDisjoint(with: $0) && !volumes.isSuperset(of: $0) }) {
            volumes.formUnion(tie)
        }
        let users = tasks.filter { !volumes.isDisjoint(with: $0.volumes) }.map(\.task)
        let companions = joined.filter { !volumes.isDisjoint(with: $0.volumes) }.flatMap(\.tasks)
        let all = users + companions.filter { !users.contains($0) }
        return VolumeGroup(
            volumes: volumes.sorted(), tasks: all.filter { !$0.isOfJob },
            job: all.first { $0.isOfJob && !$0.status.state.isTerminal })
    }
}

extension ClusterTables {
    /// The task of a job or command whose end is all that a move waits for; nil if there is none, or also a fault.
    public func job(delaying move: VolumeTransfer) -> ClusterTask? {
        guard move.phase == .copying, let source = nodes[move.source], source.status.state == .ready,
            nodes[move.target]?.status.state == .ready, source.fault(of: move) == nil
        else { return nil }
        return Residents(of: source, self).group(around: move.volumes)?.job
    }
}
