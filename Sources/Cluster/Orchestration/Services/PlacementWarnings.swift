public import ClusterModel
public import ClusterState
import LoopCore
import Primitives

extension ClusterTables {
    /// Warns of a global service's update that stops all its tasks. It is not refused, because Docker's users turn such
    /// a service off in this way.
    public func warningsOfPlacement(updating service: Service, to spec: ServiceSpec) -> [String] {
        let placement = spec.task.placement
        guard spec.mode == .global, activeTasks(of: service.id).contains(where: \.isInPlace),
            !nodes.sorted.contains(where: { $0.satisfies(placement) })
        else { return [] }
        return [
            "no node satisfies the constraints and platforms of the global service \(spec.name), so all its tasks stop: "
                + "\(Remedy.rollBack(spec.name)) brings them back"
        ]
    }
}
