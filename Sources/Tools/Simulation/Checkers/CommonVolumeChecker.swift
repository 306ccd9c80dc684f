import ClusterModel
import ClusterState
import Primitives

/// Checks that the replicas which share a local volume are assigned to one node, for as long as that is a member.
struct CommonVolumeChecker {
    private var home: NodeID?

    mutating func check(_ changes: [StateChange], _ coverage: CoverageCounter) throws(Violation) {
        for change in changes {
            if case .node(let removed) = change.before, change.after == nil, removed.id == home { home = nil }
            guard case .task(let before) = change.before, case .task(let task) = change.after, before.nodeID == nil,
                let node = task.nodeID
            else { continue }
            if let home, home != node {
                throw .safety("replica \(task.slot) goes to node \(node), and the others' volume is on node \(home)")
            }
            if home != nil, task.slot > 1 { coverage.note(.replicaJoinedVolume) }
            home = node
        }
    }

    /// Checks that all replicas run, once all nodes are up and nothing has changed for a while.
    func checkRunning(_ tables: ClusterTables) throws(Violation) {
        for service in tables.services.sorted {
            let tasks = tables.tasks(of: service.id, desiring: .running)
            let running = UInt64(tasks.count { $0.status.state == .running })
            guard service.spec.mode != .replicated(running) else { continue }
            throw .safety(
                "\(running) replicas run, and the service is \(service.spec.mode): \(tasks.map(\.status.error))")
        }
    }
}
