import ClusterModel
import ClusterState

/// Checks that after the write of a service's only task has been stored, no task starts on an empty folder, also if the
/// service is scaled up.
struct CheckoutChecker {
    private struct Write {
        let node: NodeID
        var spec: ServiceSpec
        var specVersion: UInt64
        /// The tasks that existed by then, which may have been placed without knowledge of it.
        let earlierTasks: Set<TaskID>
    }

    private var writes: [ServiceID: Write] = [:]
    private var emptyStarts: Set<TaskID> = []
    private var index: UInt64 = 0

    mutating func onStartOnEmptyFolder(_ task: TaskID) { emptyStarts.insert(task) }

    /// - Parameter released: the paths that an operator has given up on any node.
    mutating func check(_ tables: ClusterTables, released: Set<String>, _ coverage: CoverageCounter) throws(Violation) {
        guard tables.index > index else { return }
        index = tables.index
        for service in tables.services.sorted {
            guard let path = service.spec.task.container.mounts.first?.boundPath, !released.contains(path) else {
                continue
            }
            let tasks = tables.tasks(of: service.id).sorted { $0.id < $1.id }
            followScaling(of: service)
            guard let write = writes[service.id], write.specVersion == service.meta.specVersion else {
                let active = tasks.filter { $0.desiredState <= .running }
                guard service.spec.mode == .replicated(1), active.count == 1, !active[0].status.writtenBinds.isEmpty,
                    let node = active[0].nodeID
                else {
                    continue
                }
                writes[service.id] = Write(
                    node: node, spec: service.spec, specVersion: service.meta.specVersion,
                    earlierTasks: Set(tasks.map(\.id)))
                continue
            }
            for task in tasks where !write.earlierTasks.contains(task.id) {
                coverage.note(.writtenFolderKept)
                guard emptyStarts.contains(task.id) else { continue }
                throw .safety("task \(task.id) has left its written folder \(path) on node \(write.node)")
            }
        }
    }

    /// Keeps a write through an update that only adds replicas, unless they may spread.
    private mutating func followScaling(of service: Service) {
        if service.isSpread { writes[service.id] = nil }
        guard var write = writes[service.id], service.meta.specVersion != write.specVersion,
            case .replicated(2...) = service.spec.mode, !service.spec.commonFolders.isEmpty
        else { return }
        write.spec.mode = service.spec.mode
        write.specVersion = service.meta.specVersion
        writes[service.id] = write.spec == service.spec ? write : nil
    }
}
