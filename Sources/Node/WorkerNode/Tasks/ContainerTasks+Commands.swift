import AgentCore
public import ClusterModel
public import ContainerRuntime
import LinuxSystem
import Primitives
import Synchronization

/// Holds the start of a command's container until its client has attached, so that no output is lost, and nothing runs
/// for a client that has gone. See ``CommandLease``.
extension ContainerTasks {
    func awaitClient(of task: ClusterTask) async throws {
        let id = task.id
        awaitingClient.withLock { _ = $0.insert(id) }
        defer { release(task) }
        let deadline = Clock.now + WorkerLimits.commandAttachTimeout
        while awaitingClient.withLock({ $0.contains(id) }) {
            guard let record = records[id], record.task.desiredState == .running, !record.isForgotten,
                Clock.now < deadline
            else { throw Failure(.failedPrecondition, "its client has not attached to it") }
            try await Clock.sleep(for: WorkerLimits.commandPollInterval)
        }
    }

    /// Waits until a starting command is held, because the start may replace its container. Nil for other tasks, and
    /// once the start is over.
    public func heldContainer(of task: ClusterTask) async throws -> Container? {
        let id = task.id
        let deadline = Clock.now + WorkerLimits.commandAttachTimeout
        while let record = records[id], record.task.isOfCommand, [.prepared, .starting].contains(record.phase),
            Clock.now < deadline
        {
            if awaitingClient.withLock({ $0.contains(id) }) { return container(of: id) }
            try await Clock.sleep(for: WorkerLimits.commandPollInterval)
        }
        return nil
    }

    /// Lets a held command start.
    public func release(_ task: ClusterTask) { awaitingClient.withLock { _ = $0.remove(task.id) } }
}
