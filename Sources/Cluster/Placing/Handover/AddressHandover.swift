public import ClusterModel
public import ClusterState
import LoopCore
public import Primitives

/// Successors that cannot be prepared while their predecessors run, because they need their addresses. Updates, drains,
/// rebalances and volume moves stop such a predecessor as soon as the successor has a node to go to.
extension ClusterTables {
    /// Whether a prepared task is as ready to start as it can get while its predecessors run.
    public func canTakeOver(_ task: ClusterTask, from former: [ClusterTask], now: Timestamp) -> Bool {
        task.status.state == .ready || awaitsAddress(task, of: former) && lackOfRoom(for: task, now: now) == nil
    }

    /// Whether the allocator has found no address for a prepared task, and its predecessors hold one in each of its
    /// networks: the service's static address, or a network's last free one.
    public func awaitsAddress(_ task: ClusterTask, of former: [ClusterTask]) -> Bool {
        guard task.awaitsPredecessor, task.status.state == .new, !task.status.error.isEmpty,
            services[task.serviceID]?.hasChosenPorts == true
        else { return false }
        let wanted = task.spec.networks.map(\.network).filter { PredefinedNetwork($0) == nil }
        let left = Set(former.flatMap { $0.networks.map(\.network) })
        return !left.isEmpty && wanted.allSatisfy { left.contains($0) && networks[$0]?.isRemoved == false }
    }

    /// The allocator's message for a task that got no address. If the task's static address is in use only because the
    /// predecessor runs on for lack of room, the message names that lack.
    public func explanation(of failure: Failure, for task: ClusterTask, now: Timestamp) -> String {
        let own = task.spec.networks.compactMap(\.address)
        guard failure.code == .alreadyExists, task.awaitsPredecessor,
            tasks(in: TaskSlot(of: task)).contains(where: { other in
                other.isInPlace && other.networks.contains { own.contains($0.address) }
            }), let lack = lackOfRoom(for: task, now: now)
        else { return failure.message }
        return lack + "; the old task runs on"
    }

    /// Why the scheduler would not place the task once it has its addresses; nil if it would.
    private func lackOfRoom(for task: ClusterTask, now: Timestamp) -> String? {
        var task = task
        // A task gets its ports together with its addresses.
        if let service = services[task.serviceID], task.serviceVersion == service.taskVersion {
            task.ports = service.taskPorts
        }
        let sample = (task.nodeID ?? home(of: withoutOpenPorts(task))).map { [$0] } ?? sampleOfNodes(for: Demand(task))
        if SchedulingRound(self, LoadTable(of: sample, self), for: [task], now: now).lackOfRoom(for: task) == nil {
            return nil
        }
        return SchedulingRound(self, for: [task], now: now).lackOfRoom(for: task)
    }
}
