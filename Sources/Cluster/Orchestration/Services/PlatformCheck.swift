public import ClusterModel
public import ClusterState
import LoopCore
import Placing
public import Primitives

extension ClusterTables {
    public var hasSeveralArchitectures: Bool {
        Set(nodes.sorted.compactMap { $0.description?.architecture }).count > 1
    }

    /// Refuses an update that would stop a running task, and whose image runs on no node that could take its place.
    ///
    /// A replica runs on until its successor has a node, unless the update tolerates failures. Such updates are
    /// accepted, like constraints that no node meets, because users add a node or move a volume afterwards.
    public func checkPlatforms(updating service: Service, to spec: ServiceSpec) throws(Failure) {
        let placement = spec.task.placement
        guard !placement.platforms.isEmpty, placement != service.spec.task.placement, !spec.mode.isJob,
            spec.mode != .replicated(0), spec.mode == .global || spec.update.failureAction == .continue
        else { return }
        let stopped = activeTasks(of: service.id).compactMap { task -> (task: ClusterTask, node: Node)? in
            guard task.status.state == .running, let node = task.nodeID.flatMap({ nodes[$0] }) else { return nil }
            return node.satisfies(placement) ? nil : (task, node)
        }
        if stopped.isEmpty { return }
        let foreign = stopped.filter { !$0.node.runsImage(of: placement) }
        let fault =
            "service \(spec.name) was not changed: its image is for "
            + placement.platforms.map { "\($0.os)/\($0.architecture)" }.joined(separator: ", ")
        let allowed = nodes.sorted.filter { placement.unmetConstraint(on: $0) == nil }
        let fitting = allowed.filter { $0.runsImage(of: placement) }
        if foreign.isEmpty ? fitting.isEmpty && !allowed.isEmpty : !fitting.contains(where: \.isAvailable) {
            throw Failure(
                .invalidArgument,
                "\(fault), which no available node within its constraints runs: build or choose an image for the "
                    + "nodes' architecture, or add a node first")
        }
        var updated = service
        updated.spec = spec
        guard !foreign.isEmpty, volumeTie(of: updated) == .firm else { return }
        let users = VolumeUsers(self)
        if let home = foreign.filter({ home(of: $0.task, users) == $0.node.id }).map(\.node.hostname).min() {
            throw Failure(
                .invalidArgument,
                "\(fault), but its volumes are on node \(home), which does not run that: use an image for that node, "
                    + "or make this change with 0 replicas, and then use \(Remedy.moveVolume)")
        }
    }
}
