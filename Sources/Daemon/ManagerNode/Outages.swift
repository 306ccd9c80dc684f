import ClusterModel
import ClusterState
import Logging
import Primitives

/// The texts in which a manager reports outages of other nodes.
enum Outages {
    /// The log line for a node that went down or came back; nil for any other change.
    static func news(of change: StateChange) -> (level: Logger.Level, text: String)? {
        guard case .node(let before)? = change.before, case .node(let after)? = change.after,
            before.status.state != after.status.state
        else { return nil }
        let node = "node \(after.hostname) (\(after.id))"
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
