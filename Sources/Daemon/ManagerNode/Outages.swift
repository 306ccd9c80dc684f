import ClusterModel
import ClusterState
import Logging
import Primitives

/// The texts in which a manager reports outages of other nodes.
enum Outages {
    /// The log line for a node that went down, came back or has other conditions; nil for any other change.
    static func news(of change: StateChange) -> (level: Logger.Level, text: String)? {
        guard case .node(let before)? = change.before, case .node(let after)? = change.after else { return nil }
        let node = "node \(after.hostname) (\(after.id))"
        if before.status.state == after.status.state {
            let kinds = after.conditions.map(\.kind.name)
            if kinds == before.conditions.map(\.kind.name) { return nil }
            if kinds.isEmpty { return (.info, "\(node) has no conditions any more") }
            return (.warning, "\(node) has conditions: \(kinds.joined(separator: ", "))")
        }
        if after.status.state == .down {
            return (.warning, "\(node) is down" + (after.status.message.isEmpty ? "" : ": \(after.status.message)"))
        }
        guard before.status.state == .down, after.status.state == .ready else { return nil }
        return (.info, "\(node) is back; it was down since \(before.status.since.rfc3339)")
    }

    /// Nil if no manager is missing.
    static func text(missing: [String], ofVoters count: Int) -> String? {
        if missing.isEmpty { return nil }
        return "A leader needs \(count / 2 + 1) of the \(count) managers, and this one does not reach "
            + missing.joined(separator: ", ")
    }
}
