import ClusterModel
import ClusterState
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
    }

    /// The group that contains these volumes; nil if the node has none of them.
    func group(around names: [String]) -> VolumeGroup? {
        var volumes = own.intersection(names)
        if volumes.isEmpty { return nil }
        func users() -> [(task: ClusterTask, volumes: [String])] {
            tasks.filter { !volumes.isDisjoint(with: $0.volumes) }
        }
        while case let grown = volumes.union(users().filter { !$0.task.isOfJob }.flatMap(\.volumes)), grown != volumes {
            volumes = grown
        }
        let all = users().map(\.task)
        return VolumeGroup(
            volumes: volumes.sorted(), tasks: all.filter { !$0.isOfJob },
            job: all.first { $0.isOfJob && !$0.status.state.isTerminal })
    }
}
