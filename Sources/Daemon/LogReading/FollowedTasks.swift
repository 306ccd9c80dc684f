import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
import Primitives

/// Tracks whose logs to read in follow mode: the requested tasks, and their replacements in the scope.
struct FollowedTasks: Sendable {
    private enum Part: Hashable, Sendable {
        case waiting(until: Instant)
        case reading
        /// The log was read to its end, or is left out.
        case ended
    }

    /// Nil to follow only the given tasks.
    private let scope: LogScope?
    private var parts: [TaskID: Part]
    /// Since when no log is being read and no task of the service is meant to run; nil otherwise.
    private var restsSince: Instant?
    /// The number of tasks that were left out because of the scope's limit.
    private(set) var leftOut = 0

    /// - Parameters:
    ///   - tasks: in the order of ``LogScope/tasks(in:)``.
    ///   - follows: whether to add the scope's new tasks.
    init(_ tasks: [TaskID], of scope: LogScope?, follows: Bool = true, now: Instant) {
        self.scope = follows ? scope : nil
        parts = [:]
        admit(tasks, room: scope?.limit, now: now)
    }

    private mutating func admit(_ tasks: [TaskID], room: Int?, now: Instant) {
        let room = max(0, room ?? tasks.count)
        for id in tasks.prefix(room) { parts[id] = .waiting(until: now) }
        for id in tasks.dropFirst(room) { parts[id] = .ended }
        leftOut += max(0, tasks.count - room)
    }

    /// - Returns: the tasks to start reading now, by node.
    mutating func take(in tables: ClusterTables, now: Instant) -> [NodeID: [TaskID]] {
        if let scope {
            let tasks = scope.tasks(in: tables)
            // An ended task makes room, although its node's stream goes on for the other tasks.
            let busy = tasks.count { !$0.status.state.isTerminal && parts[$0.id, default: .ended] != .ended }
            let new = tasks.filter { parts[$0.id] == nil && $0.status.state >= .assigned }
            admit(new.map(\.id), room: scope.limit.map { $0 - busy }, now: now)
        }
        var found: [NodeID: [TaskID]] = [:]
        for (id, part) in parts.sorted(by: { $0.key < $1.key }) {
            guard let node = tables.tasks[id]?.nodeID else {
                // The managers have forgotten the task.
                if part != .reading { parts[id] = nil }
                continue
            }
            guard case .waiting(let time) = part, time <= now else { continue }
            // A sidecar gets another container at its start, with another log.
            if scope != nil, let task = tables.tasks[id], task.ownerTask != nil, task.desiredState <= .running,
                task.status.state < .running, task.status.container?.health != .starting
            {
                continue
            }
            parts[id] = .reading
            found[node, default: []].append(id)
        }
        return found
    }

    mutating func onEnd(of tasks: [TaskID]) { for id in tasks { parts[id] = .ended } }

    /// Schedules a retry after the node's stream broke, because the tasks may have more output.
    mutating func onBreak(of tasks: [TaskID], now: Instant) {
        for id in tasks { parts[id] = .waiting(until: now + TaskLogLimits.retryPause) }
    }

    /// Whether no more output will come. For a service this is only decided after a delay, because a new task may
    /// replace an exited one. The cluster may get new tasks at any time.
    mutating func isOver(in tables: ClusterTables, now: Instant) -> Bool {
        let isIdle = parts.values.allSatisfy { $0 == .ended }
        if case .cluster? = scope { return false }
        guard case .service(let service)? = scope, tables.services[service] != nil else { return isIdle }
        let mayGoOn = tables.tasks(of: service).contains { $0.desiredState <= .running && !$0.status.state.isTerminal }
        guard isIdle, !mayGoOn else {
            restsSince = nil
            return false
        }
        let since = restsSince ?? now
        restsSince = since
        return since + TaskLogLimits.followIdleTimeout <= now
    }
}
