import ClusterModel
import Logging
import WorkerNode

/// The node's agent with its restored containers, which run whether or not the node participates in the cluster.
struct LocalAgent: Sendable {
    let record: MembershipRecord
    let worker: Worker
    let tasks: ContainerTasks

    /// - Parameter managers: addresses to try before those in the membership.
    /// - Throws: ``Failure``, after releasing all resources.
    static func pickUp(
        _ membership: NodeMembership, calling managers: [String], folder: StateFolder, tasks: ContainerTasks,
        log: Logger
    ) async throws -> LocalAgent {
        let record = MembershipRecord(membership, folder: folder)
        let managers = managers + membership.managers + (membership.raftID == 0 ? [] : [membership.advertiseAddress])
        let worker = Worker(runtime: tasks, stateFolder: folder.path, managers: managers, log: log) { known in
            do {
                try record.update { $0.managers = known }
            } catch { log.warning("cannot keep the list of managers: \(error)") }
        }
        let agent = LocalAgent(record: record, worker: worker, tasks: tasks)
        do {
            try await worker.restore()
        } catch {
            await agent.stop()
            throw error
        }
        return agent
    }

    /// Releases all resources. The containers keep running.
    func stop() async {
        await worker.stop()
        await tasks.stop()
    }
}
