import Synchronization
package import WorkerNode

/// Gives access to the node's tasks and plain containers, for example to find out which images are in use. After the
/// node has left a cluster, it still holds the tasks of that cluster.
package final class RunningTasks: Sendable {
    private let tasks = Mutex<ContainerTasks?>(nil)
    private let plainContainers = Mutex<PlainContainers?>(nil)

    package init() {}

    package var plain: PlainContainers? { plainContainers.withLock { $0 } }
    package func set(_ new: PlainContainers) { plainContainers.withLock { $0 = new } }
    package var current: ContainerTasks? { tasks.withLock { $0 } }
    package func set(_ new: ContainerTasks) { tasks.withLock { $0 = new } }

    /// The containers of tasks, running or exited.
    package var containers: [TaskContainer] {
        guard let tasks = current else { return [] }
        return tasks.recordsOfContainers.map { TaskContainer(id: $0.id, record: $0.record, tasks: tasks) }
    }

    /// - Parameter id: 64 hexadecimal digits.
    package func container(_ id: String) -> TaskContainer? {
        guard let tasks = current, let record = tasks.record(ofContainer: id) else { return nil }
        return TaskContainer(id: id, record: record, tasks: tasks)
    }
}
