import ClusterModel
import ClusterState
import Primitives

/// Checks that a service's only task goes to the node with its volume, even if the service was removed and recreated.
struct VolumeChecker {
    private struct Place {
        var node: NodeID
        /// The last task that had a container with the volume, and the raft index at which that was reported.
        var task: TaskID
        var creation: UInt64
        var since: UInt64
    }

    private var places: [String: Place] = [:]
    /// Volumes that have been part of a transfer or a choice, or have left their node. ``DataChecker`` follows those.
    private var transferred: Set<String> = []

    mutating func check(
        _ change: StateChange, _ tables: ClusterTables, _ coverage: CoverageCounter
    ) throws(Violation) {
        if case .node(let removed) = change.before, change.after == nil {
            places = places.filter { $0.value.node != removed.id }
        }
        if case .cluster(let cluster) = change.after { transferred.formUnion(cluster.transfers.flatMap(\.volumes)) }
        if case .service(let service) = change.after {
            transferred.formUnion(service.volumeBindings.filter { $0.choice != nil }.map(\.volume))
        }
        if case .node(let node) = change.after, let volumes = node.description?.volumes {
            transferred.formUnion(places.filter { $0.value.node == node.id && volumes.named($0.key) == nil }.keys)
        }
        guard case .task(let task) = change.after, let node = task.nodeID,
            !task.spec.isLooseReplica, let volume = task.dataMounts.first?.name, tables.nodes[node] != nil,
            !transferred.contains(volume)
        else { return }
        var before: ClusterTask?
        if case .task(let task) = change.before { before = task }
        if before?.nodeID == nil, let place = places[volume], NodeHistory.isLongAgo(place.since, tables) {
            guard place.node == node else {
                throw .safety(
                    "task \(task.id) goes to node \(node), and \(volume) is on node \(place.node), where task \(place.task) had it"
                )
            }
            coverage.note(.volumeFoundAgain)
        }
        guard task.status.container != nil, before?.status.container == nil else { return }
        // A replaced task may report its container late.
        if let last = places[volume], (last.creation, last.task) > (task.meta.specVersion, task.id) { return }
        places[volume] = Place(node: node, task: task.id, creation: task.meta.specVersion, since: tables.index)
    }
}
