import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// The nodes that have rejected tasks, for the placement of jobs, which may have only one attempt.
///
/// A node that rejects everything is the emptiest. ``NodeLoad`` does not help here: each run is a new version, and
/// rejected tasks are deleted with their run or service. A new leader begins with the tasks that are still stored.
public struct RejectionMemory: Sendable {
    /// What speaks against a node among those with equally many of a job's tasks.
    enum Suspicion: Comparable, Sendable { case clear, rejectedAnother, rejectedThis }

    /// The last rejection, by the leader's clock, of each node that has accepted no task since.
    private var latest: [NodeID: Timestamp] = [:]
    /// For each service, the nodes that have rejected the last of its tasks that they got.
    private var rejecting: [ServiceID: Set<NodeID>] = [:]

    public init() {}

    var isEmpty: Bool { latest.isEmpty && rejecting.isEmpty }

    /// Applies the changes since the last call; nil reads the stored tasks.
    mutating func follow(_ changes: [StateChange]?, _ tables: ClusterTables, now: Timestamp) {
        if isMutant("REJECTIONS_FORGOTTEN") { return }
        guard let changes else { return read(tables, now: now) }
        for change in changes {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)) where before.status.state < .ready: note(after, at: now, tables)
            case (.service(let service), nil): rejecting[service.id] = nil
            case (.node(let node), nil):
                for service in Array(rejecting.keys) { clear(node.id, for: service) }
                latest[node.id] = nil
            default: break
            }
        }
    }

    private mutating func read(_ tables: ClusterTables, now: Timestamp) {
        self = RejectionMemory()
        var tasks = tables.servicesWithTasks.filter { tables.tally(of: $0)[.rejected] > 0 }
            .flatMap { tables.tasks(of: $0) }
        tasks.sortOldestFirst()
        for task in tasks { note(task, at: task.meta.updatedAt.past(at: now), tables) }
    }

    private mutating func note(_ task: ClusterTask, at time: Timestamp, _ tables: ClusterTables) {
        switch task.status.state {
        case .rejected:
            guard let node = task.nodeID, tables.nodes[node] != nil, task.status.cause != .volumeMissing,
                task.status.cause?.isPermanent != true
            else { return }
            latest[node] = time
            if tables.services[task.serviceID] != nil { rejecting[task.serviceID, default: []].insert(node) }
        case .ready, .starting, .running, .complete:
            if !isEmpty, let node = task.nodeID { clear(node, for: task.serviceID) }
        default: break
        }
    }

    private mutating func clear(_ node: NodeID, for service: ServiceID) {
        latest[node] = nil
        if rejecting[service]?.remove(node) != nil, rejecting[service]?.isEmpty == true { rejecting[service] = nil }
    }

    func verdict(on node: NodeID, for job: ServiceID, now: Timestamp) -> (handicap: Handicap, suspicion: Suspicion) {
        func isWithin(_ window: Duration) -> Bool { latest[node].map { now < $0.past(at: now) + window } ?? false }
        if rejecting[job]?.contains(node) == true {
            return (isWithin(OrchestrationLimits.failureWindow) ? .rejecting : .healthy, .rejectedThis)
        }
        return (.healthy, isWithin(OrchestrationLimits.rejectionWindow) ? .rejectedAnother : .clear)
    }
}
