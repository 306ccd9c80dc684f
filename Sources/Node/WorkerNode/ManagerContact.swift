public import Primitives
import Synchronization

/// Tracks how long the node has been without assignments, for `info` and the log.
public final class ManagerContact: Sendable {
    private struct Outage {
        var start: Instant
        var managers: [String] = []
        var isLogged = false
    }

    /// Shorter interruptions, such as an election, are not reported.
    static let reportedAfter = Duration.seconds(5)

    private let outage: Mutex<Outage?>

    /// The node has no contact until its first assignments.
    public init(now: Instant) { outage = Mutex(Outage(start: now)) }

    /// - Returns: a line for the log if this ends a logged outage.
    func onAssignments(now: Instant) -> String? {
        guard let ended = outage.withLock({ exchange(&$0, with: nil) }), ended.isLogged else { return nil }
        return "this node has a manager again, after \((now - ended.start).components.seconds) s"
    }

    /// Records that a session has ended or could not be opened.
    ///
    /// - Returns: a line for the log, once in each outage.
    func onSessionEnd(managers: [String], now: Instant) -> String? {
        outage.withLock { outage in
            var current = outage ?? Outage(start: now)
            defer { outage = current }
            current.managers = managers
            guard !current.isLogged, let text = ManagerContact.text(of: current, now: now) else { return nil }
            current.isLogged = true
            return text
        }
    }

    /// Nil while the node has a session, or has only just lost it.
    public func warning(now: Instant) -> String? {
        outage.withLock { $0 }.flatMap { ManagerContact.text(of: $0, now: now) }
    }

    private static func text(of outage: Outage, now: Instant) -> String? {
        guard now - outage.start >= reportedAfter else { return nil }
        let asked = outage.managers.isEmpty ? "" : " (it asks \(outage.managers.joined(separator: ", ")))"
        return "this node has reached no leading manager for \((now - outage.start).components.seconds) s\(asked): its "
            + "containers run on, but it learns of no changes, and no task is replaced"
    }
}
