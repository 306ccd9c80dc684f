import ClusterModel
import Primitives

/// A volume or created bind that a task of a service would mount.
struct MountedData: Sendable {
    private static let searchedSlots: UInt64 = 1000

    let task: ClusterTask
    let place: NodeNames
    /// The mount's source, which may have placeholders.
    let pattern: String
    let name: String
    /// 0 if the name depends on the node.
    let slot: UInt64
    let target: String
    /// The repository in the mount's labels.
    let repository: String?

    func name(on other: NodeNames) -> String { task.expanded(pattern, on: other) }

    /// Says how tasks that have started empty get the backup of the given name.
    ///
    /// - Parameter moment: an id or a time. Without it, the restore would take a later backup of the empty volume.
    func remedy(from saved: String, at moment: String) -> String {
        let command =
            saved == name
            ? Remedy.restoreVolumeAt(saved, moment) : Remedy.restoreVolumeAs("\(place.hostname)/\(saved)", name)
        return "stop its tasks and run \(command) to continue with the backup"
    }

    /// The data of all slots; that of the first one for a job. A name that depends on the node is listed for each one.
    static func all(of spec: ServiceSpec, on nodes: [Node]) -> [MountedData] {
        let isGlobal = spec.mode.kind == .global || spec.mode.kind == .globalJob
        var slots: ClosedRange<UInt64> = isGlobal ? 0...0 : 1...1
        if case .replicated(let replicas) = spec.mode { slots = 1...max(1, min(replicas, searchedSlots)) }
        let (template, labels) = (spec.taskWithLabels.value, spec.backupLabels)
        return template.container.mounts.flatMap { mount -> [MountedData] in
            let path = spec.createdBindTargets.contains(mount.target.plainPath) ? mount.boundPath : nil
            guard let pattern = mount.folderName ?? path else { return [] }
            let repository = labels[pattern]?[BackupPolicy.Label.repository.rawValue].map(BackupRepository.name(of:))
            func data(_ slot: UInt64, on node: Node?) -> MountedData {
                let task = ClusterTask(
                    id: TaskID(value: 0), serviceID: ServiceID(value: 0), slot: slot, name: "", serviceName: spec.name,
                    serviceVersion: 0, spec: template)
                let place = NodeNames(node?.id ?? NodeID(value: 0), node?.description)
                return MountedData(
                    task: task, place: place, pattern: pattern, name: task.expanded(pattern, on: place),
                    slot: node == nil ? max(1, slot) : 0, target: mount.target, repository: repository)
            }
            let isOfNode = pattern.contains(".Node.") || isGlobal && pattern.contains(".Task.Slot")
            return isOfNode ? nodes.map { data(slots.lowerBound, on: $0) } : slots.map { data($0, on: nil) }
        }
    }
}
