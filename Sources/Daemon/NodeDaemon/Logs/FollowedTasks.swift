import ClusterModel
import ClusterState
import Primitives

/// Tracks whose logs to read in follow mode: the requested tasks, and their replacements in the service.
struct FollowedTasks: Sendable {
    private enum Part: Hashable, Sendable {
        case waiting(until: Instant)
        case reading
        /// The log was read to its end.
        case ended
    }

    /// Nil to follow only the given tasks.
    private let service: ServiceID?
    private var parts: [TaskID: Part]
    /// Since when no log is being read and no task of the service is meant to run; nil otherwise.
    private var restsSince: Instant?

    init(_ tasks: [TaskID], of service: ServiceID?, now: Instant) {
        self.service = service
        parts = Dictionary(tasks.map { ($0, .waiting(until: now)) }) { first, _ in first }
    }

    /// - Returns: the tasks to start reading now, by node.
    mutating func take(in tables: ClusterTables, now: Instant) -> [NodeID: [TaskID]] {
        if let service {
            for task in tables.tasks(of: service) where parts[task.id] == nil && task.status.state >= .assigned {
                parts[task.id] = .waiting(until: now)
            }
        }
        var found: [NodeID: [TaskID]] = [:]
        for (id, part) in parts.sorted(by: { $0.key < $1.key }) {
            guard let node = tables.tasks[id]?.nodeID else {
                // The task was removed, and its log with it.
                if part != .reading { parts[id] = nil }
                continue
            }
            guard case .waiting(let time) = part, time <= now else { continue }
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
    /// replace an exited one.
    mutating func isOver(in tables: ClusterTables, now: Instant) -> Bool {
        let isIdle = parts.values.allSatisfy { $0 == .ended }
        guard let service, tables.services[service] != nil else { return isIdle }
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
