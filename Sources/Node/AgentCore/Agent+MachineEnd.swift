import ClusterModel
import NodeExchange
public import Primitives

/// Stops the tasks of a machine that shuts down, each after those that depend on it.
extension Agent {
    /// Running tasks are withdrawn and stopped as usual, and none is started. Tasks that have not run yet start when the
    /// node is back.
    ///
    /// - Parameter inOrder: false if the managers replace the tasks already, so that none may run on.
    public mutating func onMachineEnd(inOrder: Bool = true, now: Instant, wallClock: Timestamp) -> [Directive] {
        isEnding = true
        if inOrder {
            dependents = findDependents()
            if !dependents.isEmpty { stopOrderDeadline = now + AgentLimits.stopOrderTimeout }
        }
        return tasks.flatMap { reconcile($0.task.id, now: now, wallClock: wallClock) }
    }

    /// Whether a task runs on for those that depend on it. The managers must not replace it yet.
    public var isStoppingInOrder: Bool { dependents.keys.contains { records[$0]?.phase == .running } }

    /// Stops the tasks whose dependents have ended, or have had their time.
    mutating func releaseDependencies(now: Instant, wallClock: Timestamp) -> [Directive] {
        guard let deadline = stopOrderDeadline else { return [] }
        let due = dependents.filter { deadline <= now || !$0.value.contains { records[$0]?.isRunning == true } }
        for id in due.keys { dependents[id] = nil }
        if dependents.isEmpty { stopOrderDeadline = nil }
        return due.keys.sorted().flatMap { reconcile($0, now: now, wallClock: wallClock) }
    }

    /// The running tasks that depend on each running task, also indirectly. Services in a cycle stop together.
    private func findDependents() -> [TaskID: [TaskID]] {
        var direct: [String: Set<String>] = [:]
        for service in services.values {
            direct[service.name, default: []].formUnion(service.traits?.dependencies ?? [])
        }
        // A sidecar stops with its owner, so both count as one.
        let running = Dictionary(grouping: tasks.filter(\.isRunning).map(\.task)) { task in
            (task.ownerTask.flatMap { records[$0]?.task } ?? task).serviceName
        }
        var needs: [String: Set<String>] = [:]
        for name in running.keys {
            var (pending, found) = ([name], Set<String>())
            while let next = pending.popLast() {
                pending += (direct[next] ?? []).filter { found.insert($0).inserted }
            }
            needs[name] = found
        }
        var found: [TaskID: [TaskID]] = [:]
        for (name, own) in running {
            for needed in needs[name] ?? [] where needs[needed]?.contains(name) == false {
                for task in running[needed] ?? [] { found[task.id, default: []] += own.map(\.id) }
            }
        }
        return found
    }
}
