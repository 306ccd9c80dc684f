import ClusterModel
import ClusterState

/// Checks that a service's only task never starts on an empty folder after its write to another has been stored.
struct CheckoutChecker {
    private struct Write {
        let node: NodeID
        let specVersion: UInt64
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
        for service in tables.services.sorted where service.spec.mode == .replicated(1) {
            guard let path = service.spec.task.container.mounts.first?.boundPath, !released.contains(path) else {
                continue
            }
            let tasks = tables.tasks(of: service.id).sorted { $0.id < $1.id }
            guard let write = writes[service.id], write.specVersion == service.meta.specVersion else {
                let active = tasks.filter { $0.desiredState <= .running }
                guard active.count == 1, !active[0].status.writtenBinds.isEmpty, let node = active[0].nodeID else {
                    continue
                }
                writes[service.id] = Write(
                    node: node, specVersion: service.meta.specVersion, earlierTasks: Set(tasks.map(\.id)))
                continue
            }
            for task in tasks where !write.earlierTasks.contains(task.id) {
                coverage.note(.writtenFolderKept)
                guard emptyStarts.contains(task.id) else { continue }
                throw .safety("task \(task.id) has left its written folder \(path) on node \(write.node)")
            }
        }
    }
}
