import ClusterModel
import Primitives

/// Decides when a new task listens where its clients connect.
struct ListenerWait: Sendable {
    /// The ports of its routes. It is of no use without them, and must not pass for a working task.
    var routed: Set<UInt16>
    /// All ports to wait for. A program may leave those without a route unused.
    var awaited: Set<UInt16>
    /// The awaited ports that the service publishes.
    var published: Set<UInt16>

    /// - Parameters:
    ///   - reachable: the ports at which it listens for clients.
    ///   - local: those at which it listens at 127.0.0.1. They matter only after ``WorkerLimits/listenTime``.
    func isOver(reachable: Set<UInt16>, local: Set<UInt16>, after time: Duration) -> Bool {
        if time >= WorkerLimits.routeListenTime { return true }
        guard routed.isSubset(of: reachable) else { return false }
        if awaited.isSubset(of: reachable) { return true }
        let servesOnlyItself = awaited.isDisjoint(with: reachable) && !published.isDisjoint(with: local)
        return time >= WorkerLimits.listenTime && !servesOnlyItself
    }
}

extension ListenerWait {
    init(_ task: ClusterTask, routed: Set<UInt16>, ports: [UInt16]) {
        let published = task.ports.filter { $0.mode == .ingress && $0.protocol == .tcp }.map(\.targetPort)
        self.init(routed: routed, awaited: routed.union(ports), published: Set(published).intersection(ports))
    }
}
