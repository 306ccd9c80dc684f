import ClusterModel
import ClusterState
import LoopCore
import Placing
import Primitives

/// Keeps a replica from starting, for a limited time, while a service in its `depends_on` returns from a machine's
/// shutdown or loss, or from the stop of its stack. The task is prepared meanwhile, and uses up no restarts.
extension ClusterTables {
    /// - Parameter slot: the tasks of the new task's slot.
    func awaitsDependency(_ task: ClusterTask, in slot: [ClusterTask], now: Timestamp) -> Bool {
        guard let service = services[task.serviceID], !service.spec.dependencyKeys.isEmpty else { return false }
        if awaitsStart(of: service, now: now) { return true }
        guard let last = lastRun(in: slot), last.hasFailed || wentWithMachine(last) else { return false }
        let hasFewAttempts = service.spec.task.restart.maxAttempts > 0
        // The time counts from the return of its node.
        if !task.isUnassigned, let node = task.nodeID.flatMap({ nodes[$0] }) {
            let limit =
                hasFewAttempts
                ? OrchestrationLimits.dependencyTimeoutWithAttempts : OrchestrationLimits.dependencyTimeout
            if max(task.meta.createdAt.past(at: now), node.status.since.past(at: now)) + limit <= now { return false }
        }
        // A program may work without a dependency whose node is still away, so it gets one try.
        let awaitsNodes = task.isUnassigned || hasFewAttempts && !wentWithMachine(last)
        var (pending, seen, isAwaited) = ([service], Set<ServiceID>(), false)
        while let spec = pending.popLast()?.spec {
            for key in spec.dependencyKeys {
                let named = spec.namesakes(of: String(key)).compactMap { self.service(named: $0) }
                guard let other = named.first(where: { $0.spec.stack == spec.stack }) else { continue }
                if other.id == service.id { return false }
                guard seen.insert(other.id).inserted, !activeTasks(of: other.id).contains(where: isUp) else { continue }
                // A finished migration passes its own dependencies on.
                pending.append(other)
                // Sidecars are placed with their owners, and their node starts them in order.
                if sidecars(of: other.spec).contains(where: { $0.id == service.id }) { continue }
                isAwaited = isAwaited || isReturning(other, evenWithoutNode: awaitsNodes)
            }
        }
        return isAwaited
    }

    private func isReturning(_ service: Service, evenWithoutNode: Bool) -> Bool {
        guard !service.spec.mode.isJob, !service.isAsleep else { return false }
        return SlotTable(tasks(of: service.id)).tasks.values.contains { slot in
            guard let last = lastRun(in: slot), last.desiredState != .remove, wentWithMachine(last) else {
                return false
            }
            if last.isActive, last.status.state.isTerminal { return service.spec.task.restart.covers(last) }
            return evenWithoutNode || last.nodeID.flatMap { nodes[$0] }?.isAvailable == true
                || slot.contains { $0.id != last.id && $0.isActive && (!$0.isUnassigned || $0.status.error.isEmpty) }
        }
    }

    /// The newest task that had a container, and has ended or was given up.
    private func lastRun(in slot: [ClusterTask]) -> ClusterTask? {
        slot.filter { $0.status.container != nil && (!$0.isActive || $0.status.state.isTerminal || isOnDownNode($0)) }
            .max { ($0.meta.createdAt, $0.id) < ($1.meta.createdAt, $1.id) }
    }

    private func isOnDownNode(_ task: ClusterTask) -> Bool { task.nodeID.flatMap { nodes[$0] }?.status.state == .down }

    private func wentWithMachine(_ task: ClusterTask) -> Bool {
        if task.status.cause?.isMachineLoss == true { return true }
        guard !task.status.state.isTerminal, let node = task.nodeID.flatMap({ nodes[$0] }) else { return false }
        // A node that returns registers first, and then reports the ends of its tasks.
        return node.status.state == .down || node.status.since > task.meta.updatedAt
    }
}
