import ClusterModel
import ClusterState
import Primitives

/// Checks that clients are routed away from a task before it is stopped for replacement.
struct WithdrawalChecker {
    /// How long stops stay exempt from the check after a node was down or a service wanted no replacements. The task's
    /// own node may have been unreachable, and stop the task late.
    static let memory: Microseconds = 30_000_000

    private var lost: Set<NodeID> = []
    /// When a node was last down.
    private var lastLost: [NodeID: Microseconds] = [:]
    /// When each service last wanted no replacement tasks; 0 for an existing service that always did.
    private var lastIdle: [ServiceID: Microseconds] = [:]
    /// Serving tasks that should keep running, with their nodes.
    private var servers: [ServiceID: [TaskID: NodeID]] = [:]
    /// Serving tasks that should stop.
    private var leaving: [ServiceID: Set<TaskID>] = [:]
    /// Leaving tasks that were once their service's last serving ones, and so may keep their clients.
    private var last: Set<TaskID> = []

    mutating func note(_ changes: [StateChange], at now: Microseconds) {
        for change in changes {
            switch (change.before, change.after) {
            case (.node(let before), .node(let after)):
                if after.status.state == .down { lost.insert(after.id) } else { lost.remove(after.id) }
                if before.status.state == .down { lastLost[after.id] = now }
            case (.node(let removed), nil): lost.insert(removed.id)
            case (let before, .service(let service)):
                var wasIdle = WithdrawalChecker.isIdle(service)
                if case .service(let former)? = before { wasIdle = wasIdle || WithdrawalChecker.isIdle(former) }
                if wasIdle { lastIdle[service.id] = now } else if before == nil { lastIdle[service.id] = 0 }
            case (.service(let service), nil): lastIdle[service.id] = nil
            case (let before, .task(let task)):
                if case .task(let former)? = before { forget(former) }
                guard task.status.isServing, let node = task.nodeID else { break }
                if task.desiredState <= .running {
                    servers[task.serviceID, default: [:]][task.id] = node
                } else {
                    leaving[task.serviceID, default: []].insert(task.id)
                }
            case (.task(let task), nil): forget(task)
            default: break
            }
        }
        for (service, tasks) in leaving where (servers[service] ?? [:]).values.allSatisfy(lost.contains) {
            last.formUnion(tasks)
        }
    }

    /// Starts again from a backup. Nodes may still follow the former managers' orders.
    mutating func noteRestore(of tables: ClusterTables, at now: Microseconds) {
        (lost, lastIdle, servers, leaving) = ([], [:], [:], [:])
        note(tables.objects.map { StateChange(before: nil, after: $0) }, at: now)
        lost = Set(tables.nodes.sorted.filter { $0.status.state == .down }.map(\.id))
        for node in tables.nodes.sorted { lastLost[node.id] = now }
    }

    private mutating func forget(_ task: ClusterTask) {
        servers[task.serviceID]?[task.id] = nil
        leaving[task.serviceID]?.remove(task.id)
    }

    /// Checks that a task which is stopped while still serving was its service's last serving one.
    func checkLast(_ task: ClusterTask, on host: String) throws(Violation) {
        if last.contains(task.id) { return }
        throw .safety("task \(task.id) is stopped on \(host) with its clients, and others of its service serve")
    }

    private static func isIdle(_ service: Service) -> Bool {
        switch service.spec.mode {
        case .replicated(let replicas): replicas == 0
        case .global: false
        case .replicatedJob, .globalJob: true
        }
    }

    /// - Parameter nodes: the nodes that route clients to the task and are in contact with a leader.
    func checkStop(
        of task: ClusterTask, on host: String, ledBy nodes: [(id: NodeID, hostname: String)], at now: Microseconds,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        guard let idle = lastIdle[task.serviceID], isLongAgo(idle, at: now) else { return }
        // The managers release the last serving task at once. Its node may learn that only after a successor has started.
        if last.contains(task.id) { return }
        coverage.note(.servingTaskStopped)
        guard let node = nodes.first(where: { isAwaited($0.id, at: now) }) else { return }
        throw .safety("task \(task.id) is stopped on \(host), and \(node.hostname) still leads clients there")
    }

    /// Checks a task that may stop as soon as it has no connection.
    ///
    /// - Parameter nodes: the nodes whose clients know the task's own address, and that are in contact with a leader.
    func checkEarlyEnd(
        of task: ClusterTask, on host: String, lookedUpBy nodes: [(id: NodeID, hostname: String)], at now: Microseconds,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        coverage.note(.drainEndedEarly)
        guard let node = nodes.first(where: { isAwaited($0.id, at: now) }) else { return }
        throw .safety("task \(task.id) drains briefly on \(host), and a client on \(node.hostname) has its address")
    }

    private func isAwaited(_ node: NodeID, at now: Microseconds) -> Bool {
        !lost.contains(node) && isLongAgo(lastLost[node] ?? 0, at: now)
    }

    private func isLongAgo(_ time: Microseconds, at now: Microseconds) -> Bool {
        time == 0 || time + WithdrawalChecker.memory < now
    }
}
