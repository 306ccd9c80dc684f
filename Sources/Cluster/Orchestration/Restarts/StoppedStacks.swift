public import ClusterModel
public import ClusterState
import Deploying
import LoopCore
import Placing
public import Primitives

/// A stopped stack keeps its services, and loses its tasks as a sleeping service does: the slots stay, with their volumes
/// and logs. The loops that own the tasks stop them, and fill no slot until the stack is started.
extension ClusterTables {
    /// The names of the stopped or sleeping services that will use a node's volume again.
    public func stoppedUsers(ofVolume name: String, on id: NodeID) -> [String] {
        guard let node: Node = nodes[id] else { return [] }
        let volume: NodeVolume = node.volumes.named(name) ?? NodeVolume(name: name, usedAt: .zero)
        return services(naming: volume, on: node).filter { isStopped($0) || $0.isAsleep }.map(\.spec.name).sorted()
    }

    /// Why a stack's tasks cannot be stopped now. Hooks must neither be cut short nor run again.
    public func obstacle(toStopping stack: String) -> String? {
        if deployments(ofStack: stack).contains(where: { !$0.isFinished }) {
            return "a deployment of \(stack) is under way: wait for it, or run \(Remedy.cancelDeployment(stack))"
        }
        let job = services(ofStack: stack).first { job in
            job.spec.isHook && tasks(of: job.id).contains { !$0.status.state.isTerminal }
        }
        return job.map { "\($0.spec.name) is running: wait for its end" }
    }

    /// The end of a stack's stop; empty if it is not stopped.
    public func start(ofStack name: String, now: Timestamp) -> [Change] {
        guard var record = stack(named: name), record.stoppedAt != nil else { return [] }
        (record.stoppedAt, record.startedAt) = (nil, now)
        return [.update(.stack(record), bySpec: false)]
    }

    /// Whether the service stays without tasks, because the deployment that has started its stack is yet to change it.
    /// The former version must not run on data that was restored or converted for the new one.
    func awaitsDeployment(_ service: Service) -> Bool {
        // A sidecar and its owner are placed together.
        guard let record = service.spec.stack.flatMap({ stack(named: $0) }), let start = record.startedAt,
            activeTaskCount(of: service.id) == 0, !sharesNetwork(service)
        else { return false }
        let name = service.spec.name
        return deployments(ofStack: record.name).contains { deployment in
            guard deployment.isExecuting, deployment.meta.createdAt <= start,
                let action = plan(of: deployment)?.services.first(where: { $0.name == name })?.action
            else { return false }
            return (action.isChange || action == .remove)
                && !deployment.events.contains { $0.subject == name && [.written, .kept].contains($0.kind) }
        }
    }

    /// Whether a stop of its stack vacates the task's slot. Finished work keeps its slot, and so does not run again. A
    /// server that has used up its restarts gets a new task, but a failed migration does not.
    package func endsWithStack(_ task: ClusterTask) -> Bool {
        guard task.isActive else { return false }
        guard task.status.state.isTerminal, let spec = services[task.serviceID]?.spec else { return true }
        return task.status.state != .complete && !task.isOfJob
            && (!spec.isSetUp || spec.task.container.runsDatabaseServer)
    }

    /// Stops the tasks of a stopped service, those that have started only after the tasks of its dependants have ended.
    ///
    /// - Returns: when to try again; nil if no task waits.
    func stopTasks(of service: Service, now: Timestamp, _ batch: inout ChangeBatch) -> Timestamp? {
        func hasStarted(_ task: ClusterTask) -> Bool { task.status.state >= .starting && !task.status.state.isTerminal }
        let due = activeTasks(of: service.id).filter(endsWithStack).sorted { $0.id < $1.id }
        let waits = due.contains(where: hasStarted) && awaitsDependants(service, now: now)
        for task in due where !(waits && hasStarted(task)) { batch.add(.update(task.desiring(.shutdown))) }
        return waits ? now + OrchestrationLimits.stopOrderInterval : nil
    }

    private func awaitsDependants(_ service: Service, now: Timestamp) -> Bool {
        guard let stack = service.spec.stack, let since = self.stack(named: stack)?.stoppedAt,
            since.isWithin(OrchestrationLimits.stopOrderTimeout, of: now), !isMutant("STOP_UNORDERED")
        else { return false }
        // Services in a cycle stop together.
        let own = Set(allDependencies(of: service).map(\.id))
        return services(ofStack: stack).contains { other in
            !own.contains(other.id) && !other.spec.dependencyKeys.isEmpty
                && tasks(of: other.id).contains { $0.isActive ? $0.isInPlace : isStopping($0) }
                && allDependencies(of: other).contains { $0.id == service.id }
        }
    }

    /// Whether the service's new tasks wait, because its stack was just started and a dependency is not up yet.
    func awaitsStart(of service: Service, now: Timestamp) -> Bool {
        guard let since = service.spec.stack.flatMap({ stack(named: $0) })?.startedAt,
            since.isWithin(OrchestrationLimits.dependencyTimeout, of: now), !isMutant("START_UNORDERED")
        else { return false }
        let all = allDependencies(of: service)
        return !all.contains { $0.id == service.id }
            && all.contains { other in
                // Sidecars are placed with their owners, and their node starts them in order.
                isStarting(other) && !sidecars(of: other.spec).contains { $0.id == service.id }
            }
    }

    private func isStarting(_ service: Service) -> Bool {
        if service.spec.mode.isJob { return service.spec.schedule == nil && !JobProgress(service, in: self).isOver }
        if service.wantedMode == .replicated(0) { return false }
        let active = activeTasks(of: service.id)
        let isOver = active.allSatisfy { task in
            task.status.state.isTerminal && !service.spec.task.restart.covers(task)
                && !service.isOutdated(task, on: task.nodeID.flatMap { nodes[$0] })
        }
        if isOver, !active.isEmpty { return false }
        // A migration that was changed during the stop has to complete, as it did before.
        let completes = service.spec.isSetUp && tasks(of: service.id).contains { $0.status.state == .complete }
        return completes || !active.contains(where: isUp)
    }

    /// The direct and indirect dependencies in the service's stack. They include the service if it is in a cycle.
    private func allDependencies(of service: Service) -> [Service] {
        var (found, pending, seen) = ([Service](), [service], Set<ServiceID>())
        while let next = pending.popLast() {
            let new = dependencies(of: next).filter {
                $0.spec.stack == service.spec.stack && seen.insert($0.id).inserted
            }
            (found, pending) = (found + new, pending + new)
        }
        return found
    }
}

extension StateChange {
    /// Whether the change stops or starts a stack.
    public var stopsOrStartsStack: Bool {
        func isStopped(_ object: ClusterObject?) -> Bool {
            if case .stack(let record) = object { record.stoppedAt != nil } else { false }
        }
        return isStopped(before) != isStopped(after)
    }
}

extension Timestamp {
    /// The time may come from another manager, whose clock is ahead.
    fileprivate func isWithin(_ limit: Duration, of now: Timestamp) -> Bool { max(now - self, self - now) < limit }
}
