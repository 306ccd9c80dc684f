import ClusterModel
import ClusterState
import Primitives

/// Decides which crash loops the leader's log names. Pure.
struct CrashLoopLog: Sendable {
    private var logged: [ServiceID: Instant] = [:]

    /// - Parameter suspects: the services of which a task has ended since the last call.
    mutating func lines(for suspects: Set<ServiceID>, in tables: ClusterTables, at time: Timestamp, now: Instant)
        -> [String]
    {
        logged = logged.filter { now - $0.value < NotificationLimits.crashLogInterval }
        var lines: [String] = []
        for id in suspects.sorted() where logged[id] == nil {
            guard let service = tables.services[id],
                ReplicaHistory.all(of: service, in: tables).contains(where: { !$0.crashLoop(at: time).isEmpty })
            else { continue }
            logged[id] = now
            lines.append("service \(service.spec.name) is in a crash loop: \(Remedy.status) shows why")
        }
        return lines
    }
}
