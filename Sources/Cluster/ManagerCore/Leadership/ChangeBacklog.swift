import ClusterModel
public import ClusterState
import Orchestration

/// Applied changes that the leader's control loops have not processed yet.
public struct ChangeBacklog: Sendable {
    /// Nil after an overflow or a snapshot install: the loops must rescan everything.
    private var changes: [StateChange]? = []

    public init() {}

    /// The changes that a leader has to process.
    public static func relevant(_ changes: [StateChange]) -> [StateChange] {
        changes.filter {
            !$0.isUnused || $0.stopsOrStartsStack || maintenance(in: $0.before) != maintenance(in: $0.after)
                || withdrawn(in: $0.before) != withdrawn(in: $0.after)
        }
    }

    private static func withdrawn(in object: ClusterObject?) -> [String] {
        if case .deployment(let deployment)? = object { deployment.withdrawnServices } else { [] }
    }

    private static func maintenance(in object: ClusterObject?) -> StackMaintenance? {
        guard case .stack(let record) = object else { return nil }
        return record.maintenance
    }

    /// - Parameter new: changes filtered by ``relevant(_:)``.
    public mutating func add(_ new: [StateChange]) {
        let isInstalled = new.contains { $0.before == nil && $0.after == nil }
        let count = (changes?.count ?? 0) + new.count
        if isInstalled || count > LeaderLimits.pendingChanges {
            changes = nil
        } else {
            changes?.append(contentsOf: new)
        }
    }

    /// Removes and returns the changes; nil if the loops must rescan everything.
    public mutating func take() -> [StateChange]? {
        defer { changes = [] }
        return changes
    }
}
