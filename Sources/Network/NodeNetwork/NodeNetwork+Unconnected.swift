import ClusterModel
import LinuxSystem
import Primitives

/// Plain containers that run without a network, but may be connected to one later.
extension NodeNetwork {
    /// Call instead of ``attach(_:containerPID:)``. Nothing is set up for the container until ``change(_:)``.
    ///
    /// - Parameter pid: a process in its network namespace.
    public func keepUnconnected(_ container: LocalContainer, containerPID pid: Int32) throws {
        let local = LocalTask(task: container.task, place: .plain(container))
        unconnected[container.task.id] = SharedDescriptor(try openNamespace(pid, local))
    }

    /// Connects a running container to its first network.
    func connect(_ container: LocalContainer) async throws {
        let id = container.task.id
        guard let namespace = unconnected[id] else {
            throw Failure(.failedPrecondition, "container \(container.task.name) is not attached to its networks")
        }
        let local = LocalTask(task: container.task, place: .plain(container))
        try await waitUntilRestored(container.task)
        try await wait(for: clusterNetworks(of: local), of: local)
        try checkRuns(local, in: namespace)
        try await attach(local, namespace)
        do { try checkRuns(local, in: namespace) } catch {
            // If the container has restarted in the meantime, leave its new interfaces alone.
            if namespaces[id] == nil || namespaces[id] === namespace { try await withdraw(id) }
            throw error
        }
    }

    private func checkRuns(_ local: LocalTask, in namespace: SharedDescriptor) throws(Failure) {
        if unconnected[local.task.id] !== namespace {
            throw Failure(.failedPrecondition, "\(local.title) has ended meanwhile")
        }
    }
}
