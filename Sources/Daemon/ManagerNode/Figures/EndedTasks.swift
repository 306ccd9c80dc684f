public import ClusterModel
import ClusterState

/// Counts each service's tasks that ended while they were meant to run. An intentional stop sets the desired state
/// first.
public struct EndedTasks: Hashable, Sendable {
    /// Counts by service and terminal state.
    public private(set) var counts: [ServiceID: [TaskState: UInt64]] = [:]

    mutating func take(_ changes: [StateChange]) {
        for change in changes {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)) where after.status.state.isTerminal:
                guard !before.status.state.isTerminal, after.desiredState <= .running else { continue }
                counts[after.serviceID, default: [:]][after.status.state, default: 0] += 1
            case (.service(let service), nil): counts[service.id] = nil
            default: continue
            }
        }
    }

    /// Whether the changes are relevant to ``take(_:)``. The Raft thread checks this before it takes the lock.
    static func concerns(_ changes: [StateChange]) -> Bool {
        changes.contains { change in
            switch (change.before, change.after) {
            case (.task, .task(let after)): after.status.state.isTerminal
            case (.service, nil): true
            default: false
            }
        }
    }
}
